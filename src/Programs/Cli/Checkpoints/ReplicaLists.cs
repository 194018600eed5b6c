using Membership.Client;
using Membership.Client.Replicas;

namespace Membership.Cli.Checkpoints;

/// <summary>Recognizes the checkpoints in which replicated state lists its replicas.</summary>
internal static class ReplicaLists
{
    /// <summary>Keeps <c>mbr checkpoint</c> from replacing a list of replicas, after which an empty one could win.</summary>
    public static void ThrowIfReplicasAreListed(Checkpoint? checkpoint)
    {
        if (checkpoint?.Name.StartsWith(ReplicaNames.Prefix, StringComparison.Ordinal) is true
            && TryParse(checkpoint) is { Replicas.Length: > 0 })
            throw new CliException(ErrorCatalogue.StateListsReplicas, ("name", checkpoint.Name[ReplicaNames.Prefix.Length..]));
    }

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
}
