using System.Globalization;
using Membership.Settings;

namespace Membership.Import.Routers;

/// <summary>The timing of a cluster that replaces virtual routers.</summary>
/// <remarks>
/// A backup router counts its timeout from the last advertisement, so it takes over up to one interval sooner after a failure. The cluster
/// takes over in the earlier half of that range. It thus tolerates every outage that the routers always did, and is faster on average.
/// </remarks>
/// <param name="TokenMs">The token timeout.</param>
/// <param name="StartWaitMs">How long a node of a pair waits for the other when it starts.</param>
internal sealed record RouterTiming(long TokenMs, long StartWaitMs)
{
    private const double FailoverPerToken = 1.08, IntervalsSaved = 0.6;
    private const long DefaultTokenMs = 1000;

    /// <param name="routers">The definitions of each router in the nodes' files.</param>
    public static RouterTiming Derive(IEnumerable<IReadOnlyList<VirtualRouter>> routers) =>
        routers.Where(static definitions => definitions[0].FailoverTimeout > TimeSpan.Zero).Select(Derive)
            .MinBy(static timing => timing.TokenMs) ?? new(DefaultTokenMs, DefaultTokenMs);

    /// <summary>Returns the text of the note on the failover time.</summary>
    public string Describe(bool coexists) =>
        string.Create(CultureInfo.InvariantCulture, $"failover takes about {TokenMs * FailoverPerToken / 1000:0.#} s after a node fails, ")
        + (coexists
            ? "which is before the old routers would take over; migrate one node at a time: docs/recipes/vrrp.md"
            : "as before; with timing: lan it would take 1.1 s, with fast 0.3 s");

    private static RouterTiming Derive(IReadOnlyList<VirtualRouter> definitions)
    {
        // A foreign backup takes over after three intervals, so the cluster must fail over much sooner beside it.
        if (definitions[0].Advertisement is { Interval: var interval }) return new(Limit(interval), Limit(interval));
        var backup = definitions.OrderByDescending(static router => router.Priority).Take(2).Last();
        var failover = backup.FailoverTimeout - (IntervalsSaved * backup.AdvertisementInterval);
        return new(Limit(failover / FailoverPerToken), Limit(backup.FailoverTimeout));
    }

    private static long Limit(TimeSpan time) =>
        Math.Clamp((long)time.TotalMilliseconds, ConfigurationLimits.TokenTimeoutMinMs, ConfigurationLimits.TokenTimeoutMaxMs);
}
