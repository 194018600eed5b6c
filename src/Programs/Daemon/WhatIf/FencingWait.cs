using Membership.Configuration;
using Membership.Failover;
using Membership.Replication;

namespace Membership.Daemon.WhatIf;

/// <summary>How long resources would wait for a lost node to be fenced, counted from the failure.</summary>
/// <param name="Resources">The resources that wait.</param>
/// <param name="Shortest">The wait if the fence devices respond immediately.</param>
/// <param name="Longest">The wait if the fence devices use all of their <c>off_within</c> and the first attempt succeeds.</param>
/// <param name="Note">Explains the wait to the operator.</param>
internal sealed record FencingWait(IReadOnlyList<string> Resources, TimeSpan Shortest, TimeSpan Longest, string Note)
{
    /// <summary>The time from a failure until the lost node's leases have certainly expired.</summary>
    public static TimeSpan GetTimeUntilLeasesExpire(ClusterConfiguration configuration) =>
        ReplicationOptions.GetLeaseExpiryWait(ReplicationOptions.LeaseDurationFor(configuration.Timing.LinkDownTimeout));

    /// <summary>Estimates the wait for one simulated fencing operation.</summary>
    /// <param name="hasPower">
    /// True if the node is only partitioned, so that its devices cannot report it as off before it is fenced.
    /// </param>
    public static FencingWait Estimate(FencingForecast fencing, ClusterConfiguration configuration, bool hasPower)
    {
        var (name, expiry) = (configuration.NameOf(fencing.Node), GetTimeUntilLeasesExpire(configuration));
        var reset = expiry + fencing.WatchdogWait;
        if (fencing.Executor is not { } executor)
        {
            var wait = reset.GetValueOrDefault(expiry);
            return new(fencing.Resources, wait, wait, $"The cluster first waits {FormatSeconds(wait)} for the watchdog to reset {name}.");
        }

        var offWithin = configuration.FindNode(fencing.Node)?.MaxFencingTime ?? TimeSpan.Zero;
        var fencingDelay = configuration.Fencing.Delay * fencing.Turn;
        var grace = configuration.MayFenceForLocks ? TimeSpan.Zero : configuration.Timing.Grace;
        var shortest = hasPower ? Max(expiry, grace + fencingDelay) : expiry;
        var longest = Max(expiry + offWithin, grace + fencingDelay) + offWithin;   // a status query, then the power-off
        var executorName = configuration.NameOf(executor);
        List<string> sentences =
        [
            hasPower ? $"{name} must be fenced first: {executorName} powers it off."
                : $"{name} must be fenced first: {executorName} powers it off, unless its fence devices already report it as off.",
            $"Each request to the devices may take {FormatSeconds(offWithin)} (off_within).",
        ];
        if (grace > TimeSpan.Zero) sentences.Add($"No power is cut for {FormatSeconds(grace)}, in case {name} returns (timing.grace).");
        if (fencingDelay > TimeSpan.Zero)
            sentences.Add($"{executorName} waits {FormatSeconds(fencingDelay)} for its turn (fencing.delay).");
        if (fencing.IsUntested) sentences.Add($"The devices have not been tested yet: run mbr fence test {name} on {executorName}.");
        if (reset is { } fallback)
        {
            sentences.Add($"If no device responds, the cluster waits {FormatSeconds(fallback)} for the watchdog.");
            (shortest, longest) = (shortest < fallback ? shortest : fallback, fallback);
        }

        return new(fencing.Resources, shortest, longest, string.Join(' ', sentences));
    }

    private static string FormatSeconds(TimeSpan time) => FormattableString.Invariant($"{time.TotalSeconds:0.#}s");

    private static TimeSpan Max(TimeSpan one, TimeSpan other) => one > other ? one : other;
}
