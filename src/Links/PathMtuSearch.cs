namespace Membership.Links;

/// <summary>Path MTU discovery for one link to one peer, including black hole detection. Loosely follows RFC 8899.</summary>
/// <remarks>The search tries the maximum size first, then common sizes, then bisects. While large datagrams are being sent, the current size is
/// verified at least every second. If those probes go unanswered while small datagrams still arrive, the size falls back to the minimum and the search restarts.</remarks>
internal sealed class PathMtuSearch
{
    /// <summary>The number of unanswered probes after which a candidate size counts as too large.</summary>
    public const int SearchTries = 3;

    /// <summary>The number of unanswered probes after which the current size counts as black-holed. It exceeds <see cref="SearchTries"/> because a false alarm costs more.</summary>
    public const int VerifyTries = 5;

    /// <summary>Bisection stops when the remaining range is at most this many bytes.</summary>
    private const int Granularity = 16;

    /// <summary>The maximum UDP payloads of IPv4 over Ethernet, IPv6 over Ethernet and WireGuard over Ethernet.</summary>
    private static readonly int[] CommonSizes = [1472, 1452, 1392];

    private static readonly TimeSpan SearchAgain = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan SearchAgainAfterShrinking = TimeSpan.FromSeconds(30);

    private readonly int _min;
    private readonly int _max;
    private int _tooLarge;
    private int _probeSize;
    private int _tries;
    private bool _hasShrunk;
    private Instant _lastTry;
    private Instant _retryAt;
    private Instant _verifyAt = Instant.Never;
    private Instant _searchAt = Instant.Never;

    public PathMtuSearch(int min, int max)
    {
        _min = min;
        _max = max;
        _tooLarge = max + 1;
        Bytes = min;
    }

    /// <summary>The largest UDP payload, in bytes, that is known to reach the peer.</summary>
    public int Bytes { get; private set; }

    /// <summary>The time at which <see cref="NextProbe"/> must next be called.</summary>
    public Instant NextDeadline => _probeSize != 0 ? _retryAt : _verifyAt < _searchAt ? _verifyAt : _searchAt;

    /// <summary>Starts discovery when the link comes up: verifies the known size, then searches for a larger one.</summary>
    public void Start(Instant now)
    {
        _tooLarge = _max + 1;
        _searchAt = Instant.Never;
        if (Bytes > _min) BeginProbing(Bytes, now);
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

    /// <summary>Returns the size of the probe to send now, or 0 if none is due. <paramref name="hasShrunk"/> is true if the path now drops a size that it carried before.</summary>
    public int NextProbe(Instant now, Instant lastHeard, TimeSpan replyTimeout, out bool hasShrunk)
    {
        hasShrunk = false;
        if (now < NextDeadline) return 0;
        if (_probeSize != 0) hasShrunk = GiveUpAfterLastTry(now, lastHeard);
        else if (now >= _verifyAt) BeginProbing(Bytes, now);
        else
        {
            _tooLarge = _max + 1;
            ChooseNextSize(now);
        }
        if (_probeSize == 0) return 0;
        if (_tries == TriesMax)
        {
            _retryAt = now + replyTimeout;
            return 0;
        }
        _tries++;
        _lastTry = now;
        _retryAt = now + replyTimeout;
        return _probeSize;
    }

    /// <summary>Handles the reply to a probe of this size. Returns true if the known path MTU increased.</summary>
    public bool OnReply(Instant now, int size)
    {
        if (size != _probeSize) return false;
        if (size == Bytes)
        {
            _probeSize = 0;
            if (_searchAt == Instant.Never) ChooseNextSize(now);
            return false;
        }
        Bytes = size;
        ChooseNextSize(now);
        return true;
    }

    private int TriesMax => _probeSize == Bytes ? VerifyTries : SearchTries;

    /// <summary>Rejects the probed size after the last try, but only if the peer has been heard since. Otherwise the loss may be an outage rather than an MTU limit.</summary>
    private bool GiveUpAfterLastTry(Instant now, Instant lastHeard)
    {
        if (_tries < TriesMax || lastHeard <= _lastTry) return false;
        _tooLarge = _probeSize;
        var shrinks = _probeSize == Bytes && Bytes > _min;
        if (shrinks)
        {
            Bytes = _min;
            _hasShrunk = true;
        }
        ChooseNextSize(now);
        return shrinks;
    }

    private void ChooseNextSize(Instant now)
    {
        _verifyAt = Instant.Never;
        var candidate = Candidate();
        if (candidate != 0)
        {
            BeginProbing(candidate, now);
            return;
        }
        _probeSize = 0;
        _searchAt = now + (_hasShrunk ? SearchAgainAfterShrinking : SearchAgain);
        _hasShrunk = false;
    }

    private int Candidate()
    {
        if (_tooLarge > _max) return _max > Bytes ? _max : 0;
        foreach (var size in CommonSizes)
            if (size > Bytes && size < _tooLarge) return size;
        return _tooLarge - Bytes > Granularity ? Bytes + ((_tooLarge - Bytes) / 2) : 0;
    }

    private void BeginProbing(int size, Instant now)
    {
        _probeSize = size;
        _tries = 0;
        _retryAt = now;
        _verifyAt = Instant.Never;
    }
}
