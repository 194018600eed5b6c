using System.Text.Json;

namespace Membership.Client.Replicas;

/// <summary>Describes the phases of a replica, alike for logs, health checks, exceptions and <c>mbr state</c>.</summary>
internal static class ReplicaPhaseText
{
    private const string CacheWaitEnds = "The wait ends after AbandonAfter, which begins up to five minutes after the cluster's start. ";

    public static string GetCode(ReplicaPhase phase) => JsonNamingPolicy.SnakeCaseLower.ConvertName(phase.ToString());

    /// <param name="name">The name that <c>mbr state</c> takes.</param>
    public static string Describe(string name, ReplicaPhase phase, ReplicaRecord record, IEnumerable<ReplicaEntry> awaited) =>
        $"{ReplicaNames.GetTitle(name)} " + phase switch
        {
            ReplicaPhase.Connecting => "waits for a connection to the daemon; see mbr status.",
            ReplicaPhase.AwaitingQuorum => "waits for quorum; see mbr quorum status.",
            ReplicaPhase.AwaitingCheckpoints => "waits for the checkpoint that lists its replicas.",
            ReplicaPhase.AwaitingReplicas => $"waits for a replica that holds it: {Join(awaited)}. A node that is down may have its "
                + $"parked copy. {(name.StartsWith(ReplicaNames.CachePrefix, StringComparison.Ordinal) ? CacheWaitEnds : "")}"
                + $"If the data is lost for good, run mbr state reset {name} to continue without it.",
            ReplicaPhase.Loading when record.Replicas is [var donor, ..] =>
                $"is being loaded from {donor.Process}, or from a parked copy. If this lasts, read the logs of both processes.",
            ReplicaPhase.Loading => "is looking for its replicas. If none is listed, the newest copy present starts a generation.",
            ReplicaPhase.Outdated => $"now has format {record.Format}, which this program does not read. Run a newer version.",
            ReplicaPhase.TooSlow => DescribeTooSlow("this replica"),
            ReplicaPhase.TooManyReplicas => $"already has {ReplicaLimits.ReplicasMax} replicas. Another one can join when one has stopped.",
            ReplicaPhase.Recovering when awaited.Any() => $"waits a few seconds for {Join(awaited)}, then continues without.",
            ReplicaPhase.Recovering => "is changing its list of replicas.",
            ReplicaPhase.TooFewReplicas => $"has {record.Replicas.Length - awaited.Count()} of the {record.Minimum} replicas that "
                + "MinimumReplicas demands. Writes wait until more return or are started.",
            ReplicaPhase.Active => $"is active in generation {record.Epoch.Generation.Number}; replicas: {record.Replicas.Length}.",
            _ => "is no longer replicated in this process.",
        };

    public static string DescribeTooSlow(string replica) => $"has dropped {replica}, because it was far slower than the others. It "
        + "returns after a delay, once it keeps up. Check its memory, its processor limit and its network.";

    private static string Join(IEnumerable<ReplicaEntry> replicas) => string.Join(", ", replicas.Select(static replica => replica.Process));
}
