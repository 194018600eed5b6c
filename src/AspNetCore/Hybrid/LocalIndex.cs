using System.Collections.Concurrent;
using System.Runtime.InteropServices;
using Microsoft.Extensions.Caching.Memory;

namespace Membership.AspNetCore.Hybrid;

/// <summary>Gives each key an id, under which Microsoft's cache loads and stores its value, and knows the tags. Thread-safe.</summary>
/// <remarks>
/// A removal forgets the id. A load that was under way then stores its value where no later caller looks, and no later caller joins it.
/// This needs no clock, whereas Microsoft's cache compares the times of entries and removals.
/// </remarks>
/// <param name="memory">Where Microsoft's cache stores each value, under the plain id.</param>
internal sealed class LocalIndex(IMemoryCache memory, TimeProvider time)
{
    private const int SweptCountMin = 1024;

    private readonly Lock _gate = new();
    private readonly ConcurrentDictionary<string, LocalEntry> _entries = new(StringComparer.Ordinal);
    private readonly Dictionary<string, HashSet<LocalEntry>> _tagged = new(StringComparer.Ordinal);
    private int _addsUntilSweep = SweptCountMin;

    /// <summary>Returns the entry of a key if it has a value. Takes no lock.</summary>
    public LocalEntry? FindStored(string key) => _entries.TryGetValue(key, out var entry) && HasValue(entry) ? entry : null;

    /// <summary>Returns the entry under which to load a key. Call <see cref="EndLoad"/> later.</summary>
    public LocalEntry BeginLoad(string key, string[] tags)
    {
        lock (_gate)
        {
            if (!_entries.TryGetValue(key, out var entry) || IsUnused(entry)) Add(entry = new LocalEntry(key), []);
            (entry.Loads, entry.WasLoaded) = (entry.Loads + 1, true);
            AddTags(entry, tags);
            return entry;
        }
    }

    public void EndLoad(LocalEntry entry)
    {
        lock (_gate)
        {
            entry.Loads--;
            if (entry.IsRemoved || IsUnused(entry)) Remove(entry);
        }
    }

    /// <summary>Replaces the entry of a key.</summary>
    public void Add(LocalEntry entry, string[] tags)
    {
        lock (_gate)
        {
            if (--_addsUntilSweep == 0) Sweep();
            if (_entries.TryGetValue(entry.Key, out var former)) Remove(former);
            _entries[entry.Key] = entry;
            AddTags(entry, tags);
        }
    }

    public void AddTags(LocalEntry entry, string[] tags)
    {
        lock (_gate)
        {
            foreach (string tag in entry.IsRemoved ? [] : tags)
            {
                if ((CollectionsMarshal.GetValueRefOrAddDefault(_tagged, tag, out _) ??= []).Add(entry)) (entry.Tags ??= []).Add(tag);
            }
        }
    }

    /// <param name="spared">The entry that a set has added. It stays unless a load may have replaced its value.</param>
    public void Remove(Removal removal, LocalEntry? spared = null)
    {
        lock (_gate)
        {
            foreach (string key in removal.Keys)
            {
                if (_entries.TryGetValue(key, out var entry) && (entry != spared || entry.WasLoaded)) Remove(entry);
            }
            foreach (string tag in removal.Tags)
            {
                foreach (var entry in tag == Removal.Wildcard ? _entries.Values : _tagged.GetValueOrDefault(tag)?.ToArray() ?? [])
                    Remove(entry);
            }
        }
    }

    private bool HasValue(LocalEntry entry) =>
        memory.TryGetValue(entry.Id, out _) && (entry.ExpiryTicks == long.MaxValue || time.GetUtcNow().UtcTicks < entry.ExpiryTicks);

    private bool IsUnused(LocalEntry entry) => entry.Loads == 0 && !HasValue(entry);

    private void Remove(LocalEntry entry)
    {
        entry.IsRemoved = true;
        _entries.TryRemove(KeyValuePair.Create(entry.Key, entry));
        memory.Remove(entry.Id);
        foreach (string tag in entry.Tags ?? [])
        {
            if (_tagged[tag].Remove(entry) && _tagged[tag].Count == 0) _tagged.Remove(tag);
        }
        entry.Tags = null;
    }

    /// <summary>Forgets the entries whose values have expired or were evicted, whenever the index may have doubled.</summary>
    private void Sweep()
    {
        foreach (var entry in _entries.Values.Where(IsUnused)) Remove(entry);
        _addsUntilSweep = Math.Max(SweptCountMin, _entries.Count);
    }
}

/// <summary>One value of a key in the local cache, and its overlapping loads. <see cref="LocalIndex"/> changes it under its lock.</summary>
internal sealed class LocalEntry(string key)
{
    private volatile bool _isRemoved;

    public string Key => key;

    public string Id { get; } = Guid.NewGuid().ToString("N");

    public List<string>? Tags { get; set; }

    /// <summary>The callers that wait for a load.</summary>
    public int Loads { get; set; }

    public bool WasLoaded { get; set; }

    public bool IsRemoved { get => _isRemoved; set => _isRemoved = value; }

    /// <summary>When the entry of the second level expires, if the value was copied from there. Any thread may set it.</summary>
    public long ExpiryTicks { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); } = long.MaxValue;
}
