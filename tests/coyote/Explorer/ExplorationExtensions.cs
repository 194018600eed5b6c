namespace Membership.Explorer;

/// <summary>Helpers for common data choices. In each of them, option 0 is the normal, fault-free case.</summary>
public static class ExplorationExtensions
{
    /// <summary>
    /// Chooses whether a rare event happens. Returns true with a probability of 1 in <paramref name="times"/>, and false after the end of a
    /// replayed trace.
    /// </summary>
    public static bool OneIn(this IExploration exploration, int times) => exploration.NextInteger(times) == times - 1 && times > 1;

    /// <summary>Chooses one of several values. The first value is the default.</summary>
    public static T OneOf<T>(this IExploration exploration, IReadOnlyList<T> values) => values[exploration.NextInteger(values.Count)];
}
