using System.Numerics;
using Membership.Quorum;

namespace Membership.Dlm.Tests.Earlier;

/// <content>
/// Transfers a snapshot of the table to a member that needs it. The snapshot holds the state at one log position and is written in chunks
/// while the table keeps changing. A lock that is about to change before its turn is serialized first. A chunk is a list of self-contained
/// lock entries, so it can end after any entry.
/// </content>
internal sealed partial class LockTable
{
    private readonly Queue<byte[]> _written = new();                                 // entries that are serialized but not sent yet
    // Locks serialized ahead of their turn, or created after the snapshot began.
    private readonly HashSet<string> _early = new(StringComparer.Ordinal);
    private string? _writtenUpTo;                                                    // null if no snapshot is in progress
    private LockQueue? _read;

    /// <summary>A hash of the table's state, used to detect divergence. Equal states have equal digests.</summary>
    public ulong Digest =>
        _owners.Values.SelectMany(static owner => owner.Locks.Values)
            .Aggregate(0UL, static (sum, entry) => unchecked(sum + DigestOf(entry)));

    /// <summary>Starts a snapshot of the table's current state.</summary>
    public void BeginCopy()
    {
        EndCopy();
        _writtenUpTo = "";
    }

    /// <summary>Ends the snapshot in progress and discards its buffers.</summary>
    public void EndCopy()
    {
        _writtenUpTo = null;
        _written.Clear();
        _early.Clear();
    }

    /// <summary>Writes the next snapshot chunk of about the given size in bytes. Returns true if it was the last chunk.</summary>
    public bool WritePiece(StateWriter writer, int bytes)
    {
        if (IsFilled(writer, bytes)) return false;
        foreach (var next in After(_writtenUpTo!))   // not null while a snapshot is in progress
        {
            if (!_early.Remove(next.Name)) WriteAll(next);
            _writtenUpTo = next.Name;
            if (IsFilled(writer, bytes)) return false;
        }

        EndCopy();
        return true;
    }

    /// <summary>
    /// Reads a snapshot chunk into a table that contains only the earlier chunks. Malformed input marks the reader as failed.
    /// </summary>
    public void ReadPiece(ref StateReader reader)
    {
        while (!reader.HasFailed && !reader.IsComplete)
        {
            if (reader.ReadString() is { Length: > 0 } name)
                _queues.Add(_read = new LockQueue(name) { Value = reader.ReadBlob().ToArray(), IsInDoubt = reader.ReadBoolean() });
            if (_read is null) reader.MarkFailed();
            else ReadEntry(ref reader, _read);
        }
    }

    /// <summary>Serializes a lock's current state if the snapshot in progress still needs it. Called before the lock changes.</summary>
    private void Remember(LockQueue queue)
    {
        if (_writtenUpTo is not null && string.CompareOrdinal(queue.Name, _writtenUpTo) > 0 && _early.Add(queue.Name)) WriteAll(queue);
    }

    private void WriteAll(LockQueue queue)
    {
        var isFirst = true;

        // Converting holders are written in the order in which they wait.
        foreach (var entry in queue.Holders.All.Where(static entry => entry.Wanted is null)
            .Concat(queue.Converting)
            .Concat(queue.Waiting.All))
        {
            var writer = new StateWriter();
            writer.WriteString(isFirst ? queue.Name : "");
            if (isFirst)
            {
                writer.WriteBlob(queue.Value);
                writer.WriteBoolean(queue.IsInDoubt);
            }

            isFirst = false;
            WriteEntry(writer, entry);
            _written.Enqueue(writer.ToArray());
        }
    }

    private static void WriteEntry(StateWriter writer, LockEntry entry)
    {
        LockOperation.WriteSession(writer, entry.Owner.Id);
        writer.WriteBoolean(entry.Owner.IsRevoked);
        writer.WriteUInt64(entry.Request);
        writer.WriteUInt64(entry.FirstOfWork);
        writer.WriteUInt64(entry.Token);
        writer.WriteByte((byte)(entry.Held is { } held ? held + 1 : 0));
        writer.WriteByte((byte)(entry.Wanted is { } wanted ? wanted + 1 : 0));
        writer.WriteUInt16(entry.Slots);
        writer.WriteBoolean(entry.Keeps);
        writer.WriteBoolean(entry.IsTrying);
    }

    private void ReadEntry(ref StateReader reader, LockQueue queue)
    {
        var session = LockOperation.ReadSession(ref reader);
        if (!_owners.TryGetValue(session, out var owner)) _owners[session] = owner = new LockOwner(session);
        owner.IsRevoked = reader.ReadBoolean();
        var entry = new LockEntry(queue, owner, reader.ReadUInt64())
        {
            FirstOfWork = reader.ReadUInt64(),
            Token = reader.ReadUInt64(),
            Held = Mode(ref reader),
            Wanted = Mode(ref reader),
            Slots = reader.ReadUInt16(),
            Keeps = reader.ReadBoolean(),
            IsTrying = reader.ReadBoolean(),
        };
        Add(entry);
        if (entry is { Held: not null, Wanted: not null }) queue.Convert(entry);
        Note(queue, queue.Next is not null);
    }

    private static LockMode? Mode(ref StateReader reader)
    {
        var mode = reader.ReadByte();
        if (mode > (byte)LockMode.Exclusive + 1) reader.MarkFailed();
        return mode == 0 ? null : (LockMode)(mode - 1);
    }

    private bool IsFilled(StateWriter writer, int bytes)
    {
        while (writer.Length < bytes && _written.TryDequeue(out var entry)) writer.WriteRawBytes(entry);
        return writer.Length >= bytes;
    }

    /// <summary>Hashes everything that can change during the lifetime of a lock entry.</summary>
    private static ulong DigestOf(LockEntry entry)
    {
        var (held, wanted) = (entry.Held is { } has ? (ulong)has + 1 : 0, entry.Wanted is { } wants ? (ulong)wants + 1 : 0);
        var sum = entry.Request;
        foreach (var part in (ReadOnlySpan<ulong>)
        [
            entry.Owner.Id.Incarnation, entry.Owner.Id.Number, entry.Token, held, wanted, entry.Slots, entry.Keeps ? 1UL : 0,
            entry.Queue.IsInDoubt ? 1UL : 0,
        ])
            sum = Mix(sum, part);
        foreach (var part in entry.Queue.Value) sum = Mix(sum, part);
        return sum;
    }

    private static ulong Mix(ulong sum, ulong part) => unchecked((BitOperations.RotateLeft(sum, 23) ^ part) * 0x9E3779B97F4A7C15);
}
