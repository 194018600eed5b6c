using System.Numerics;
using Membership.Quorum;

namespace Membership.Dlm;

/// <content>
/// Snapshot transfer to a member that needs the table. The snapshot shows the table at one log position, but is written in chunks while the
/// table keeps changing. A lock that is about to change before its turn is written first (copy-on-write). A chunk is a list of
/// self-contained entries, so it can end after any entry.
/// </content>
internal sealed partial class LockTable
{
    private const int RevokedFlag = 1;
    private const int ReservedFlag = 2;
    private const int ProfileFlag = 4;   // the entry describes a session instead of a lock

    private readonly Queue<byte[]> _unsentEntries = new();                                 // serialized entries that are not sent yet
    // Locks written ahead of their turn, or created after the snapshot began.
    private readonly HashSet<string> _locksWrittenEarly = new(StringComparer.Ordinal);
    private string? _lastWrittenLockName;                                                    // null if no snapshot is in progress
    private LockQueue? _queueBeingRead;
    private readonly Dictionary<SessionId, LockOwner> _endedSessionsInSnapshot = [];              // ended sessions read from a snapshot
    private int _snapshotNumber;

    /// <summary>An order-independent hash, used to detect members whose tables differ.</summary>
    public ulong Digest =>
        _owners.Values.Concat(_endedSessions)
            .SelectMany(static owner => owner.Locks.Values)
            .Select(DigestOf)
            .Concat(DescribedOwners.Select(DigestOf))
            .Aggregate(0UL, static (sum, part) => unchecked(sum + part));

    private IEnumerable<LockOwner> DescribedOwners => _owners.Values.Where(static owner => owner.Profile is not null);

    /// <summary>Starts a snapshot of the table's current state.</summary>
    public void BeginSnapshot()
    {
        EndSnapshot();
        _lastWrittenLockName = "";
        _snapshotNumber++;
        foreach (var owner in DescribedOwners.OrderBy(static owner => (owner.Id.Node.Value, owner.Id.Incarnation, owner.Id.Number)))
            SerializeProfile(owner);
    }

    /// <summary>Ends the snapshot in progress and frees its buffers.</summary>
    public void EndSnapshot()
    {
        _lastWrittenLockName = null;
        _unsentEntries.Clear();
        _locksWrittenEarly.Clear();
    }

    /// <summary>Writes the next snapshot chunk, of about the given size in bytes. Returns true if it was the last.</summary>
    public bool WriteSnapshotChunk(StateWriter writer, int bytes)
    {
        if (FillChunk(writer, bytes)) return false;
        foreach (var next in QueuesAfter(_lastWrittenLockName!))   // a snapshot is in progress
        {
            if (!_locksWrittenEarly.Remove(next.Name)) SerializeQueue(next);
            _lastWrittenLockName = next.Name;
            if (FillChunk(writer, bytes)) return false;
        }

        EndSnapshot();
        return true;
    }

    /// <summary>
    /// Reads a snapshot chunk into a table that contains only the earlier chunks. Malformed input marks the reader as failed.
    /// </summary>
    public void ReadSnapshotChunk(ref StateReader reader)
    {
        while (!reader.HasFailed && !reader.IsComplete)
        {
            if (reader.ReadString() is { Length: > 0 } name)
                _queues.Add(
                    _queueBeingRead = new LockQueue(name) { Value = reader.ReadBlob().ToArray(), IsValueInDoubt = reader.ReadBoolean() });
            ReadEntry(ref reader);
        }
    }

    /// <summary>Writes a lock to the snapshot in progress if it has not been written yet. Call this before changing the lock.</summary>
    private void SaveForSnapshot(LockQueue queue)
    {
        if (_lastWrittenLockName is not null && string.CompareOrdinal(queue.Name, _lastWrittenLockName) > 0
            && _locksWrittenEarly.Add(queue.Name))
            SerializeQueue(queue);
    }

