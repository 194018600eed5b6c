namespace Membership.Links;

/// <summary>An anti-replay window that records which of the last 4096 counters were seen from one sender incarnation on one link.</summary>
/// <remarks>
/// The window is a circular bitmap indexed by counter. Only <see cref="MarkSeen"/> advances it, and that is called only after the tag has
/// been verified.
/// </remarks>
internal sealed class ReplayWindow
{
    /// <summary>The window size. A counter that is at least this far behind the highest one is rejected.</summary>
    public const int Size = 4096;

    private const int WordCount = Size / 64;
    private readonly ulong[] _seenBitmap = new ulong[WordCount];
    private ulong _highestCounter;
    private bool _hasHighest;

    /// <summary>Returns true if the counter has been seen or is older than the window.</summary>
    public bool IsDuplicateOrTooOld(ulong counter)
    {
        if (!_hasHighest || counter > _highestCounter) return false;
        return _highestCounter - counter >= Size || (_seenBitmap[GetWordIndex(counter)] & GetBitMask(counter)) != 0;
    }

    /// <summary>Records the counter of an authentic datagram that passed <see cref="IsDuplicateOrTooOld"/>.</summary>
    public void MarkSeen(ulong counter)
    {
        if (!_hasHighest || counter > _highestCounter)
        {
            Advance(counter);
            _highestCounter = counter;
            _hasHighest = true;
        }
        _seenBitmap[GetWordIndex(counter)] |= GetBitMask(counter);
    }

    private void Advance(ulong counter)
    {
        if (!_hasHighest || counter - _highestCounter >= Size)
        {
            Array.Clear(_seenBitmap);
            return;
        }
        for (var next = _highestCounter + 1; ; next++)
        {
            _seenBitmap[GetWordIndex(next)] &= ~GetBitMask(next);
            if (next == counter) return;
        }
    }

    private static int GetWordIndex(ulong counter) => (int)(counter / 64 % WordCount);

    private static ulong GetBitMask(ulong counter) => 1UL << (int)(counter % 64);
}
