using Membership.Client.Replicas;

namespace Membership.AspNetCore.Caching;

/// <summary>A value as of its latest write or touch. Times are on the clock of its <see cref="ExpirySchedule"/>.</summary>
internal sealed class CacheEntry
{
    /// <summary>About the size of the objects that index an entry.</summary>
    public const int OverheadBytes = 320;

    private int _isBeingTouched;

    /// <summary>The key, and its place in the order of eviction.</summary>
    public required LinkedListNode<string> Place { get; init; }

    /// <summary>Rises in the order of eviction, so that a snapshot needs no copy of that list.</summary>
    public required long Rank { get; init; }

    public required byte[] Value { get; init; }

    public required long Stamp { get; init; }

    /// <summary>The sliding window, or zero.</summary>
    public required TimeSpan Window { get; init; }

    /// <summary>The absolute expiration, or <see cref="TimeSpan.MaxValue"/>.</summary>
    public required TimeSpan Limit { get; init; }

    /// <summary>From when on a read must extend the entry's life, or <see cref="TimeSpan.MaxValue"/>.</summary>
    public required TimeSpan TouchDue { get; init; }

    public required Expiry? Expiry { get; init; }

    public string Key => Place.Value;

    public long Size => Value.Length + (Key.Length * sizeof(char)) + OverheadBytes;

    /// <summary>Returns true for only one of the local readers, until its touch fails.</summary>
    public bool TryBeginTouch() => Interlocked.Exchange(ref _isBeingTouched, 1) == 0;

    public void OnTouchFailed() => Volatile.Write(ref _isBeingTouched, 0);
}
