using Membership.Configuration;

namespace Membership.Cli.Backup;

/// <summary>The content of a backup: what an operator or an application has written, and no vote, grant or confirmation.</summary>
/// <param name="Keys">The content of the cluster's key file.</param>
/// <param name="Checkpoints">The names, values and versions, without tokens.</param>
internal sealed record ClusterBackup(BackupManifest Manifest, BundleContent Files, byte[] Keys, IReadOnlyList<SavedCheckpoint> Checkpoints)
{
    /// <summary>The operator commands. Null in format 1, and if the node had no quorum.</summary>
    public SavedCommands? Commands { get; init; }

    /// <summary>The checkpoints were not read. Known only while the backup is made.</summary>
    public bool OmitsCheckpoints { get; init; }

    /// <summary>Returns what would be lost if this backup replaced an earlier one, or null.</summary>
    public string? FindLoss(ClusterBackup earlier)
    {
        if (earlier.Manifest.Cluster != Manifest.Cluster) return $"the cluster {earlier.Manifest.Cluster}";
        if (earlier.Checkpoints.Count > 0 && OmitsCheckpoints) return "checkpoints";
        return earlier.Commands is not null && Commands is null ? "stops, holds and standby" : null;
    }

    /// <summary>Returns the checkpoints as the daemon reads them, or null if they exceed its limits.</summary>
    public byte[]? EncodeCheckpoints() =>
        RestoredCheckpointsFile.Encode(Manifest.Created, Checkpoints.Select(static each => (each.Name, each.Value, each.Version)));
}
