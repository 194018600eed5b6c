namespace Membership.Links;

/// <summary>Path MTU discovery for one link to one peer, including black hole detection. Loosely follows RFC 8899.</summary>
/// <remarks>
/// The search tries the maximum size first, then common sizes, then bisects. While large datagrams are being sent, the current size is
/// verified at least every second. If those probes go unanswered while small datagrams still arrive, the size falls back to the minimum and
/// the search restarts.
/// </remarks>
internal sealed class PathMtuSearch
{
    /// <summary>The number of unanswered probes after which a candidate size counts as too large.</summary>
    public const int SearchTries = 3;

    /// <summary>
    /// The number of unanswered probes after which the current size counts as black-holed. It exceeds <see cref="SearchTries"/> because a
    /// false alarm costs more.
    /// </summary>
    public const int VerifyTries = 5;

    /// <summary>Bisection stops when the remaining range is at most this many bytes.</summary>
    private const int GranularityBytes = 16;

    /// <summary>The maximum UDP payloads of IPv4 over Ethernet, IPv6 over Ethernet and WireGuard over Ethernet.</summary>
    private static readonly int[] CommonSizes = [1472, 1452, 1392];

    private static readonly TimeSpan SearchInterval = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan SearchIntervalAfterShrink = TimeSpan.FromSeconds(30);

    private readonly int _minBytes;
    private readonly int _maxBytes;
    private int _smallestFailedBytes;
    private int _probeSize;
    private int _tryCount;
    private bool _hasShrunk;
    private Instant _lastTryAt;
    private Instant _retryAt;
    private Instant _verifyAt = Instant.Never;
    private Instant _searchAt = Instant.Never;

    public PathMtuSearch(int min, int max)
    {
        _minBytes = min;
        _maxBytes = max;
        _smallestFailedBytes = max + 1;
        ConfirmedMtuBytes = min;
    }

    /// <summary>The largest UDP payload, in bytes, that is known to reach the peer.</summary>
    public int ConfirmedMtuBytes { get; private set; }

    /// <summary>
    /// True if a search has finished since the link came up or the path shrank. Until then <see cref="ConfirmedMtuBytes"/> is only a lower
    /// bound.
    /// </summary>
    public bool IsSettled { get; private set; }

    /// <summary>The time at which <see cref="TakeDueProbeSize"/> must next be called.</summary>
    public Instant NextDeadline => _probeSize != 0 ? _retryAt : _verifyAt < _searchAt ? _verifyAt : _searchAt;

    /// <summary>Starts discovery when the link comes up: verifies the known size, then searches for a larger one.</summary>
    public void Start(Instant now)
    {
        _smallestFailedBytes = _maxBytes + 1;
        _searchAt = Instant.Never;
        IsSettled = false;
        if (ConfirmedMtuBytes > _minBytes) BeginProbing(ConfirmedMtuBytes, now);
        else ChooseNextSize(now);
    }

    /// <summary>Stops discovery while the link is down.</summary>
    public void Stop()
    {
        _probeSize = 0;
        _verifyAt = _searchAt = Instant.Never;
    }

    /// <summary>Schedules a verification of the current size after a datagram larger than the minimum was sent.</summary>
    public void OnLargeDatagramSent(Instant now, TimeSpan within)
    {
        if (_verifyAt == Instant.Never && _probeSize == 0) _verifyAt = now + within;
    }

    /// <summary>
    /// Returns the size of the probe to send now, or 0 if none is due. <paramref name="hasShrunk"/> is true if the path now drops a size
    /// that it carried before.
    /// </summary>
    public int TakeDueProbeSize(Instant now, Instant lastHeard, TimeSpan replyTimeout, out bool hasShrunk)
    {
        hasShrunk = false;
        if (now < NextDeadline) return 0;
        if (_probeSize != 0) hasShrunk = GiveUpAfterLastTry(now, lastHeard);
        else if (now >= _verifyAt) BeginProbing(ConfirmedMtuBytes, now);
        else
        {
            _smallestFailedBytes = _maxBytes + 1;
            ChooseNextSize(now);
        }
        if (_probeSize == 0) return 0;
        if (_tryCount == TriesMax)
        {
            _retryAt = now + replyTimeout;
            return 0;
        }
        _tryCount++;
        _lastTryAt = now;
        _retryAt = now + replyTimeout;
        return _probeSize;
    }

    /// <summary>Handles the reply to a probe of this size. Returns true if the known path MTU increased.</summary>
    public bool OnReply(Instant now, int size)
    {
        if (size != _probeSize) return false;
        if (size == ConfirmedMtuBytes)
        {
            _probeSize = 0;
            if (_searchAt == Instant.Never) ChooseNextSize(now);
            return false;
        }
        ConfirmedMtuBytes = size;
        ChooseNextSize(now);
        return true;
    }

    private int TriesMax => _probeSize == ConfirmedMtuBytes ? VerifyTries : SearchTries;

    /// <summary>
    /// Rejects the probed size after the last try, but only if the peer has been heard since. Otherwise the loss may be an outage rather
    /// than an MTU limit.
    /// </summary>
    private bool GiveUpAfterLastTry(Instant now, Instant lastHeard)
    {
        if (_tryCount < TriesMax || lastHeard <= _lastTryAt) return false;
        _smallestFailedBytes = _probeSize;
        var shrinks = _probeSize == ConfirmedMtuBytes && ConfirmedMtuBytes > _minBytes;
        if (shrinks)
        {
            ConfirmedMtuBytes = _minBytes;
            _hasShrunk = true;
            IsSettled = false;
        }
        ChooseNextSize(now);
        return shrinks;
    }

    private void ChooseNextSize(Instant now)
    {
        _verifyAt = Instant.Never;
        var candidate = GetNextCandidateSize();
        if (candidate != 0)
        {
            BeginProbing(candidate, now);
            return;
        }
        _probeSize = 0;
        _searchAt = now + (_hasShrunk ? SearchIntervalAfterShrink : SearchInterval);
        _hasShrunk = false;
        IsSettled = true;
    }

    private int GetNextCandidateSize()
    {
        if (_smallestFailedBytes > _maxBytes) return _maxBytes > ConfirmedMtuBytes ? _maxBytes : 0;
        foreach (var size in CommonSizes)
            if (size > ConfirmedMtuBytes && size < _smallestFailedBytes) return size;
        return _smallestFailedBytes - ConfirmedMtuBytes > GranularityBytes
            ? ConfirmedMtuBytes + ((_smallestFailedBytes - ConfirmedMtuBytes) / 2)
            : 0;
    }

    private void BeginProbing(int size, Instant now)
    {
        _probeSize = size;
        _tryCount = 0;
        _retryAt = now;
        _verifyAt = Instant.Never;
    }
}
