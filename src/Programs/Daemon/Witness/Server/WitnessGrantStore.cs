using System.Buffers.Binary;
using System.Collections.Concurrent;
using Membership.Daemon.State;
using Membership.Links;
using Membership.Totem;
using Membership.Witness;

namespace Membership.Daemon.Witness.Server;

/// <summary>Persists each cluster's latest grant across witness restarts. Both copies are written before the grant is sent.</summary>
/// <remarks>
/// If neither copy is readable, the cluster is treated as unknown. It then waits one lease for the votes, so two grants never overlap.
/// </remarks>
internal sealed class WitnessGrantStore : IDisposable
{
    private const int HeaderBytes = 8 + 2 + 8 + 8 + 8 + 2;
    private const int MemberBytes = 10;
    private const int EraBytes = 8;
    private const int TailBytes = EraBytes + 8 + 8;
    private const int LastGrantEntryBytes = 2 + 8;
    private const int HistoryIdBytes = 8;
    private const long HoldMillisecondsMax = 24 * 3600 * 1000;

    private const string FailureConsequenceText = "The witness cannot continue, because a grant must be saved before it is sent. "
        + "Fix: free disk space or repair the file system (df, dmesg), and check that the witness's user owns the directory. "
        + "Then restart the witness.";

    /// <summary>
    /// The format of a grant file: epoch, ring, hold time (ms), members, era, highest configuration number, failure detection time (ms),
    /// for each node the latest grant to a ring without it, and the history id. A file may also end before the era, after the era,
    /// before the per-node list, or after it.
    /// </summary>
    public static readonly StateFileFormat<PersistedWitnessGrant> GrantFileFormat = new("MBRWITN1", Encode, Decode);

    private readonly DurableDirectory _directory;
    private readonly ConcurrentDictionary<string, MirroredFile<PersistedWitnessGrant>> _grants = new(StringComparer.Ordinal);

    private WitnessGrantStore(DurableDirectory directory) => _directory = directory;

