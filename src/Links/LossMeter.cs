namespace Membership.Links;

/// <summary>Estimates packet loss on one link over about the last minute from gaps in the sequence numbers of the peer's reports.</summary>
internal sealed class LossMeter
{
    private const int Slots = 6;
    private static readonly TimeSpan Slot = TimeSpan.FromSeconds(10);

    /// <summary>A larger jump in the sequence number is treated as a counter restart rather than as loss.</summary>
    private const uint GapMax = 1000;

    private readonly int[] _received = new int[Slots];
    private readonly int[] _missed = new int[Slots];
    private int _slot;
    private Instant _slotEnds;
    private uint _highest;
    private bool _hasSample;

    /// <summary>The loss rate from 0 to 1, or null until two reports have arrived.</summary>
    public double? Value
    {
        get
        {
            int received = 0, missed = 0;
            for (var i = 0; i < Slots; i++)
            {
                received += _received[i];
                missed += _missed[i];
            }
            return received < 2 ? null : (double)missed / (received + missed);
        }
    }

    /// <summary>Records the arrival of the report with this sequence number.</summary>
    public void Record(Instant now, uint sequence)
    {
        RotateSlots(now);
        var gap = unchecked(sequence - _highest);
        if (_hasSample && gap is > 0 and <= GapMax) _missed[_slot] += (int)gap - 1;
        else if (_hasSample && unchecked(_highest - sequence) <= GapMax && _missed[_slot] > 0) _missed[_slot]--;
        if (!_hasSample || gap <= GapMax || unchecked(_highest - sequence) > GapMax) _highest = sequence;
        _received[_slot]++;
        _hasSample = true;
    }

    public void Reset()
    {
        Array.Clear(_received);
        Array.Clear(_missed);
        _hasSample = false;
    }

    private void RotateSlots(Instant now)
    {
        if (now < _slotEnds) return;
        var idle = now - _slotEnds;
        var turns = _slotEnds.Nanoseconds == 0 || idle >= Slot * Slots ? Slots : 1 + (int)(idle / Slot);
        for (var i = 0; i < turns; i++)
        {
            _slot = (_slot + 1) % Slots;
            _received[_slot] = _missed[_slot] = 0;
        }
        _slotEnds = now + Slot;
    }
}
