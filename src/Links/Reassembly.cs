namespace Membership.Links;

/// <summary>Reassembles the fragmented frames from one peer. A frame is returned complete or not at all.</summary>
/// <remarks>At most <see cref="FramesMax"/> frames are in progress; a newer frame evicts the oldest. Buffers are allocated when the first authentic fragment needs them and are then reused.</remarks>
internal sealed class Reassembly
{
    /// <summary>The maximum number of incomplete frames per peer.</summary>
    public const int FramesMax = 4;

    /// <summary>An upper bound on reordering, in frames. A frame number that appears older than this has wrapped around while this node was not a recipient.</summary>
    private const uint ReorderMax = 1 << 20;

    private readonly Slot?[] _slots = new Slot?[FramesMax];
    private uint _newest;
    private bool _hasNewest;

    /// <summary>The result of adding a fragment.</summary>
    public enum Outcome
    {
        /// <summary>The fragment was stored, and the frame is still incomplete.</summary>
        Stored,

        /// <summary>The frame is complete.</summary>
        Complete,

        /// <summary>The fragment is a duplicate, possibly of an already completed frame.</summary>
        Duplicate,

        /// <summary>The fragment is inconsistent with its frame, or its frame was evicted.</summary>
        Rejected,
    }

    /// <summary>Adds a fragment whose header has been validated. <paramref name="frame"/> is valid until the next call.</summary>
    public Outcome Add(in FragmentHeader header, ReadOnlySpan<byte> fragment, out ReadOnlySpan<byte> frame)
    {
        frame = default;
        var slot = Find(header);
        if (slot is null) return Outcome.Rejected;
        if (slot.Header.Count != header.Count || slot.Header.FrameBytes != header.FrameBytes || slot.Header.FragmentBytes != header.FragmentBytes) return Outcome.Rejected;
        var bit = 1UL << header.Index;
        if ((slot.Missing & bit) == 0) return Outcome.Duplicate;
        slot.Missing &= ~bit;
        fragment.CopyTo(slot.Bytes.AsSpan(header.Offset));
        if (slot.Missing != 0) return Outcome.Stored;
        frame = slot.Bytes.AsSpan(0, header.FrameBytes);
        return Outcome.Complete;
    }

    /// <summary>Discards the fragments from the peer's previous incarnation.</summary>
    public void Reset()
    {
        foreach (var slot in _slots)
            if (slot is not null) slot.IsUsed = false;
        _hasNewest = false;
    }

    private Slot? Find(in FragmentHeader header)
    {
        var index = (int)(header.Frame % FramesMax);
        var slot = _slots[index] ??= new Slot();
        if (slot.IsUsed && slot.Header.Frame == header.Frame) return slot;
        var behind = unchecked(_newest - header.Frame);
        if (_hasNewest && behind is > 0 and < ReorderMax)
        {
            if (behind >= FramesMax || (slot.IsUsed && unchecked(slot.Header.Frame - header.Frame) < uint.MaxValue / 2)) return null;
        }
        else
        {
            _newest = header.Frame;
            _hasNewest = true;
        }
        slot.IsUsed = true;
        slot.Header = header;
        slot.Missing = header.Count == 64 ? ulong.MaxValue : (1UL << header.Count) - 1;
        return slot;
    }

    private sealed class Slot
    {
        public readonly byte[] Bytes = new byte[LinkLayer.FragmentedFrameBytesMax];

        public bool IsUsed { get; set; }

        public FragmentHeader Header { get; set; }

        public ulong Missing { get; set; }
    }
}
