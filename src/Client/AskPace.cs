namespace Membership.Client;

/// <summary>Computes how often a client renews the lease on its locks or resources.</summary>
internal static class AskPace
{
    /// <summary>A lease is renewed after its duration divided by this number.</summary>
    private const int Share = 8;

    private static readonly TimeSpan Longest = TimeSpan.FromSeconds(1);

    /// <summary>The minimum renewal interval, also used before the first lease arrives.</summary>
    public static readonly TimeSpan Shortest = TimeSpan.FromMilliseconds(10);

    /// <summary>Returns the delay until the next renewal of a lease of the given duration.</summary>
    public static TimeSpan Of(TimeSpan given)
    {
        var pause = given / Share;
        return pause < Shortest ? Shortest : pause > Longest ? Longest : pause;
    }
}
