using System.Diagnostics.CodeAnalysis;
using System.Numerics;
using System.Runtime.InteropServices;

namespace Membership.Client.Replicas;

/// <summary>The entries of a state by their keys, for one writer and any number of readers.</summary>
/// <remarks>
/// Each segment has a lock, so that a lookup does not wait for a batch of writes. A snapshot shares the segments' tables, and the next
/// write to a segment copies its table. Neither a snapshot nor the growth of a table therefore stops a large state for long.
/// The writer passes keys as spans, so that only a new key is allocated.
/// </remarks>
internal sealed class EntryTable<TEntry>
{
    private const int SegmentCount = 256;
    private const int CharsPerWord = sizeof(ulong) / sizeof(char);

    private readonly Segment[] _segments = [.. Enumerable.Range(0, SegmentCount).Select(static _ => new Segment())];
    private char[] _decoded = [];

    public int Count { get; private set; }

    /// <summary>Looks a key up. This is the only method that may overlap a change.</summary>
    public bool TryRead(string key, [MaybeNullWhen(false)] out TEntry entry)
    {
        var segment = GetSegment(key);
        lock (segment.Gate) return segment.Entries.TryGetValue(key, out entry);
    }

    /// <summary>Converts a key of a command. The result is valid until the next call.</summary>
    public ReadOnlySpan<char> DecodeKey(ReadOnlySpan<byte> utf8)
    {
        if (_decoded.Length < utf8.Length) _decoded = new char[utf8.Length];
        return _decoded.AsSpan(0, ValueCodec.StrictUtf8.GetChars(utf8, _decoded));
    }

    /// <summary>Looks a key up for the writer, and also returns the table's own copy of the key.</summary>
    public bool TryFind(ReadOnlySpan<char> key, [MaybeNullWhen(false)] out string storedKey, [MaybeNullWhen(false)] out TEntry entry)
    {
#if NET9_0_OR_GREATER
        return GetSegment(key).BySpan.TryGetValue(key, out storedKey, out entry);
#else
        return GetSegment(key).Entries.TryGetValue(storedKey = key.ToString(), out entry);
#endif
    }

    /// <summary>Stores an entry, and returns the one that it replaces, or the default.</summary>
    public TEntry? Set(ReadOnlySpan<char> key, TEntry entry)
    {
#if NET9_0_OR_GREATER
        var segment = GetWritableSegment(key);
        lock (segment.Gate)
            return Replace(ref CollectionsMarshal.GetValueRefOrAddDefault(segment.BySpan, key, out bool exists), exists, entry);
#else
        return Set(key.ToString(), entry);
#endif
    }

    /// <inheritdoc cref="Set(ReadOnlySpan{char}, TEntry)"/>
    public TEntry? Set(string key, TEntry entry)
    {
        var segment = GetWritableSegment(key);
        lock (segment.Gate)
            return Replace(ref CollectionsMarshal.GetValueRefOrAddDefault(segment.Entries, key, out bool exists), exists, entry);
    }

    public void Remove(string key)
    {
        var segment = GetWritableSegment(key);
        lock (segment.Gate) Count -= segment.Entries.Remove(key) ? 1 : 0;
    }

    /// <summary>Returns the entries as of now. The call must not overlap a change, but the enumeration may.</summary>
    public IEnumerable<KeyValuePair<string, TEntry>> Capture()
    {
        foreach (var segment in _segments) segment.IsShared = true;
        return Array.ConvertAll(_segments, static segment => segment.Entries).SelectMany(static entries => entries);
    }

    private TEntry? Replace(ref TEntry? slot, bool exists, TEntry entry)
    {
        (var former, slot) = (slot, entry);
        if (!exists) Count++;
        return former;
    }

    /// <summary>A checksum is faster than a randomized hash. The segments' tables defend themselves against chosen keys.</summary>
    private Segment GetSegment(ReadOnlySpan<char> key)
    {
        uint checksum = 0;
        for (; key.Length >= CharsPerWord; key = key[CharsPerWord..])
            checksum = BitOperations.Crc32C(checksum, MemoryMarshal.Read<ulong>(MemoryMarshal.AsBytes(key)));
        foreach (char rest in key) checksum = BitOperations.Crc32C(checksum, (ushort)rest);
        return _segments[checksum % SegmentCount];
    }

    private Segment GetWritableSegment(ReadOnlySpan<char> key)
    {
        var segment = GetSegment(key);
        if (!segment.IsShared) return segment;
        var copy = new Dictionary<string, TEntry>(segment.Entries);
        lock (segment.Gate) segment.Own(copy);
        return segment;
    }

    private sealed class Segment
    {
        public Segment() => Own([]);

        public Lock Gate { get; } = new();

        public Dictionary<string, TEntry> Entries { get; private set; }

#if NET9_0_OR_GREATER
        public Dictionary<string, TEntry>.AlternateLookup<ReadOnlySpan<char>> BySpan { get; private set; }

#endif
        public bool IsShared { get; set; }

        [MemberNotNull(nameof(Entries))]
        public void Own(Dictionary<string, TEntry> entries)
        {
            (Entries, IsShared) = (entries, false);
#if NET9_0_OR_GREATER
            BySpan = entries.GetAlternateLookup<ReadOnlySpan<char>>();
#endif
        }
    }
}
