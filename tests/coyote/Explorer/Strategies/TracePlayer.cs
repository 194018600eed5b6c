namespace Membership.Explorer.Strategies;

/// <summary>
/// Replays a list of recorded choices. After the list ends, the player always takes the first option or continues as a fair random walk.
/// </summary>
/// <remarks>
/// Exact replay matches choices by index, and abandons the list at the first choice that does not match the test. Loose replay is for
/// mutated lists: it matches by actor id and skips choices that do not apply.
/// </remarks>
internal sealed class TracePlayer : ExplorationStrategy
{
    /// <summary>The seed of the random walk after the end of a trace. It is fixed, so that the trace alone determines the run.</summary>
    public const ulong SeedAfterEnd = 20100313;

    /// <summary>
    /// In loose replay, the maximum number of recorded choices with disabled ids that are skipped for one schedule choice.
    /// </summary>
    private const int SkippedChoicesMax = 8;

    private RecordedChoice[] _decisions = new RecordedChoice[256];
    private int _length;
    private int _position;
    private int _steps;
    private int _choicesMade;
    private int _firstFairStep;
    private bool _endsFair;
    private bool _turnedFair;
    private bool _isLoose;
    private bool _hasDiverged;
    private SplitMixRandom _random;

    /// <summary>Describes where the test diverged from the recorded choices, or null if it did not. Set only in exact replay.</summary>
    public string? Divergence { get; private set; }

    /// <summary>The number of choices that were made before the recorded list ran out.</summary>
    public int ReplayedChoiceCount { get; private set; }

    public void Load(ReadOnlySpan<RecordedChoice> decisions, bool isLoose, int? fairFrom = null, bool endsFair = false)
    {
        if (_decisions.Length < decisions.Length) _decisions = new RecordedChoice[decisions.Length * 2];
        decisions.CopyTo(_decisions);
        _length = decisions.Length;
        _isLoose = isLoose;
        _firstFairStep = fairFrom ?? int.MaxValue;
        _endsFair = endsFair;
    }

    public override void BeginIteration(ulong seed)
    {
        _random = new SplitMixRandom(seed);
        _position = 0;
        _steps = 0;
        _choicesMade = 0;
        _turnedFair = false;
        _hasDiverged = false;
        Divergence = null;
        ReplayedChoiceCount = 0;
        IsFair = false;
    }

    public override int PickNextToRun(ReadOnlySpan<int> ids, ReadOnlySpan<int> locations)
    {
        CountStep();
        var index = _isLoose ? PickLoosely(ids) : PickExactly(ids);
        if (index < 0) index = TryUseRandomWalk() ? _random.NextBelow(ids.Length) : 0;
        _choicesMade++;
        return index;
    }

    public override void OnForcedStep(int id, bool isActor) => CountStep();

    public override int ChooseInteger(int exclusiveMax) => ChooseData(ChoiceKind.Integer, exclusiveMax);

    public override bool ChooseBoolean() => ChooseData(ChoiceKind.Boolean, 2) == 1;

    public override bool TrySwitchToFair()
    {
        _turnedFair = true;
        return base.TrySwitchToFair();
    }

    public override void EndIteration(IterationOutcome outcome)
    {
        if (_position >= _length) return;
        ReplayedChoiceCount = _choicesMade;
        if (!_isLoose && !_hasDiverged) Divergence = $"the test ended after {_position} of {_length} choices";
    }

    private void CountStep()
    {
        if (_steps++ >= _firstFairStep || (_endsFair && _position >= _length)) IsFair = true;
    }

    private bool TryUseRandomWalk()
    {
        if (!_endsFair && !_turnedFair) return false;
        IsFair = true;
        return true;
    }

    private int PickExactly(ReadOnlySpan<int> ids)
    {
        if (IsTraceExhausted()) return -1;
        var next = _decisions[_position];
        if (next.Kind != ChoiceKind.Schedule)
            return RecordDivergence($"the test requested a schedule choice, but the trace has a choice of kind {next.Kind}");
        if (next.Value >= ids.Length || (next.OptionCount != 0 && next.OptionCount != ids.Length))
            return RecordDivergence(DescribeOptionMismatch(ids.Length, next));
        if (next.OptionCount != 0 && next.Actor != ids[next.Value])
            return RecordDivergence(
                $"option {next.Value} was actor or event {next.Actor} in the recorded run, but is {ids[next.Value]} now");
        _position++;
        return next.Value;
    }

    private int PickLoosely(ReadOnlySpan<int> ids)
    {
        for (var skipped = 0; skipped < SkippedChoicesMax && !IsTraceExhausted();)
        {
            var next = _decisions[_position++];
            if (next.Kind != ChoiceKind.Schedule) continue;
            var index = next.OptionCount == 0 ? next.Value : ids.IndexOf(next.Actor);
            if (index >= 0 && index < ids.Length) return index;
            skipped++;
        }
        return -1;
    }

    private int ChooseData(ChoiceKind kind, int exclusiveMax)
    {
        var value = _isLoose ? ChooseDataLoosely(kind, exclusiveMax) : ChooseDataExactly(kind, exclusiveMax);
        if (value < 0) value = IsTraceExhausted() && TryUseRandomWalk() ? _random.NextBelow(exclusiveMax) : 0;
        _choicesMade++;
        return value;
    }

    private int ChooseDataExactly(ChoiceKind kind, int exclusiveMax)
    {
        if (IsTraceExhausted()) return -1;
        var next = _decisions[_position];
        if (next.Kind != kind)
            return RecordDivergence($"the test requested a choice of kind {kind}, but the trace has one of kind {next.Kind}");
        if (next.Value >= exclusiveMax || (next.OptionCount != 0 && next.OptionCount != exclusiveMax))
            return RecordDivergence(DescribeOptionMismatch(exclusiveMax, next));
        _position++;
        return next.Value;
    }

    private int ChooseDataLoosely(ChoiceKind kind, int exclusiveMax)
    {
        if (IsTraceExhausted() || _decisions[_position].Kind == ChoiceKind.Schedule) return -1;
        var next = _decisions[_position++];
        return next.Kind == kind && next.Value < exclusiveMax ? next.Value : 0;
    }

    private bool IsTraceExhausted()
    {
        if (_position < _length) return false;
        if (ReplayedChoiceCount == 0) ReplayedChoiceCount = _choicesMade;
        return true;
    }

    private int RecordDivergence(string reason)
    {
        Divergence = $"at choice {_position + 1} of {_length} {reason}";
        _hasDiverged = true;
        _position = _length;
        return -1;
    }

    private static string DescribeOptionMismatch(int optionCount, RecordedChoice recorded) =>
        recorded.OptionCount == 0
            ? $"there are only {optionCount} options, but the trace selects option {recorded.Value}"
            : $"there were {recorded.OptionCount} options in the recorded run, but there are {optionCount} now";
}
