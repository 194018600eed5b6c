using Membership.Client;
using Membership.Client.Replicas;

namespace Membership.AspNetCore.Caching;

/// <summary>The entries of a distributed cache. <see cref="Apply"/> returns false if a large value has lost a part.</summary>
/// <remarks>All replicas hold and evict the same entries. Their deadlines differ, but those only hide entries from reads.</remarks>
/// <param name="onEvicted">Called for each evicted entry, with whether a read could still have found it.</param>
internal sealed class CacheState(TimeProvider time, Action<bool>? onEvicted) : IReplicatedState<CacheState, bool>
{
    /// <summary>Reads need no touch for this fraction of a sliding window, and the entry lives that much longer instead.</summary>
    private const int TouchesPerWindow = 20;

    /// <summary>Lets the touch of a read just before the deadline arrive before the removal.</summary>
    private static readonly TimeSpan RemovalGrace = TimeSpan.FromSeconds(5);

    private readonly EntryTable<CacheEntry> _entries = new();
    private readonly LinkedList<string> _evictionOrder = [];
    private readonly ExpirySchedule _schedule = new(time);
    private long _rank;

    public CacheState() : this(TimeProvider.System, null)
    {
    }

    public int Count => _entries.Count;

    public ExpirySchedule Schedule => _schedule;

    public long Size { get; private set; }

    public static Task<CacheState> LoadAsync(Stream source, int format) => Task.FromResult(new CacheState().Load(source));

    /// <summary>Fills this empty state from a snapshot, and returns it.</summary>
    public CacheState Load(Stream source)
    {
        using var reader = new BinaryReader(source);
        var (count, start) = (reader.ReadInt32(), _schedule.Now);
        for (int left = count; left > 0; left--)
        {
            var (key, value) = (reader.ReadString(), GC.AllocateUninitializedArray<byte>(reader.ReadInt32()));
            source.ReadExactly(value);
            var (stamp, window) = (reader.ReadInt64(), new TimeSpan(reader.ReadInt64()));
            Store(key, value, stamp, window, limit: ReadDeadline(), touchDue: ReadDeadline());
        }
        return this;

        TimeSpan ReadDeadline() => ExpirySchedule.ToDeadline(new TimeSpan(reader.ReadInt64()), start);
    }

    /// <summary>Returns an entry unless it has expired. Any thread may call this.</summary>
    public CacheEntry? Find(string key, out bool needsTouch)
    {
        needsTouch = false;
        if (!_entries.TryRead(key, out var entry) || entry.Expiry is null) return entry;
        var now = _schedule.Now;
        if (now >= entry.Expiry.Deadline) return null;
        needsTouch = now >= entry.TouchDue;
        return entry;
    }

    public bool Apply(ReadOnlySpan<byte> command)
    {
        var reader = new CommandReader(command);
        switch ((CacheAction)reader.Byte())
        {
            case CacheAction.Set or CacheAction.Stage: return Set(reader);
            case CacheAction.Remove: Remove(Lookup(reader.Bytes())); break;
            case CacheAction.Touch: Touch(Lookup(reader.Bytes()), reader.Number()); break;
            case CacheAction.Expire: ExpirySchedule.ApplyRemovals(command, Expire); break;
            default: throw new InvalidDataException("the command is not that of a distributed cache");
        }
        return true;
    }

    /// <summary>Writes the removal of the entries that have expired on this replica.</summary>
    public void RemoveExpired(Func<byte[], Task> write) => _schedule.RemoveExpired((byte)CacheAction.Expire, RemovalGrace, write);

    public Func<Stream, Task> Save(int format)
    {
        var (count, entries, start) = (Count, _entries.Capture(), _schedule.Now);
        return target =>
        {
            using var writer = new BinaryWriter(target);
            writer.Write(count);
            foreach (var entry in entries.Select(static each => each.Value).OrderBy(static entry => entry.Rank))
            {
                writer.Write(entry.Key);
                writer.Write(entry.Value.Length);
                writer.Write(entry.Value);
                writer.Write(entry.Stamp);
                writer.Write(entry.Window.Ticks);
                writer.Write(ExpirySchedule.ToRemainder(entry.Limit, start).Ticks);
                writer.Write(ExpirySchedule.ToRemainder(entry.TouchDue, start).Ticks);
            }
            return Task.CompletedTask;
        };
    }

