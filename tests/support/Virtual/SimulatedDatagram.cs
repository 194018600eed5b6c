namespace Membership.Virtual;

/// <summary>
/// A datagram in flight. All recipients share one reference-counted copy, which returns to its pool when the last of them releases it.
/// </summary>
public sealed class SimulatedDatagram
{
    private int _referenceCount;
    private DatagramPool? _pool;

    internal SimulatedDatagram(int capacity) => Buffer = new byte[capacity];

    /// <summary>The sender's index in the node table, or -1 if the source address belongs to no node.</summary>
    public int SenderIndex { get; internal set; }

    public byte Link { get; internal set; }

    internal byte[] Buffer { get; }

    internal int Length { get; private set; }

    public ReadOnlySpan<byte> Bytes => Buffer.AsSpan(0, Length);

    internal void Initialize(DatagramPool pool, int from, byte link, int length)
    {
        (_pool, SenderIndex, Link, Length, _referenceCount) = (pool, from, link, length, 1);
    }

    internal void AddReference() => _referenceCount++;

    internal void Release()
    {
        if (--_referenceCount == 0) _pool!.Return(this);
    }

    internal void Truncate(int length) => Length = length;
}

/// <summary>A pool of reusable datagrams in two buffer sizes.</summary>
public sealed class DatagramPool
{
    private const int SmallBytes = 512;
    private const int LargeBytes = 9216;

    private readonly Stack<SimulatedDatagram> _smallDatagrams = new();
    private readonly Stack<SimulatedDatagram> _largeDatagrams = new();

    internal SimulatedDatagram Rent(int from, byte link, ReadOnlySpan<byte> bytes)
    {
        var pool = bytes.Length <= SmallBytes ? _smallDatagrams : _largeDatagrams;
        if (!pool.TryPop(out var datagram) || datagram.Buffer.Length < bytes.Length)
            datagram = new SimulatedDatagram(bytes.Length <= SmallBytes ? SmallBytes : Math.Max(LargeBytes, bytes.Length));
        datagram.Initialize(this, from, link, bytes.Length);
        bytes.CopyTo(datagram.Buffer);
        return datagram;
    }

    internal void Return(SimulatedDatagram datagram)
    {
        if (datagram.Buffer.Length == SmallBytes) _smallDatagrams.Push(datagram);
        else _largeDatagrams.Push(datagram);
    }
}
