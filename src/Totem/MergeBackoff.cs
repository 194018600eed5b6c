namespace Membership.Totem;

/// <summary>Exponential backoff for merges that leave the membership unchanged: 1 s, doubling up to 30 s.</summary>
internal static class MergeBackoff
{
    /// <summary>The delay after the first unsuccessful merge.</summary>
    public static readonly TimeSpan MinDelay = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan MaxDelay = TimeSpan.FromSeconds(30);

    /// <summary>Returns the delay that follows <paramref name="current"/>, which is zero before the first unsuccessful merge.</summary>
    public static TimeSpan GetNextDelay(TimeSpan current) =>
        TimeSpan.FromTicks(Math.Clamp(2 * current.Ticks, MinDelay.Ticks, MaxDelay.Ticks));
}