    /// <summary>Creates (mode 0700) or opens the directory and locks it.</summary>
    /// <exception cref="StateDirectoryException">
    /// Another witness is using the directory (exit code 65), or it cannot be used (74).
    /// </exception>
    public static WitnessGrantStore Open(string path)
    {
        path = Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));
        try
        {
            Directory.CreateDirectory(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            throw new StateDirectoryException(
                ExitCode.InputOutput,
                $"{path}: cannot create the state directory: {failed.Message} Specify another directory with --state-dir DIR.");
        }

        return DurableDirectory.Open(path, "grant.new", FailureConsequenceText, out _) is { } directory
            ? new WitnessGrantStore(directory)
            : throw new StateDirectoryException(
                ExitCode.BadStateDirectory,
                $"{path}: the state directory is in use by another witness. This witness does not start. "
                + $"Fix: stop the other witness, or give each its own --state-dir.");
    }

    /// <summary>
    /// Loads a cluster's latest grant, or returns null if none is readable. <paramref name="warning"/> receives a message for the operator,
    /// or null.
    /// </summary>
    /// <exception cref="StateDirectoryException">Reading the files failed with an I/O error (exit code 74).</exception>
    public PersistedWitnessGrant? Load(string cluster, out string? warning)
    {
        var files = GetGrantFiles(cluster);
        var newest = files.Read();
        warning = files.UnreadableFileNames.Count == 0 ? null
            : newest is null
                ? $"{_directory.Path}: the last grant of cluster {cluster} is unreadable; "
                  + $"no partition gets the witness's votes until one full lease has passed"
            : $"{_directory.Path}/{files.UnreadableFileNames[0]} is unreadable; the other copy is used. "
              + $"If this happens again, check the disk";
        return newest;
    }

    /// <summary>Writes a grant durably to both copies. One write at a time may run beside the loading of other clusters.</summary>
    /// <exception cref="StateDirectoryException">The write failed (exit code 74). The grant must not be sent.</exception>
    public void Save(string cluster, PersistedWitnessGrant record) => GetGrantFiles(cluster).Write(record);

    /// <summary>Releases the lock.</summary>
    public void Dispose() => _directory.Dispose();

    // Cluster names contain only letters, digits, dots, dashes and underscores, so these file names cannot escape the directory or collide
    // with lock or grant.new.
    private MirroredFile<PersistedWitnessGrant> GetGrantFiles(string cluster)
    {
        if (!_grants.TryGetValue(cluster, out var files))
            _grants[cluster] = files = new MirroredFile<PersistedWitnessGrant>(_directory, $"cluster-{cluster}", GrantFileFormat);
        return files;
    }

    private static byte[] Encode(PersistedWitnessGrant record)
    {
        var tailOffset = HeaderBytes + (record.Members.Count * MemberBytes);
        var bytes = new byte[tailOffset + TailBytes + (record.LastGrantWithoutNode.Count * LastGrantEntryBytes) + HistoryIdBytes];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, record.Epoch);
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(8), record.Ring.Representative.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(10), record.Ring.Sequence);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(18), record.Ring.Incarnation);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(26), (long)record.Hold.TotalMilliseconds);
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(34), (ushort)record.Members.Count);
        for (var i = 0; i < record.Members.Count; i++)
        {
            var at = bytes.AsSpan(HeaderBytes + (i * MemberBytes));
            BinaryPrimitives.WriteUInt16LittleEndian(at, record.Members[i].Node.Value);
            BinaryPrimitives.WriteUInt64LittleEndian(at[2..], record.Members[i].Incarnation);
        }

        var tail = bytes.AsSpan(tailOffset);
        BinaryPrimitives.WriteUInt64LittleEndian(tail, record.Era);
        BinaryPrimitives.WriteUInt64LittleEndian(tail[EraBytes..], record.VotingNumber);
        BinaryPrimitives.WriteInt64LittleEndian(tail[(EraBytes + 8)..], (long)record.FailureDetectionTime.TotalMilliseconds);
        var lastGrants = tail[TailBytes..];
        foreach (var (node, grant) in record.LastGrantWithoutNode)
        {
            BinaryPrimitives.WriteUInt16LittleEndian(lastGrants, node.Value);
            BinaryPrimitives.WriteUInt64LittleEndian(lastGrants[2..], grant);
            lastGrants = lastGrants[LastGrantEntryBytes..];
        }

        BinaryPrimitives.WriteUInt64LittleEndian(lastGrants, record.HistoryId);
        return bytes;
    }

    private static PersistedWitnessGrant? Decode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < HeaderBytes) return null;
        var hold = BinaryPrimitives.ReadInt64LittleEndian(bytes[26..]);
        var count = BinaryPrimitives.ReadUInt16LittleEndian(bytes[34..]);
        var tail = bytes[Math.Min(bytes.Length, HeaderBytes + (count * MemberBytes))..];
        var historyBytes = (tail.Length - TailBytes) % LastGrantEntryBytes;
        var hasFullTail = tail.Length >= TailBytes && (historyBytes is 0 or HistoryIdBytes);
        if (count > NodeTable.NodesMax || bytes.Length != HeaderBytes + (count * MemberBytes) + tail.Length
            || !(hasFullTail || tail.Length is 0 or EraBytes) || hold is < 0 or > HoldMillisecondsMax)
            return null;
        var detectionTime = hasFullTail ? BinaryPrimitives.ReadInt64LittleEndian(tail[(EraBytes + 8)..]) : 0;
        if (detectionTime is < 0 or > HoldMillisecondsMax) return null;
        var members = new ViewMember[count];
        for (var i = 0; i < count; i++)
        {
            var at = bytes[(HeaderBytes + (i * MemberBytes))..];
            members[i] =
                new ViewMember(new NodeId(BinaryPrimitives.ReadUInt16LittleEndian(at)), BinaryPrimitives.ReadUInt64LittleEndian(at[2..]));
        }

        var ring = new RingId(
            new NodeId(BinaryPrimitives.ReadUInt16LittleEndian(bytes[8..])), BinaryPrimitives.ReadUInt64LittleEndian(bytes[10..]),
            BinaryPrimitives.ReadUInt64LittleEndian(bytes[18..]));
        return new PersistedWitnessGrant(BinaryPrimitives.ReadUInt64LittleEndian(bytes), ring, members, TimeSpan.FromMilliseconds(hold))
        {
            Era = tail.IsEmpty ? 0 : BinaryPrimitives.ReadUInt64LittleEndian(tail),
            VotingNumber = hasFullTail ? BinaryPrimitives.ReadUInt64LittleEndian(tail[EraBytes..]) : 0,
            FailureDetectionTime = TimeSpan.FromMilliseconds(detectionTime),
            LastGrantWithoutNode = hasFullTail ? DecodeLastGrants(tail[TailBytes..^historyBytes]) : new SortedDictionary<NodeId, ulong>(),
            HistoryId = historyBytes == HistoryIdBytes ? BinaryPrimitives.ReadUInt64LittleEndian(tail[^HistoryIdBytes..]) : 0,
        };
    }

    private static SortedDictionary<NodeId, ulong> DecodeLastGrants(ReadOnlySpan<byte> bytes)
    {
        SortedDictionary<NodeId, ulong> lastGrants = [];
        for (; !bytes.IsEmpty; bytes = bytes[LastGrantEntryBytes..])
            lastGrants[new NodeId(BinaryPrimitives.ReadUInt16LittleEndian(bytes))] = BinaryPrimitives.ReadUInt64LittleEndian(bytes[2..]);
        return lastGrants;
    }
}
