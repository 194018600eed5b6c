namespace Membership.Links;

/// <summary>Estimates packet loss on one link over about the last minute from gaps in the sequence numbers of the peer's reports.</summary>
internal sealed class LossMeter
{
    private const int SlotCount = 6;
    private static readonly TimeSpan SlotDuration = TimeSpan.FromSeconds(10);

    /// <summary>A larger jump in the sequence number is treated as a counter restart rather than as loss.</summary>
    private const uint SequenceGapMax = 1000;

    /// <summary>An outage leaves one gap however long it is, so fewer gaps than this are not steady loss.</summary>
    private const int SteadyGapsMin = 8;

    private const double SteadyRateMin = 0.05;

    private readonly int[] _gapsPerSlot = new int[SlotCount];
    private readonly int[] _receivedPerSlot = new int[SlotCount];
    private readonly int[] _missedPerSlot = new int[SlotCount];
    private int _currentSlot;
    private Instant _slotEndsAt;
    private uint _highestSequence;
    private bool _hasSample;

    /// <summary>The loss rate from 0 to 1, or null until two reports have arrived.</summary>
    public double? LossRate
    {
        get
        {
            int received = 0, missed = 0;
            for (var i = 0; i < SlotCount; i++)
            {
                received += _receivedPerSlot[i];
                missed += _missedPerSlot[i];
            }
            return received < 2 ? null : (double)missed / (received + missed);
        }
    }

    /// <summary>The link keeps losing a noticeable share of its packets.</summary>
    public bool IsLossSteady => LossRate >= SteadyRateMin && _gapsPerSlot.Sum() >= SteadyGapsMin;

    /// <summary>Records the arrival of the report with this sequence number.</summary>
    public void Record(Instant now, uint sequence)
    {
        RotateSlots(now);
        var gap = unchecked(sequence - _highestSequence);
        if (_hasSample && gap is > 1 and <= SequenceGapMax) _gapsPerSlot[_currentSlot]++;
        if (_hasSample && gap is > 0 and <= SequenceGapMax) _missedPerSlot[_currentSlot] += (int)gap - 1;
        else if (_hasSample && unchecked(_highestSequence - sequence) <= SequenceGapMax && _missedPerSlot[_currentSlot] > 0)
            _missedPerSlot[_currentSlot]--;
        if (!_hasSample || gap <= SequenceGapMax || unchecked(_highestSequence - sequence) > SequenceGapMax) _highestSequence = sequence;
        _receivedPerSlot[_currentSlot]++;
        _hasSample = true;
    }

    public void Reset()
    {
        Array.Clear(_receivedPerSlot);
        Array.Clear(_missedPerSlot);
        Array.Clear(_gapsPerSlot);
        _hasSample = false;
    }

    private void RotateSlots(Instant now)
    {
        if (now < _slotEndsAt) return;
        var idle = now - _slotEndsAt;
        var turns = _slotEndsAt.Nanoseconds == 0 || idle >= SlotDuration * SlotCount ? SlotCount : 1 + (int)(idle / SlotDuration);
        for (var i = 0; i < turns; i++)
        {
            _currentSlot = (_currentSlot + 1) % SlotCount;
            _receivedPerSlot[_currentSlot] = _missedPerSlot[_currentSlot] = _gapsPerSlot[_currentSlot] = 0;
        }
        _slotEndsAt = now + SlotDuration;
    }
}
