namespace Membership.Client.Replicas;

/// <summary>Receives a changed key, with its new value or null.</summary>
internal delegate void EntryChanged(ReadOnlySpan<char> key, byte[]? value);

/// <summary>The entries of a replicated dictionary, with serialized values.</summary>
/// <remarks>Until it applies its first <see cref="BatchCommand"/>, all stamps are 0. Every replica must keep to that rule.</remarks>
internal sealed class DictionaryState(TimeProvider time) : IReplicatedState<DictionaryState, bool>
{
    /// <summary>Starts a snapshot with stamps. A snapshot without them starts with its number of entries.</summary>
    private const int StampedLayout = int.MaxValue;

    private readonly EntryTable<StoredEntry> _entries = new();
    private readonly ExpirySchedule _schedule = new(time);
    private readonly Lock _batchGate = new();
    private volatile bool _isInBatch;
    private volatile int _count;
    private long _stamp;   // of the latest write

    public DictionaryState() : this(TimeProvider.System)
    {
    }

    public int Count => _count;

    public ExpirySchedule Schedule => _schedule;

    public EntryChanged? OnChanged { get; set; }

    public static Task<DictionaryState> LoadAsync(Stream source, int format) => Task.FromResult(Load(source, TimeProvider.System));

    public static DictionaryState Load(Stream source, TimeProvider time)
    {
        var state = new DictionaryState(time);
        using var reader = new BinaryReader(source);
        var (count, start) = (reader.ReadInt32(), state._schedule.Now);
        bool hasStamps = count == StampedLayout;
        if (hasStamps) (state._stamp, count) = (reader.ReadInt64(), reader.ReadInt32());
        for (int left = count; left > 0; left--)
        {
            var (key, value) = (reader.ReadString(), GC.AllocateUninitializedArray<byte>(reader.ReadUInt16()));
            source.ReadExactly(value);
            var (stamp, remainder) = hasStamps ? (reader.ReadInt64(), new TimeSpan(reader.ReadInt64())) : (0, TimeSpan.MaxValue);
            state.Store(key, value, stamp, ExpirySchedule.ToDeadline(remainder, start));
        }
        state._count = state._entries.Count;
        return state;
    }

    /// <summary>Looks a key up, on any thread.</summary>
    public StoredEntry? Find(string key)
    {
        bool exists = _entries.TryRead(key, out var entry);
        if (!_isInBatch) return exists ? entry : null;

        // A reader that has seen one change of a batch must find all the others.
        lock (_batchGate) return _entries.TryRead(key, out entry) ? entry : null;
    }

    public bool Apply(ReadOnlySpan<byte> command)
    {
        bool isApplied = true;
        switch ((DictionaryAction)command[0])
        {
            case DictionaryAction.Batch: return ApplyBatch(command);
            case DictionaryAction.Expire: ExpirySchedule.ApplyRemovals(command, Expire); break;
            default: isApplied = ApplyChange(new DictionaryCommand(command)); break;
        }
        _count = _entries.Count;
        return isApplied;
    }

    /// <summary>Writes the removal of the entries whose time to live has passed on this replica.</summary>
    public void RemoveExpired(Func<byte[], Task> write) => _schedule.RemoveExpired((byte)DictionaryAction.Expire, TimeSpan.Zero, write);

    /// <inheritdoc cref="EntryTable{TEntry}.Capture"/>
    public IEnumerable<KeyValuePair<string, StoredEntry>> Capture() => _entries.Capture();

    public Func<Stream, Task> Save(int format)
    {
        var (stamp, count, entries, start) = (_stamp, _entries.Count, Capture(), _schedule.Now);
        return target =>
        {
            using var writer = new BinaryWriter(target);
            writer.Write(StampedLayout);
            writer.Write(stamp);
            writer.Write(count);
            foreach (var (key, entry) in entries)
            {
                writer.Write(key);
                writer.Write((ushort)entry.Value.Length);
                writer.Write(entry.Value);
                writer.Write(entry.Stamp);
                writer.Write(ExpirySchedule.ToRemainder(entry.Expiry?.Deadline ?? TimeSpan.MaxValue, start).Ticks);
            }
            return Task.CompletedTask;
        };
    }

    private bool ApplyChange(DictionaryCommand command)
    {
        var key = _entries.DecodeKey(command.Key);
        if (command.Action == DictionaryAction.Remove) return Remove(key);
        bool isAllowed = command.Action switch
        {
            DictionaryAction.Set => true,
            DictionaryAction.Add => !_entries.TryFind(key, out _, out _),
            DictionaryAction.Update => _entries.TryFind(key, out _, out var current)
                && command.Expected.SequenceEqual(DictionaryCommand.GetFingerprint(current.Value)),
            _ => throw new InvalidDataException("the command is not that of a replicated dictionary"),
        };
        if (isAllowed) Set(key, command.Value.ToArray(), timeToLive: null);
        return isAllowed;
    }

    private bool ApplyBatch(ReadOnlySpan<byte> command)
    {
        var steps = new BatchCommand(command);
        _stamp = steps.Stamp;
        for (var checks = steps; checks.MoveToNextStep();)
        {
            if (checks.Expected is { } expected && expected != GetVersion(_entries.DecodeKey(checks.Key))) return false;
        }

        lock (_batchGate)
        {
            _isInBatch = true;
            while (steps.MoveToNextStep())
            {
                if (steps.Kind == StepKind.Set) Set(_entries.DecodeKey(steps.Key), steps.Value.ToArray(), steps.TimeToLive);
                else if (steps.Kind == StepKind.Remove) Remove(_entries.DecodeKey(steps.Key));
            }
            _count = _entries.Count;
            _isInBatch = false;
        }
        return true;
    }

    private EntryVersion GetVersion(ReadOnlySpan<char> key) =>
        _entries.TryFind(key, out _, out var entry) ? entry.ComputeVersion() : EntryVersion.None;

    private void Expire(ReadOnlySpan<byte> utf8, long stamp)
    {
        if (_entries.TryFind(_entries.DecodeKey(utf8), out string? key, out var entry) && entry.Stamp == stamp) Remove(key);
    }

    private void Set(ReadOnlySpan<char> key, byte[] value, TimeSpan? timeToLive)
    {
        if (_stamp != 0) _stamp++;
        if (timeToLive is { } lifetime)
            Store(_entries.TryFind(key, out string? known, out _) ? known : new(key), value, _stamp, _schedule.ToDeadline(lifetime));
        else _schedule.Replace(_entries.Set(key, new StoredEntry(value, _stamp, null)).Expiry, null);
        OnChanged?.Invoke(key, value);
    }

    private void Store(string key, byte[] value, long stamp, TimeSpan deadline)
    {
        var expiry = deadline == TimeSpan.MaxValue ? null : new Expiry(key, stamp, deadline);
        _schedule.Replace(_entries.Set(key, new StoredEntry(value, stamp, expiry)).Expiry, expiry);
    }

    private bool Remove(ReadOnlySpan<char> key)
    {
        if (!_entries.TryFind(key, out string? stored, out var entry)) return false;
        _entries.Remove(stored);
        _schedule.Replace(entry.Expiry, null);
        OnChanged?.Invoke(stored, null);
        return true;
    }
}