    private CacheEntry? Lookup(ReadOnlySpan<byte> utf8) => _entries.TryFind(_entries.DecodeKey(utf8), out _, out var entry) ? entry : null;

    private bool Set(CommandReader command)
    {
        var key = _entries.DecodeKey(command.Bytes());
        var (stamp, sizeLimit) = (command.Number(), command.Number());
        var (absolute, window) = (new TimeSpan(command.Number()), new TimeSpan(command.Number()));
        int parts = command.Byte();
        if ((parts == 0 ? command.Rest.ToArray() : Assemble(stamp, parts, command.Rest)) is not { } value) return false;
        Store(key, value, stamp, window, _schedule.ToDeadline(absolute), GetTouchDue(window));
        while (Size > sizeLimit && _evictionOrder.First is { } oldest && _entries.TryFind(oldest.Value, out _, out var evicted))
        {
            Remove(evicted);
            onEvicted?.Invoke(!CacheCommands.IsPartKey(evicted.Key) && !(evicted.Expiry?.Deadline <= _schedule.Now));
        }
        return true;
    }

    /// <summary>Removes the staged parts of a value, and returns the value if none is missing.</summary>
    private byte[]? Assemble(long stamp, int count, ReadOnlySpan<byte> last)
    {
        List<byte[]> parts = [];
        for (int index = 0; index < count; index++)
        {
            if (!_entries.TryFind(CacheCommands.GetPartKey(stamp, index), out _, out var part)) continue;
            parts.Add(part.Value);
            Remove(part);
        }
        if (parts.Count < count) return null;
        byte[] value = GC.AllocateUninitializedArray<byte>(parts.Sum(static part => part.Length) + last.Length);
        var rest = value.AsSpan();
        foreach (byte[] part in parts)
        {
            part.CopyTo(rest);
            rest = rest[part.Length..];
        }
        last.CopyTo(rest);
        return value;
    }

    private void Touch(CacheEntry? entry, long stamp)
    {
        if (entry is not null) Store(entry.Key, entry.Value, stamp, entry.Window, entry.Limit, GetTouchDue(entry.Window));
    }

    private void Expire(ReadOnlySpan<byte> utf8, long stamp)
    {
        if (Lookup(utf8) is { } entry && entry.Stamp == stamp) Remove(entry);
    }

    private TimeSpan GetTouchDue(TimeSpan window) =>
        window == TimeSpan.Zero ? TimeSpan.MaxValue : _schedule.ToDeadline(window / TouchesPerWindow);

    private void Store(ReadOnlySpan<char> key, byte[] value, long stamp, TimeSpan window, TimeSpan limit, TimeSpan touchDue)
    {
        if (_entries.TryFind(key, out _, out var former)) _evictionOrder.Remove(former.Place);
        var place = former?.Place ?? new LinkedListNode<string>(key.ToString());
        var deadline = (Int128)touchDue.Ticks + window.Ticks < limit.Ticks ? touchDue + window : limit;
        var entry = new CacheEntry
        {
            Place = place,
            Rank = ++_rank,
            Value = value,
            Stamp = stamp,
            Window = window,
            Limit = limit,
            TouchDue = touchDue,
            Expiry = deadline == TimeSpan.MaxValue ? null : new Expiry(place.Value, stamp, deadline),
        };
        _evictionOrder.AddLast(place);
        _entries.Set(entry.Key, entry);
        _schedule.Replace(former?.Expiry, entry.Expiry);
        Size += entry.Size - (former?.Size ?? 0);
    }

    private void Remove(CacheEntry? entry)
    {
        if (entry is null) return;
        _evictionOrder.Remove(entry.Place);
        _entries.Remove(entry.Key);
        _schedule.Replace(entry.Expiry, null);
        Size -= entry.Size;
    }
}
