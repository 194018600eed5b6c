using System.Numerics;
using Membership.Quorum;

namespace Membership.Dlm;

/// <content>
/// Snapshot transfer to a member that needs the table. The snapshot shows the table at one log position, but is written in chunks while the table keeps changing.
/// A lock that is about to change before its turn is written first (copy-on-write). A chunk is a list of self-contained entries, so it can end after any entry.
/// </content>
internal sealed partial class LockTable
{
    private readonly Queue<byte[]> _written = new();                                 // serialized entries that are not sent yet
    private readonly HashSet<string> _early = new(StringComparer.Ordinal);           // locks written ahead of their turn, or created after the snapshot began
    private string? _writtenUpTo;                                                    // null if no snapshot is in progress
    private LockQueue? _read;
    private readonly Dictionary<SessionId, LockOwner> _endedThere = [];              // ended sessions read from a snapshot
    private uint _copyRules;
    private int _copies;

    /// <summary>An order-independent hash of the table, used to detect replicas that differ.</summary>
    public ulong Digest => _owners.Values.Concat(_ended).SelectMany(static owner => owner.Locks.Values).Aggregate(0UL, static (sum, entry) => unchecked(sum + DigestOf(entry)));

    /// <summary>Starts a snapshot of the table's current state.</summary>
    public void BeginCopy()
    {
        EndCopy();
        (_writtenUpTo, _copyRules) = ("", Rules);
        _copies++;
    }

    /// <summary>Ends the snapshot in progress and frees its buffers.</summary>
    public void EndCopy()
    {
        _writtenUpTo = null;
        _written.Clear();
        _early.Clear();
    }

    /// <summary>Writes the next snapshot chunk, of about the given size in bytes. Returns true if it was the last.</summary>
    public bool WritePiece(StateWriter writer, int bytes)
    {
        if (IsFilled(writer, bytes)) return false;
        foreach (var next in After(_writtenUpTo!))   // a snapshot is in progress
        {
            if (!_early.Remove(next.Name)) WriteAll(next);
            _writtenUpTo = next.Name;
            if (IsFilled(writer, bytes)) return false;
        }

        EndCopy();
        return true;
    }

    /// <summary>Reads a snapshot chunk into a table that contains only the earlier chunks. Malformed input marks the reader as failed.</summary>
    public void ReadPiece(ref StateReader reader)
    {
        while (!reader.HasFailed && !reader.IsComplete)
        {
            if (reader.Text() is { Length: > 0 } name) _queues.Add(_read = new LockQueue(name) { Value = reader.Blob().ToArray(), IsInDoubt = reader.Flag() });
            if (_read is null) reader.Fail();
            else ReadEntry(ref reader, _read);
        }
    }

    /// <summary>Writes a lock to the snapshot in progress if it has not been written yet. Call this before changing the lock.</summary>
    private void Remember(LockQueue queue)
    {
        if (_writtenUpTo is not null && string.CompareOrdinal(queue.Name, _writtenUpTo) > 0 && _early.Add(queue.Name)) WriteAll(queue);
    }

    private void WriteAll(LockQueue queue)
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
            _written.Enqueue(writer.ToArray());
        }
    }

    private void WriteEntry(StateWriter writer, LockEntry entry)
    {
        var (_, session, isRevoked, hasEnded) = entry.Owner.In(_copies);
        LockOperation.WriteSession(writer, session);
        writer.Flag(isRevoked);
        writer.UInt64(entry.Request);
        writer.UInt64(entry.FirstOfWork);
        writer.UInt64(entry.Token);
        writer.Byte((byte)(entry.Held is { } held ? held + 1 : 0));
        writer.Byte((byte)(entry.Wanted is { } wanted ? wanted + 1 : 0));
        writer.UInt16(entry.Slots);
        writer.Flag(entry.Keeps);
        writer.Flag(entry.IsTrying);
        if (_copyRules == 0) return;
        writer.Flag(hasEnded);
        writer.Flag(entry.Owner.IsInOrder);
    }

    private void ReadEntry(ref StateReader reader, LockQueue queue)
    {
        var session = LockOperation.ReadSession(ref reader);
        var isRevoked = reader.Flag();
        var (request, first, token, held, wanted) = (reader.UInt64(), reader.UInt64(), reader.UInt64(), Mode(ref reader), Mode(ref reader));
        var (slots, keeps, isTrying) = (reader.UInt16(), reader.Flag(), reader.Flag());
        var (hasEnded, isInOrder) = reader.Rules > 0 ? (reader.Flag(), reader.Flag()) : default;
        if (held is null && wanted is null) reader.Fail();
        if (reader.HasFailed) return;
        var owner = OwnerOf(session, hasEnded, isInOrder);
        owner.IsRevoked = isRevoked;
        var entry = new LockEntry(queue, owner, request) { FirstOfWork = first, Token = token, Held = held, Wanted = wanted, Slots = slots, Keeps = keeps, IsTrying = isTrying };
        Add(entry);
        if (entry is { Held: not null, Wanted: not null }) queue.Convert(entry);
        Note(queue, queue.Next is not null);
    }

    private LockOwner OwnerOf(SessionId session, bool hasEnded, bool isInOrder)
    {
        var owners = hasEnded ? _endedThere : _owners;
        if (owners.TryGetValue(session, out var known)) return known;
        var owner = owners[session] = new LockOwner(session) { HasEnded = hasEnded, IsInOrder = isInOrder };
        if (hasEnded) _ended.Add(owner);
        return owner;
    }

    private static LockMode? Mode(ref StateReader reader)
    {
        var mode = reader.Byte();
        if (mode > (byte)LockMode.Exclusive + 1) reader.Fail();
        return mode == 0 ? null : (LockMode)(mode - 1);
    }

    private bool IsFilled(StateWriter writer, int bytes)
    {
        while (writer.Length < bytes && _written.TryDequeue(out var entry)) writer.Raw(entry);
        return writer.Length >= bytes;
    }

    /// <summary>Hashes the fields of an entry that can change during its lifetime.</summary>
    private static ulong DigestOf(LockEntry entry)
    {
        var (held, wanted) = (entry.Held is { } has ? (ulong)has + 1 : 0, entry.Wanted is { } wants ? (ulong)wants + 1 : 0);
        var sum = entry.Request;
        foreach (var part in (ReadOnlySpan<ulong>)[entry.Owner.Id.Boot, entry.Owner.Id.Number, entry.Token, held, wanted, entry.Slots, entry.Keeps ? 1UL : 0, entry.Queue.IsInDoubt ? 1UL : 0]) sum = Mix(sum, part);
        foreach (var part in entry.Queue.Value) sum = Mix(sum, part);
        if (entry.Owner.HasEnded) sum = Mix(sum, entry.Owner.IsInOrder ? 2UL : 1);   // never true in protocol version 0
        return sum;
    }

    private static ulong Mix(ulong sum, ulong part) => unchecked((BitOperations.RotateLeft(sum, 23) ^ part) * 0x9E3779B97F4A7C15);
}
