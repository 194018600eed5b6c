using Membership.Client;
using Membership.Client.Replicas;

namespace Membership.Cli.Checkpoints;

/// <summary>Recognizes the checkpoints in which replicated state lists its replicas.</summary>
internal static class ReplicaLists
{
    /// <summary>Keeps <c>mbr checkpoint</c> from replacing a list of replicas, after which an empty one could win.</summary>
    public static void ThrowIfReplicasAreListed(Checkpoint? checkpoint)
    {
        if (checkpoint is not null && ReplicaNames.IsReserved(checkpoint.Name) && TryParse(checkpoint)?.Holders.Any() is true)
            throw new CliException(ErrorCatalogue.StateListsReplicas, ("name", ReplicaNames.GetShortName(checkpoint.Name)));
    }

    /// <summary>Keeps <c>mbr checkpoint</c> from writing a value with which a state could not start.</summary>
    public static void ThrowIfReserved(string name)
    {
        if (FindPrefix(name) is { } prefix) throw new CliException(ErrorCatalogue.CheckpointNameReserved, ("prefix", prefix));
    }

    public static ReplicaRecord? TryParse(Checkpoint? checkpoint) =>
        checkpoint is null ? ReplicaRecord.None : ReplicaRecord.TryParse(checkpoint.Value.Span, checkpoint.MayBeStale);

    private static string? FindPrefix(string name) =>
        Array.Find([ReplicaNames.Prefix, ReplicaNames.CachePrefix], prefix => name.StartsWith(prefix, StringComparison.Ordinal));
}
