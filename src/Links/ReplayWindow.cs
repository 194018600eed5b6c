namespace Membership.Links;

/// <summary>An anti-replay window that records which of the last 4096 counters were seen from one sender incarnation on one link.</summary>
/// <remarks>The window is a circular bitmap indexed by counter. Only <see cref="Accept"/> advances it, and that is called only after the tag has been verified.</remarks>
internal sealed class ReplayWindow
{
    /// <summary>The window size. A counter that is at least this far behind the highest one is rejected.</summary>
    public const int Size = 4096;

    private const int Words = Size / 64;
    private readonly ulong[] _seen = new ulong[Words];
    private ulong _highest;
    private bool _hasHighest;

    /// <summary>Returns true if the counter has been seen or is older than the window.</summary>
    public bool IsStale(ulong counter)
    {
        if (!_hasHighest || counter > _highest) return false;
        return _highest - counter >= Size || (_seen[Word(counter)] & Bit(counter)) != 0;
    }

    /// <summary>Records the counter of an authentic datagram that passed <see cref="IsStale"/>.</summary>
    public void Accept(ulong counter)
    {
        if (!_hasHighest || counter > _highest)
        {
            Advance(counter);
            _highest = counter;
            _hasHighest = true;
        }
        _seen[Word(counter)] |= Bit(counter);
    }

    private void Advance(ulong counter)
    {
        if (!_hasHighest || counter - _highest >= Size)
        {
            Array.Clear(_seen);
            return;
        }
        for (var next = _highest + 1; ; next++)
        {
            _seen[Word(next)] &= ~Bit(next);
            if (next == counter) return;
        }
    }

    private static int Word(ulong counter) => (int)(counter / 64 % Words);

    private static ulong Bit(ulong counter) => 1UL << (int)(counter % 64);
}