    private void SerializeQueue(LockQueue queue)
    {
        var isFirst = true;

        // Write converting holders in their queue order, so that the receiver rebuilds the same queue.
        foreach (var entry in queue.Holders.All.Where(static entry => entry.WantedMode is null)
            .Concat(queue.PendingConversions)
            .Concat(queue.Waiters.All))
        {
            var writer = new StateWriter();
            writer.WriteString(isFirst ? queue.Name : "");
            if (isFirst)
            {
                writer.WriteBlob(queue.Value);
                writer.WriteBoolean(queue.IsValueInDoubt);
            }

            isFirst = false;
            WriteEntry(writer, entry);
            _unsentEntries.Enqueue(writer.ToArray());
        }
    }

    private void SerializeProfile(LockOwner owner)
    {
        var writer = new StateWriter();
        writer.WriteString("");
        WriteOwner(writer, owner, ProfileFlag);
        writer.WriteUInt32(owner.ChosenMilliseconds);
        writer.WriteBoolean(owner.IsKeptWithoutLocks);
        owner.Profile!.Write(writer);   // called only for described sessions
        _unsentEntries.Enqueue(writer.ToArray());
    }

    private void WriteOwner(StateWriter writer, LockOwner owner, int flags)
    {
        var (_, session, isRevoked, _, reservedFor) = owner.GetStateAtSnapshotStart(_snapshotNumber);
        LockOperation.WriteSession(writer, session);
        writer.WriteByte((byte)(flags | (isRevoked ? RevokedFlag : 0) | (reservedFor is null ? 0 : ReservedFlag)));
        if (reservedFor is { } former) LockOperation.WriteSession(writer, former);
    }

    private void WriteEntry(StateWriter writer, LockEntry entry)
    {
        WriteOwner(writer, entry.Owner, 0);
        writer.WriteUInt64(entry.RequestNumber);
        writer.WriteUInt64(entry.FirstRequestOfWorkUnit);
        writer.WriteUInt64(entry.FencingToken);
        writer.WriteByte((byte)(entry.HeldMode is { } held ? held + 1 : 0));
        writer.WriteByte((byte)(entry.WantedMode is { } wanted ? wanted + 1 : 0));
        writer.WriteUInt16(entry.SemaphoreSlots);
        writer.WriteBoolean(entry.IsCached);
        writer.WriteBoolean(entry.IsTryLock);
        writer.WriteBoolean(entry.Owner.GetStateAtSnapshotStart(_snapshotNumber).HasEnded);
        writer.WriteBoolean(entry.Owner.IsClosedCleanly);
    }

    private void ReadEntry(ref StateReader reader)
    {
        var session = LockOperation.ReadSession(ref reader);
        var flags = reader.ReadByte();
        if (flags > (RevokedFlag | ReservedFlag | ProfileFlag)) reader.MarkFailed();
        var isRevoked = (flags & RevokedFlag) != 0;
        SessionId? reservedFor = (flags & ReservedFlag) != 0 ? LockOperation.ReadSession(ref reader) : null;
        if ((flags & ProfileFlag) != 0) ReadProfile(ref reader, session, isRevoked, reservedFor);
        else if (_queueBeingRead is { } queue) ReadLock(ref reader, queue, session, isRevoked, reservedFor);
        else reader.MarkFailed();
    }

    private void ReadProfile(ref StateReader reader, SessionId session, bool isRevoked, SessionId? reservedFor)
    {
        var (milliseconds, isKept, profile) = (reader.ReadUInt32(), reader.ReadBoolean(), ClientProfile.Read(ref reader));
        if (reader.HasFailed) return;
        var owner = GetOrAddOwner(session, hasEnded: false, isClosedCleanly: false);
        (owner.IsRevoked, owner.IsKeptWithoutLocks, owner.Profile) = (isRevoked, isKept, profile);
        if (reservedFor is { } former) _reservations.TryAdd(former, owner, milliseconds);
    }

