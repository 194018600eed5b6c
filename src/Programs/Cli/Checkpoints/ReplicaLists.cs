using Membership.Client;
using Membership.Client.Replicas;

namespace Membership.Cli.Checkpoints;

/// <summary>Recognizes the checkpoints in which replicated state lists its replicas.</summary>
internal static class ReplicaLists
{
    /// <summary>Keeps <c>mbr checkpoint</c> from replacing a list of replicas, after which an empty one could win.</summary>
    public static void ThrowIfReplicasAreListed(Checkpoint? checkpoint)
    {
        if (checkpoint is null || FindPrefix(checkpoint.Name) is not { } prefix || TryParse(checkpoint) is not { Replicas.Length: > 0 })
            return;
        var name = prefix == ReplicaNames.Prefix ? checkpoint.Name[prefix.Length..] : checkpoint.Name;
        throw new CliException(ErrorCatalogue.StateListsReplicas, ("name", name));
    }

    /// <summary>Keeps <c>mbr checkpoint</c> from writing a value with which a state could not start.</summary>
    public static void ThrowIfReserved(string name)
    {
        if (FindPrefix(name) is { } prefix) throw new CliException(ErrorCatalogue.CheckpointNameReserved, ("prefix", prefix));
    }

    public static bool IsReserved(string name) => FindPrefix(name) is not null;

    public static ReplicaRecord? TryParse(Checkpoint? checkpoint)
    {
        try
        {
            return ReplicaCheckpoint.Parse(checkpoint);
        }
        catch (InvalidDataException)
        {
            return null;
        }
    }

    private static string? FindPrefix(string name) =>
        Array.Find([ReplicaNames.Prefix, ReplicaNames.CachePrefix], prefix => name.StartsWith(prefix, StringComparison.Ordinal));
}
