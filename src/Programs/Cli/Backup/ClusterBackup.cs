using Membership.Configuration;

namespace Membership.Cli.Backup;

/// <summary>The content of a backup: what an operator or an application has written, and nothing that the nodes have agreed on.</summary>
/// <param name="Keys">The content of the cluster's key file.</param>
/// <param name="Checkpoints">The names, values and versions, without tokens.</param>
internal sealed record ClusterBackup(BackupManifest Manifest, BundleContent Files, byte[] Keys, IReadOnlyList<SavedCheckpoint> Checkpoints)
{
    /// <summary>Returns the checkpoints as the daemon reads them, or null if they exceed its limits.</summary>
    public byte[]? EncodeCheckpoints() =>
        RestoredCheckpointsFile.Encode(Manifest.Created, Checkpoints.Select(static each => (each.Name, each.Value, each.Version)));
}