    private void ReadLock(ref StateReader reader, LockQueue queue, SessionId session, bool isRevoked, SessionId? reservedFor)
    {
        var (request, first, token, held, wanted) =
            (reader.ReadUInt64(), reader.ReadUInt64(), reader.ReadUInt64(), ReadMode(ref reader), ReadMode(ref reader));
        var (slots, isCached, isTryLock) = (reader.ReadUInt16(), reader.ReadBoolean(), reader.ReadBoolean());
        var (hasEnded, isClosedCleanly) = (reader.ReadBoolean(), reader.ReadBoolean());
        if (held is null && wanted is null) reader.MarkFailed();
        if (reader.HasFailed) return;
        var owner = GetOrAddOwner(session, hasEnded, isClosedCleanly);
        owner.IsRevoked = isRevoked;
        var entry = new LockEntry(queue, owner, request)
        {
            FirstRequestOfWorkUnit = first,
            FencingToken = token,
            HeldMode = held,
            WantedMode = wanted,
            SemaphoreSlots = slots,
            IsCached = isCached,
            IsTryLock = isTryLock,
        };
        if (reservedFor is { } former && !hasEnded) _reservations.TryAdd(former, owner);
        Add(entry);
        if (entry is { HeldMode: not null, WantedMode: not null }) queue.BeginConverting(entry);
        SetNeedsReevaluation(queue, queue.NextWaiter is not null);
    }

    private LockOwner GetOrAddOwner(SessionId session, bool hasEnded, bool isClosedCleanly)
    {
        var owners = hasEnded ? _endedSessionsInSnapshot : _owners;
        if (owners.TryGetValue(session, out var known)) return known;
        var owner = owners[session] = new LockOwner(session) { HasEnded = hasEnded, IsClosedCleanly = isClosedCleanly };
        if (hasEnded) _endedSessions.Add(owner);
        return owner;
    }

    private static LockMode? ReadMode(ref StateReader reader)
    {
        var mode = reader.ReadByte();
        if (mode > (byte)LockMode.Exclusive + 1) reader.MarkFailed();
        return mode == 0 ? null : (LockMode)(mode - 1);
    }

    private bool FillChunk(StateWriter writer, int bytes)
    {
        while (writer.Length < bytes && _unsentEntries.TryDequeue(out var entry)) writer.WriteRawBytes(entry);
        return writer.Length >= bytes;
    }

    /// <summary>Hashes the fields of an entry that can change during its lifetime.</summary>
    private static ulong DigestOf(LockEntry entry)
    {
        var (held, wanted) = (entry.HeldMode is { } has ? (ulong)has + 1 : 0, entry.WantedMode is { } wants ? (ulong)wants + 1 : 0);
        var sum = entry.RequestNumber;
        foreach (var part in (ReadOnlySpan<ulong>)
        [
            entry.Owner.Id.Incarnation, entry.Owner.Id.Number, entry.FencingToken, held, wanted, entry.SemaphoreSlots,
            entry.IsCached ? 1UL : 0, entry.Queue.IsValueInDoubt ? 1UL : 0,
        ])
            sum = MixHash(sum, part);
        foreach (var part in entry.Queue.Value) sum = MixHash(sum, part);
        if (entry.Owner.HasEnded) sum = MixHash(sum, entry.Owner.IsClosedCleanly ? 2UL : 1);
        if (entry.Owner.ReservedFor is { } former) sum = MixHash(MixHash(sum, former.Incarnation), former.Number);
        return sum;
    }

    private static ulong DigestOf(LockOwner owner) =>
        MixHash(MixHash(MixHash(owner.Id.Incarnation, owner.Id.Number), owner.ChosenMilliseconds), owner.IsKeptWithoutLocks ? 2UL : 1);

    private static ulong MixHash(ulong sum, ulong part) => unchecked((BitOperations.RotateLeft(sum, 23) ^ part) * 0x9E3779B97F4A7C15);
}
