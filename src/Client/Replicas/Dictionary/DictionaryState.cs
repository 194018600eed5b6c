namespace Membership.Client.Replicas;

/// <summary>The entries of a replicated dictionary, with serialized values.</summary>
/// <remarks>
/// Each segment has a lock, so that a lookup does not wait for a batch of writes. A snapshot shares the segments' tables, and the next
/// write to a segment copies its table. Neither a snapshot nor the growth of a table therefore stops a large dictionary for long.
/// </remarks>
internal sealed class DictionaryState : IReplicatedState<DictionaryState, bool>
{
    private const int SegmentCount = 256;

    private readonly Segment[] _segments = [.. Enumerable.Range(0, SegmentCount).Select(static _ => new Segment())];
    private int _count;

    public int Count => Volatile.Read(ref _count);

    /// <summary>Receives each changed key, with its new value or null.</summary>
    public Action<string, byte[]?>? OnChanged { get; set; }

    public static Task<DictionaryState> LoadAsync(Stream source, int format)
    {
        var state = new DictionaryState();
        using var reader = new BinaryReader(source);
        for (int left = reader.ReadInt32(); left > 0; left--)
        {
            var (key, value) = (reader.ReadString(), GC.AllocateUninitializedArray<byte>(reader.ReadUInt16()));
            source.ReadExactly(value);
            state.Change(key, value);
        }
        return Task.FromResult(state);
    }

    public byte[]? Find(string key)
    {
        var segment = GetSegment(key);
        lock (segment.Gate) return segment.Entries.TryGetValue(key, out byte[]? value) ? value : null;
    }

    public bool Apply(ReadOnlySpan<byte> command)
    {
        var parsed = new DictionaryCommand(command);
        string key = parsed.Key;
        bool isAllowed = parsed.Action switch
        {
            DictionaryAction.Set => true,
            DictionaryAction.Add => Find(key) is null,
            DictionaryAction.Update => Find(key) is { } current && parsed.Expected.SequenceEqual(DictionaryCommand.GetFingerprint(current)),
            DictionaryAction.Remove => Find(key) is not null,
            _ => throw new InvalidDataException("the command is not that of a replicated dictionary"),
        };
        if (isAllowed) Change(key, parsed.Action == DictionaryAction.Remove ? null : parsed.Value.ToArray());
        return isAllowed;
    }

    /// <summary>Returns the entries as of now. The call must not overlap <see cref="Apply"/>, but the enumeration may.</summary>
    public IEnumerable<KeyValuePair<string, byte[]>> Capture()
    {
        foreach (var segment in _segments) segment.IsShared = true;
        return Array.ConvertAll(_segments, static segment => segment.Entries).SelectMany(static entries => entries);
    }

    public Func<Stream, Task> Save(int format)
    {
        var (count, entries) = (_count, Capture());
        return target =>
        {
            using var writer = new BinaryWriter(target);
            writer.Write(count);
            foreach (var (key, value) in entries)
            {
                writer.Write(key);
                writer.Write((ushort)value.Length);
                writer.Write(value);
            }
            return Task.CompletedTask;
        };
    }

    private void Change(string key, byte[]? value)
    {
        var segment = GetSegment(key);
        var entries = segment.IsShared ? new Dictionary<string, byte[]>(segment.Entries) : segment.Entries;
        lock (segment.Gate)
        {
            int before = entries.Count;
            if (value is null) entries.Remove(key);
            else entries[key] = value;
            (segment.Entries, segment.IsShared) = (entries, false);
            _count += entries.Count - before;
        }
        OnChanged?.Invoke(key, value);
    }

    private Segment GetSegment(string key) => _segments[(uint)key.GetHashCode(StringComparison.Ordinal) % SegmentCount];

    private sealed class Segment
    {
        public Lock Gate { get; } = new();

        public Dictionary<string, byte[]> Entries { get; set; } = [];

        public bool IsShared { get; set; }
    }
}
