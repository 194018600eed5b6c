using Membership.Checkpoints;

namespace Membership.Configuration;

/// <summary>The file in which <c>mbr cluster restore</c> leaves a backup's checkpoints for the daemon's first start.</summary>
public sealed class RestoredCheckpointsFile(string stateDirectory) : RestoreFile(Path.Join(stateDirectory, $"checkpoints{Suffix}"))
{
    private static ReadOnlySpan<byte> Magic => "MBRCHKR1"u8;

    /// <summary>Returns the content of the file, or null if the checkpoints exceed the limits of a table.</summary>
    /// <param name="savedAt">When the backup was made. Among nodes with different backups, the latest one wins.</param>
    public static byte[]? Encode(DateTimeOffset savedAt, IEnumerable<(string Name, byte[] Value, ulong Version)> checkpoints)
    {
        var entries = checkpoints.Select(static each => new CheckpointEntry(each.Name, each.Value, each.Version, Token: 0));
        if (CheckpointTable.FromBackup((ulong)savedAt.UtcTicks, entries) is not { } table) return null;
        return Frame(Magic, new StoredCheckpoints(table, IsMarked: false).Encode());
    }

    /// <summary>Returns the table, or null if there is no file.</summary>
    /// <exception cref="IOException">The file is damaged or unreadable.</exception>
    /// <exception cref="UnauthorizedAccessException">Permission was denied.</exception>
    public StoredCheckpoints? Read() => ReadFramed(Magic, StoredCheckpoints.Decode);
}
