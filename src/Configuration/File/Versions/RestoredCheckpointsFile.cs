using System.Security.Cryptography;
using Membership.Checkpoints;
using Membership.Linux;

namespace Membership.Configuration;

/// <summary>The file in which <c>mbr cluster restore</c> leaves a backup's checkpoints for the daemon's first start.</summary>
/// <remarks>The file has a magic string, the table, and the SHA-256 of the table.</remarks>
public sealed class RestoredCheckpointsFile(string stateDirectory)
{
    public const string Name = "checkpoints.restored";

    private static ReadOnlySpan<byte> Magic => "MBRCHKR1"u8;

    public string Location { get; } = Path.Join(stateDirectory, Name);

    /// <summary>Returns the content of the file, or null if the checkpoints exceed the limits of a table.</summary>
    /// <param name="savedAt">When the backup was made. Among nodes with different backups, the latest one wins.</param>
    public static byte[]? Encode(DateTimeOffset savedAt, IEnumerable<(string Name, byte[] Value, ulong Version)> checkpoints)
    {
        var entries = checkpoints.Select(static each => new CheckpointEntry(each.Name, each.Value, each.Version, Token: 0));
        if (CheckpointTable.FromBackup((ulong)savedAt.UtcTicks, entries) is not { } table) return null;
        var content = new StoredCheckpoints(table, IsMarked: false).Encode();
        return [.. Magic, .. content, .. SHA256.HashData(content)];
    }

    /// <summary>Returns the table, or null if there is no file.</summary>
    /// <exception cref="IOException">The file is damaged or unreadable.</exception>
    /// <exception cref="UnauthorizedAccessException">Permission was denied.</exception>
    public StoredCheckpoints? Read()
    {
        if (!File.Exists(Location)) return null;
        ReadOnlySpan<byte> bytes = File.ReadAllBytes(Location);
        var isIntact = bytes.Length > Magic.Length + SHA256.HashSizeInBytes && bytes.StartsWith(Magic)
            && bytes.EndsWith(SHA256.HashData(bytes[Magic.Length..^SHA256.HashSizeInBytes]));
        return (isIntact ? StoredCheckpoints.Decode(bytes[Magic.Length..^SHA256.HashSizeInBytes]) : null)
            ?? throw new IOException($"{Location} is damaged");
    }

    /// <exception cref="IOException">The file cannot be deleted.</exception>
    /// <exception cref="UnauthorizedAccessException">Permission was denied.</exception>
    public void Delete()
    {
        if (!File.Exists(Location)) return;
        File.Delete(Location);
        AtomicFile.FlushParentDirectory(Location);
    }
}
