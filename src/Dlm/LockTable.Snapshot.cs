using System.Numerics;
using Membership.Quorum;

namespace Membership.Dlm;

/// <content>
/// Snapshot transfer to a member that needs the table. The snapshot shows the table at one log position, but is written in chunks while the table keeps changing.
/// A lock that is about to change before its turn is written first (copy-on-write). A chunk is a list of self-contained entries, so it can end after any entry.
/// </content>
internal sealed partial class LockTable
{
    private readonly Queue<byte[]> _unsentEntries = new();                                 // serialized entries that are not sent yet
    private readonly HashSet<string> _writtenEarly = new(StringComparer.Ordinal);           // locks written ahead of their turn, or created after the snapshot began
    private string? _writtenUpTo;                                                    // null if no snapshot is in progress
    private LockQueue? _queueBeingRead;
    private readonly Dictionary<SessionId, LockOwner> _endedInSnapshot = [];              // ended sessions read from a snapshot
    private uint _snapshotProtocolVersion;
    private int _snapshotNumber;

    /// <summary>An order-independent hash of the table, used to detect replicas that differ.</summary>
    public ulong Digest => _owners.Values.Concat(_ended).SelectMany(static owner => owner.Locks.Values).Aggregate(0UL, static (sum, entry) => unchecked(sum + DigestOf(entry)));

    /// <summary>Starts a snapshot of the table's current state.</summary>
    public void BeginSnapshot()
    {
        EndSnapshot();
        (_writtenUpTo, _snapshotProtocolVersion) = ("", ProtocolVersion);
        _snapshotNumber++;
    }

    /// <summary>Ends the snapshot in progress and frees its buffers.</summary>
    public void EndSnapshot()
    {
        _writtenUpTo = null;
        _unsentEntries.Clear();
        _writtenEarly.Clear();
    }

    /// <summary>Writes the next snapshot chunk, of about the given size in bytes. Returns true if it was the last.</summary>
    public bool WriteChunk(StateWriter writer, int bytes)
    {
        if (FillChunk(writer, bytes)) return false;
        foreach (var next in QueuesAfter(_writtenUpTo!))   // a snapshot is in progress
        {
            if (!_writtenEarly.Remove(next.Name)) SerializeQueue(next);
            _writtenUpTo = next.Name;
            if (FillChunk(writer, bytes)) return false;
        }

        EndSnapshot();
        return true;
    }

    /// <summary>Reads a snapshot chunk into a table that contains only the earlier chunks. Malformed input marks the reader as failed.</summary>
    public void ReadChunk(ref StateReader reader)
    {
        while (!reader.HasFailed && !reader.IsComplete)
        {
            if (reader.Text() is { Length: > 0 } name) _queues.Add(_queueBeingRead = new LockQueue(name) { Value = reader.Blob().ToArray(), IsInDoubt = reader.Flag() });
            if (_queueBeingRead is null) reader.Fail();
            else ReadEntry(ref reader, _queueBeingRead);
        }
    }

    /// <summary>Writes a lock to the snapshot in progress if it has not been written yet. Call this before changing the lock.</summary>
    private void SaveForSnapshot(LockQueue queue)
    {
        if (_writtenUpTo is not null && string.CompareOrdinal(queue.Name, _writtenUpTo) > 0 && _writtenEarly.Add(queue.Name)) SerializeQueue(queue);
    }

    private void SerializeQueue(LockQueue queue)
    {
        var isFirst = true;

        // Write converting holders in their queue order, so that the receiver rebuilds the same queue.
        foreach (var entry in queue.Holders.All.Where(static entry => entry.Wanted is null).Concat(queue.Converting).Concat(queue.Waiting.All))
        {
            var writer = new StateWriter();
            writer.Text(isFirst ? queue.Name : "");
            if (isFirst)
            {
                writer.Blob(queue.Value);
                writer.Flag(queue.IsInDoubt);
            }

            isFirst = false;
            WriteEntry(writer, entry);
            _unsentEntries.Enqueue(writer.ToArray());
        }
    }

