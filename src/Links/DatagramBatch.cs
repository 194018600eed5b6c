namespace Membership.Links;

/// <summary>
/// Datagrams that are sent on one link in a single call. All have the same targets and size, except that the last may be shorter.
/// </summary>
internal sealed class DatagramBatch
{
    /// <summary>The maximum batch size in bytes. The kernel's limit for one segmented send is 65507 over IPv4.</summary>
    public const int BytesMax = 65_000;

    /// <summary>The maximum number of datagrams in a batch (UDP_MAX_SEGMENTS on Linux).</summary>
    public const int DatagramsMax = 64;

    private readonly byte[] _bytes = GC.AllocateArray<byte>(BytesMax, pinned: true);
    private int _usedBytes;
    private bool _isClosed;

    public NodeSet Targets { get; private set; }

    public int SegmentBytes { get; private set; }

    public int Count { get; private set; }

    public ReadOnlySpan<byte> Datagrams => _bytes.AsSpan(0, _usedBytes);

    /// <summary>Returns true if a datagram with these targets and this size can be appended to the batch.</summary>
    public bool CanAppend(NodeSet targets, int bytes) =>
        Count == 0 || (!_isClosed && Targets == targets && bytes <= SegmentBytes && Count < DatagramsMax && _usedBytes + bytes <= BytesMax);

    /// <summary>Reserves space for one datagram, which the caller fills. The caller must check <see cref="CanAppend"/> first.</summary>
    public Span<byte> ReserveDatagram(NodeSet targets, int bytes)
    {
        Invariant.Holds(
            CanAppend(targets, bytes) && bytes <= BytesMax, "LINKS-2", $"{bytes} bytes do not fit in a batch of {Count} datagrams");
        if (Count == 0)
        {
            Targets = targets;
            SegmentBytes = bytes;
        }
        _isClosed = bytes < SegmentBytes;
        Count++;
        var buffer = _bytes.AsSpan(_usedBytes, bytes);
        _usedBytes += bytes;
        return buffer;
    }

    public void Clear()
    {
        _usedBytes = Count = 0;
        _isClosed = false;
    }
}
