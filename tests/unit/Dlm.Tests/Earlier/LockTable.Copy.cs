using System.Numerics;
using Membership.Quorum;

namespace Membership.Dlm.Tests.Earlier;

/// <content>
/// How the table gets to a member that needs it: written piece by piece as it was at one place, while it goes on changing. What changes before its turn is written first.
/// A piece is a list of places at names, each on its own, so that it may end anywhere.
/// </content>
internal sealed partial class LockTable
{
    private readonly Queue<byte[]> _written = new();                                 // and not sent yet
    private readonly HashSet<string> _early = new(StringComparer.Ordinal);           // names written before their turn, or new since
    private string? _writtenUpTo;                                                    // null: nobody needs a copy
    private LockQueue? _read;

    /// <summary>Tells this state from another one; the same for the same state.</summary>
    public ulong Digest => _owners.Values.SelectMany(static owner => owner.Locks.Values).Aggregate(0UL, static (sum, entry) => unchecked(sum + DigestOf(entry)));

    /// <summary>The table as it is now will be asked for.</summary>
    public void BeginCopy()
    {
        EndCopy();
        _writtenUpTo = "";
    }

    /// <summary>Nobody needs it any more.</summary>
    public void EndCopy()
    {
        _writtenUpTo = null;
        _written.Clear();
        _early.Clear();
    }

    /// <summary>Writes the next piece, of about so many bytes. True: there is no more.</summary>
    public bool WritePiece(StateWriter writer, int bytes)
    {
        if (IsFilled(writer, bytes)) return false;
        foreach (var next in After(_writtenUpTo!))   // a copy was begun
        {
            if (!_early.Remove(next.Name)) WriteAll(next);
            _writtenUpTo = next.Name;
            if (IsFilled(writer, bytes)) return false;
        }

        EndCopy();
        return true;
    }

    /// <summary>Takes a piece into a table that has nothing but earlier ones. Senseless bytes: the reader has failed.</summary>
    public void ReadPiece(ref StateReader reader)
    {
        while (!reader.HasFailed && !reader.IsComplete)
        {
            if (reader.Text() is { Length: > 0 } name) _queues.Add(_read = new LockQueue(name) { Value = reader.Blob().ToArray(), IsInDoubt = reader.Flag() });
            if (_read is null) reader.Fail();
            else ReadEntry(ref reader, _read);
        }
    }

    /// <summary>Called before a name changes.</summary>
    private void Remember(LockQueue queue)
    {
        if (_writtenUpTo is not null && string.CompareOrdinal(queue.Name, _writtenUpTo) > 0 && _early.Add(queue.Name)) WriteAll(queue);
    }

    private void WriteAll(LockQueue queue)
    {
        var isFirst = true;

        // Those who convert come in the order in which they wait.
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

    private static void WriteEntry(StateWriter writer, LockEntry entry)
    {
        LockOperation.WriteSession(writer, entry.Owner.Id);
        writer.Flag(entry.Owner.IsRevoked);
        writer.UInt64(entry.Request);
        writer.UInt64(entry.FirstOfWork);
        writer.UInt64(entry.Token);
        writer.Byte((byte)(entry.Held is { } held ? held + 1 : 0));
        writer.Byte((byte)(entry.Wanted is { } wanted ? wanted + 1 : 0));
        writer.UInt16(entry.Slots);
        writer.Flag(entry.Keeps);
        writer.Flag(entry.IsTrying);
    }

    private void ReadEntry(ref StateReader reader, LockQueue queue)
    {
        var session = LockOperation.ReadSession(ref reader);
        if (!_owners.TryGetValue(session, out var owner)) _owners[session] = owner = new LockOwner(session);
        owner.IsRevoked = reader.Flag();
        var entry = new LockEntry(queue, owner, reader.UInt64())
        {
            FirstOfWork = reader.UInt64(),
            Token = reader.UInt64(),
            Held = Mode(ref reader),
            Wanted = Mode(ref reader),
            Slots = reader.UInt16(),
            Keeps = reader.Flag(),
            IsTrying = reader.Flag(),
        };
        Add(entry);
        if (entry is { Held: not null, Wanted: not null }) queue.Convert(entry);
        Note(queue, queue.Next is not null);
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

    /// <summary>Of all that may change while a request lives.</summary>
    private static ulong DigestOf(LockEntry entry)
    {
        var (held, wanted) = (entry.Held is { } has ? (ulong)has + 1 : 0, entry.Wanted is { } wants ? (ulong)wants + 1 : 0);
        var sum = entry.Request;
        foreach (var part in (ReadOnlySpan<ulong>)[entry.Owner.Id.Incarnation, entry.Owner.Id.Number, entry.Token, held, wanted, entry.Slots, entry.Keeps ? 1UL : 0, entry.Queue.IsInDoubt ? 1UL : 0]) sum = Mix(sum, part);
        foreach (var part in entry.Queue.Value) sum = Mix(sum, part);
        return sum;
    }

    private static ulong Mix(ulong sum, ulong part) => unchecked((BitOperations.RotateLeft(sum, 23) ^ part) * 0x9E3779B97F4A7C15);
}
