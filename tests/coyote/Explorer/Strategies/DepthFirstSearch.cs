namespace Membership.Explorer.Strategies;

/// <summary>
/// Enumerates all schedule choices and data choices depth-first. Each iteration advances the last choice that still has an untried option.
/// </summary>
/// <remarks>
/// Actors are tried starting with the one that ran last, followed by those after it. Events are tried in the order in which the test lists
/// them. Option n in that order costs n delays. Each reported state is explored once. At first a state is identified by its hash alone,
/// which is sound as long as the step bound cuts off no iteration. After the first cut-off, the search restarts, and it explores a state
/// again if it reaches that state with more steps or delays left than before.
/// </remarks>
internal sealed class DepthFirstSearch : ExplorationStrategy
{
    private const int Unbounded = int.MaxValue;

    private readonly int _delaysMax;
    private readonly UInt64HashTable _exploredStates = new(hasValues: true);
    private Frame[] _stack = new Frame[256];
    private int _length;
    private int _depth;
    private int _delays;
    private int _lastId;
    private bool _lastWasActor;
    private (int At, int StepsLeft, ulong State) _lastObservation;
    private bool _tracksStepsLeft;
    private string? _nondeterminismEvidence;

    /// <param name="delaysMax">The number of allowed delays, or 0 for no limit.</param>
    public DepthFirstSearch(int delaysMax) => _delaysMax = delaysMax == 0 ? Unbounded : delaysMax;

    /// <summary>Whether every schedule within the step and delay bounds has been explored.</summary>
    public bool IsExhausted { get; private set; }

    /// <summary>The number of alternatives that were skipped because they exceed the delay bound.</summary>
    public long SkippedAlternativeCount { get; private set; }

    /// <summary>The number of iterations that the step bound cut off since the search started or restarted.</summary>
    public long TruncatedIterationCount { get; private set; }

    /// <summary>The number of iterations that ended early because they reached an explored state.</summary>
    public long PrunedIterationCount { get; private set; }

    public override string? NondeterminismEvidence => _nondeterminismEvidence;

    public override void BeginIteration(ulong seed)
    {
        _depth = 0;
        _delays = 0;
        _lastWasActor = false;
        _lastObservation = (-1, 0, 0);
        _nondeterminismEvidence = null;
    }

    public override int PickNextToRun(ReadOnlySpan<int> ids, ReadOnlySpan<int> locations)
    {
        var first = 0;
        if (_lastWasActor && locations.IsEmpty) first = Math.Max(0, ids.IndexOf(_lastId));
        var turn = Choose(ids.Length, isSchedule: true);
        _delays += turn;
        var index = (first + turn) % ids.Length;
        RememberLastChosen(ids[index], locations.IsEmpty);
        return index;
    }

    public override void OnForcedStep(int id, bool isActor) => RememberLastChosen(id, isActor);

    public override int ChooseInteger(int exclusiveMax) => Choose(exclusiveMax, isSchedule: false);

    public override bool TrySwitchToFair() => false;

    public override bool ShouldContinueFrom(ulong state, int stepsLeft)
    {
        if (_depth < _length) return true;
        if (_delaysMax != Unbounded && _lastWasActor) state = SplitMixRandom.Mix(state) ^ SplitMixRandom.Mix((uint)_lastId);
        if (_lastObservation == (_depth, stepsLeft, state)) return true;
        _lastObservation = (_depth, stepsLeft, state);
        var (steps, delays) = (_tracksStepsLeft ? (uint)stepsLeft : 0, _delaysMax == Unbounded ? 0 : (uint)(_delaysMax - _delays));
        ref var best = ref _exploredStates.GetOrAddValue(state, out var isNew);
        var (bestSteps, bestDelays) = ((uint)(best >> 32), (uint)best);
        if (!isNew && bestSteps >= steps && bestDelays >= delays)
        {
            PrunedIterationCount++;
            return false;
        }
        if (isNew || (steps >= bestSteps && delays >= bestDelays)) best = ((ulong)steps << 32) | delays;
        return true;
    }

    public override void EndIteration(IterationOutcome outcome)
    {
        if (_depth < _length)
        {
            _nondeterminismEvidence ??=
                $"after the same {_depth} choices, the test requested another choice in an earlier run but ended in this run";
            IsExhausted = true;
            return;
        }
        if (outcome.HitStepBound)
        {
            TruncatedIterationCount++;
            if (!_tracksStepsLeft && _exploredStates.Count > 0)
            {
                RestartWithStepTracking();
                return;
            }
        }
        Backtrack();
    }

    private void RestartWithStepTracking()
    {
        _tracksStepsLeft = true;
        _exploredStates.Clear();
        _length = 0;
        TruncatedIterationCount = 0;
        SkippedAlternativeCount = 0;
    }

    private void Backtrack()
    {
        for (_length = _depth; _length > 0; _length--)
        {
            ref var frame = ref _stack[_length - 1];
            if (frame.Chosen + 1 >= frame.OptionCount) continue;
            if (frame.IsSchedule && frame.DelaysBefore + frame.Chosen + 1 > _delaysMax)
            {
                SkippedAlternativeCount += frame.OptionCount - frame.Chosen - 1;
                continue;
            }
            frame.Chosen++;
            return;
        }
        IsExhausted = true;
    }

    private int Choose(int optionCount, bool isSchedule)
    {
        if (_depth == _stack.Length) Array.Resize(ref _stack, _depth * 2);
        ref var frame = ref _stack[_depth++];
        if (_depth > _length)
        {
            frame = new Frame(0, optionCount, _delays, isSchedule);
            _length = _depth;
        }
        else if (frame.OptionCount != optionCount || frame.IsSchedule != isSchedule)
        {
            _nondeterminismEvidence ??= $"after the same {_depth - 1} choices, the test offered {frame.OptionCount} options in an earlier "
                + $"run and {optionCount} in this run";
            return 0;
        }
        return frame.Chosen;
    }

    private void RememberLastChosen(int id, bool isActor)
    {
        _lastId = id;
        _lastWasActor = isActor;
    }

    private record struct Frame(int Chosen, int OptionCount, int DelaysBefore, bool IsSchedule);
}