    private void WriteEntry(StateWriter writer, LockEntry entry)
    {
        var (_, session, isRevoked, hasEnded) = entry.Owner.StateInSnapshot(_snapshotNumber);
        LockOperation.WriteSession(writer, session);
        writer.Flag(isRevoked);
        writer.UInt64(entry.Request);
        writer.UInt64(entry.FirstRequestOfWorkUnit);
        writer.UInt64(entry.Token);
        writer.Byte((byte)(entry.Held is { } held ? held + 1 : 0));
        writer.Byte((byte)(entry.Wanted is { } wanted ? wanted + 1 : 0));
        writer.UInt16(entry.Slots);
        writer.Flag(entry.IsCached);
        writer.Flag(entry.IsTryLock);
        if (_snapshotProtocolVersion < ProtocolFeatures.LockSessionState) return;
        writer.Flag(hasEnded);
        writer.Flag(entry.Owner.IsClosedCleanly);
    }

    private void ReadEntry(ref StateReader reader, LockQueue queue)
    {
        var session = LockOperation.ReadSession(ref reader);
        var isRevoked = reader.Flag();
        var (request, first, token, held, wanted) = (reader.UInt64(), reader.UInt64(), reader.UInt64(), ReadMode(ref reader), ReadMode(ref reader));
        var (slots, isCached, isTryLock) = (reader.UInt16(), reader.Flag(), reader.Flag());
        var (hasEnded, isClosedCleanly) = reader.ProtocolVersion >= ProtocolFeatures.LockSessionState ? (reader.Flag(), reader.Flag()) : default;
        if (held is null && wanted is null) reader.Fail();
        if (reader.HasFailed) return;
        var owner = GetOrAddOwner(session, hasEnded, isClosedCleanly);
        owner.IsRevoked = isRevoked;
        var entry = new LockEntry(queue, owner, request) { FirstRequestOfWorkUnit = first, Token = token, Held = held, Wanted = wanted, Slots = slots, IsCached = isCached, IsTryLock = isTryLock };
        Add(entry);
        if (entry is { Held: not null, Wanted: not null }) queue.BeginConverting(entry);
        SetNeedsReevaluation(queue, queue.Next is not null);
    }

    private LockOwner GetOrAddOwner(SessionId session, bool hasEnded, bool isClosedCleanly)
    {
        var owners = hasEnded ? _endedInSnapshot : _owners;
        if (owners.TryGetValue(session, out var known)) return known;
        var owner = owners[session] = new LockOwner(session) { HasEnded = hasEnded, IsClosedCleanly = isClosedCleanly };
        if (hasEnded) _ended.Add(owner);
        return owner;
    }

    private static LockMode? ReadMode(ref StateReader reader)
    {
        var mode = reader.Byte();
        if (mode > (byte)LockMode.Exclusive + 1) reader.Fail();
        return mode == 0 ? null : (LockMode)(mode - 1);
    }

    private bool FillChunk(StateWriter writer, int bytes)
    {
        while (writer.Length < bytes && _unsentEntries.TryDequeue(out var entry)) writer.Raw(entry);
        return writer.Length >= bytes;
    }

    /// <summary>Hashes the fields of an entry that can change during its lifetime.</summary>
    private static ulong DigestOf(LockEntry entry)
    {
        var (held, wanted) = (entry.Held is { } has ? (ulong)has + 1 : 0, entry.Wanted is { } wants ? (ulong)wants + 1 : 0);
        var sum = entry.Request;
        foreach (var part in (ReadOnlySpan<ulong>)[entry.Owner.Id.Incarnation, entry.Owner.Id.Number, entry.Token, held, wanted, entry.Slots, entry.IsCached ? 1UL : 0, entry.Queue.IsInDoubt ? 1UL : 0]) sum = Mix(sum, part);
        foreach (var part in entry.Queue.Value) sum = Mix(sum, part);
        if (entry.Owner.HasEnded) sum = Mix(sum, entry.Owner.IsClosedCleanly ? 2UL : 1);   // never true in protocol version 0
        return sum;
    }

    private static ulong Mix(ulong sum, ulong part) => unchecked((BitOperations.RotateLeft(sum, 23) ^ part) * 0x9E3779B97F4A7C15);
}
