namespace Membership.Links;

/// <summary>Datagrams that are sent on one link in a single call. All have the same targets and size, except that the last may be shorter.</summary>
internal sealed class DatagramBatch
{
    /// <summary>The maximum batch size in bytes. The kernel's limit for one segmented send is 65507 over IPv4.</summary>
    public const int BytesMax = 65_000;

    /// <summary>The maximum number of datagrams in a batch (UDP_MAX_SEGMENTS on Linux).</summary>
    public const int SegmentsMax = 64;

    private readonly byte[] _bytes = GC.AllocateArray<byte>(BytesMax, pinned: true);
    private int _used;
    private bool _isClosed;

    public NodeSet Targets { get; private set; }

    public int SegmentBytes { get; private set; }

    public int Count { get; private set; }

    public ReadOnlySpan<byte> Datagrams => _bytes.AsSpan(0, _used);

    /// <summary>Returns true if a datagram with these targets and this size can be appended to the batch.</summary>
    public bool Fits(NodeSet targets, int bytes) =>
        Count == 0 || (!_isClosed && Targets == targets && bytes <= SegmentBytes && Count < SegmentsMax && _used + bytes <= BytesMax);

    /// <summary>Reserves space for one datagram, which the caller fills. The caller must check <see cref="Fits"/> first.</summary>
    public Span<byte> Add(NodeSet targets, int bytes)
    {
        Invariant.Holds(Fits(targets, bytes) && bytes <= BytesMax, "LINKS-2", $"{bytes} bytes do not fit in a batch of {Count} datagrams");
        if (Count == 0)
        {
            Targets = targets;
            SegmentBytes = bytes;
        }
        _isClosed = bytes < SegmentBytes;
        Count++;
        var buffer = _bytes.AsSpan(_used, bytes);
        _used += bytes;
        return buffer;
    }

    public void Clear()
    {
        _used = Count = 0;
        _isClosed = false;
    }
}
