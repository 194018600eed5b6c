using System.Numerics;

namespace Membership.Links;

/// <summary>Reassembles the fragmented frames from one peer. A frame is returned complete or not at all.</summary>
/// <remarks>
/// At most <see cref="IncompleteFramesMax"/> frames are in progress; a newer frame evicts the oldest. Buffers grow when an authentic
/// fragment needs more space, and are then reused.
/// </remarks>
internal sealed class FragmentReassembler
{
    /// <summary>The maximum number of incomplete frames per peer.</summary>
    public const int IncompleteFramesMax = 4;

    /// <summary>
    /// An upper bound on reordering, in frames. A frame number that appears older than this has wrapped around while this node was not a
    /// recipient.
    /// </summary>
    private const uint ReorderedFramesMax = 1 << 20;

    private readonly PartialFrame?[] _slots = new PartialFrame?[IncompleteFramesMax];
    private uint _newestFrameNumber;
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
        if (slot.Header.FragmentCount != header.FragmentCount || slot.Header.FrameBytes != header.FrameBytes
            || slot.Header.FragmentBytes != header.FragmentBytes)
            return Outcome.Rejected;
        var bit = 1UL << header.Index;
        if ((slot.MissingFragmentsMask & bit) == 0) return Outcome.Duplicate;
        slot.MissingFragmentsMask &= ~bit;
        fragment.CopyTo(slot.Bytes.AsSpan(header.Offset));
        if (slot.MissingFragmentsMask != 0) return Outcome.Stored;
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

    private PartialFrame? Find(in FragmentHeader header)
    {
        var index = (int)(header.FrameNumber % IncompleteFramesMax);
        var slot = _slots[index] ??= new PartialFrame();
        if (slot.IsUsed && slot.Header.FrameNumber == header.FrameNumber) return slot;
        var behind = unchecked(_newestFrameNumber - header.FrameNumber);
        if (_hasNewest && behind is > 0 and < ReorderedFramesMax)
        {
            if (behind >= IncompleteFramesMax
                || (slot.IsUsed && unchecked(slot.Header.FrameNumber - header.FrameNumber) < uint.MaxValue / 2))
                return null;
        }
        else
        {
            _newestFrameNumber = header.FrameNumber;
            _hasNewest = true;
        }
        if (slot.Bytes.Length < header.FrameBytes) slot.Bytes = new byte[BitOperations.RoundUpToPowerOf2((uint)header.FrameBytes)];
        slot.IsUsed = true;
        slot.Header = header;
        slot.MissingFragmentsMask = header.FragmentCount == 64 ? ulong.MaxValue : (1UL << header.FragmentCount) - 1;
        return slot;
    }

    private sealed class PartialFrame
    {
        public byte[] Bytes { get; set; } = [];

        public bool IsUsed { get; set; }

        public FragmentHeader Header { get; set; }

        public ulong MissingFragmentsMask { get; set; }
    }
}
