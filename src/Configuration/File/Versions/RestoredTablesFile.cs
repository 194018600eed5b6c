using System.Buffers.Binary;
using Membership.Failover;
using Membership.Replication;

namespace Membership.Configuration;

/// <summary>What a backup knows of the lost cluster's replicated state.</summary>
/// <param name="Era">The cluster's era when the backup was made; 0 if the backup has no record of it.</param>
/// <param name="Tables">The operator commands.</param>
public sealed record RestoredTables(DateTimeOffset SavedAt, uint Era, PersistedTableState Tables);

/// <summary>The file in which <c>mbr cluster restore</c> leaves a backup's commands and era for the daemon's first start.</summary>
public sealed class RestoredTablesFile(string stateDirectory) : RestoreFile(Path.Join(stateDirectory, $"tables{Suffix}"))
{
    private static ReadOnlySpan<byte> Magic => "MBRTABR1"u8;

    /// <summary>Returns the content of the file.</summary>
    /// <param name="savedAt">When the backup was made. Among nodes with different backups, the latest one wins.</param>
    public static byte[] Encode(DateTimeOffset savedAt, uint era, SavedCommands commands, ClusterConfiguration configuration)
    {
        Span<byte> prefix = stackalloc byte[sizeof(uint)];
        BinaryPrimitives.WriteUInt32LittleEndian(prefix, era);
        return Frame(Magic, [.. prefix, .. RestoredTable.Create((ulong)savedAt.UtcTicks, commands.ListOperations(configuration)).Encode()]);
    }

    /// <summary>Returns the content, or null if there is no file.</summary>
    /// <exception cref="IOException">The file is damaged or unreadable.</exception>
    /// <exception cref="UnauthorizedAccessException">Permission was denied.</exception>
    public RestoredTables? Read() => ReadFramed(Magic, Decode);

    private static RestoredTables? Decode(ReadOnlySpan<byte> content) =>
        content.Length > sizeof(uint) && PersistedTableState.Decode(content[sizeof(uint)..]) is { } tables
            ? new RestoredTables(
                new DateTimeOffset((long)tables.Position.Step, TimeSpan.Zero), BinaryPrimitives.ReadUInt32LittleEndian(content), tables)
            : null;
}
