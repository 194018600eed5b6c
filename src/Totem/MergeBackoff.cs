namespace Membership.Totem;

/// <summary>Delays the next merge after one that changed nothing: 1 s, doubling to 30 s.</summary>
internal static class MergeBackoff
{
    /// <summary>The delay after the first fruitless merge.</summary>
    public static readonly TimeSpan Min = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan Max = TimeSpan.FromSeconds(30);

    /// <summary>The delay that follows <paramref name="current"/>, which is zero before the first fruitless merge.</summary>
    public static TimeSpan After(TimeSpan current) => TimeSpan.FromTicks(Math.Clamp(2 * current.Ticks, Min.Ticks, Max.Ticks));
}
