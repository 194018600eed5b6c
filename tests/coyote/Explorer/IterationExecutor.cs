using Membership.Explorer.Strategies;

namespace Membership.Explorer;

/// <summary>Unwinds the test's stack to end an iteration. The exception never escapes <see cref="IterationExecutor.Run"/>.</summary>
internal sealed class IterationEndedException : Exception
{
    public override string Message => "the explorer ended the iteration; the test must not catch this exception";
}

/// <summary>
/// Runs iterations on one thread. Gets each choice from the strategy, records it, and enforces the step bound and the liveness monitors.
/// </summary>
internal sealed class IterationExecutor : IExploration
{
    /// <summary>
    /// While a liveness monitor is hot, an iteration may exceed its step bound by at most this multiple of the liveness bound.
    /// </summary>
    private const int LivenessOverrunFactor = 4;

    private readonly IterationEndedException _endedException = new();
    private readonly LivenessMonitors _monitors = new();
    private readonly UInt64HashTable? _states;
    private readonly int _stepsMax;
    private readonly int _livenessSteps;
    private readonly long _hardStepLimit;
    private ExplorationStrategy _strategy = new RandomWalk();
    private int _fairStepCount;
    private bool _isOver;

    /// <param name="stepsMax">The step bound; see <see cref="ExploreOptions.StepsMax"/>.</param>
    /// <param name="livenessSteps">The liveness bound; see <see cref="ExploreOptions.LivenessStepsMax"/>.</param>
    /// <param name="states">Collects the state hashes that the test reports, or null to discard them.</param>
    public IterationExecutor(int stepsMax, int livenessSteps, UInt64HashTable? states)
    {
        _states = states;
        _stepsMax = stepsMax;
        _livenessSteps = livenessSteps;
        _hardStepLimit = stepsMax + (LivenessOverrunFactor * (long)livenessSteps);
    }

    public IterationOutcome Outcome { get; } = new();

    /// <summary>Receives each line that the test logs.</summary>
    public Action<string>? LogSink { get; set; }

    public bool IsLogging => LogSink is not null;

    /// <summary>Runs one iteration of the test. An exception from the test is recorded as the iteration's failure.</summary>
    public IterationOutcome Run(Action<IExploration> test, ExplorationStrategy strategy, ulong seed)
    {
        _strategy = strategy;
        _fairStepCount = 0;
        _isOver = false;
        _monitors.Clear();
        Outcome.Clear();
        strategy.BeginIteration(seed);
        try
        {
            test(this);
            if (_monitors.HotCount > 0 && !_isOver) FailWithHotMonitor();
        }
        catch (IterationEndedException ended)
        {
            if (Outcome.HasFailed) Outcome.FailureDetails = ended.StackTrace ?? "";
        }
        catch (Exception thrown)
        {
            Outcome.RecordFailure(
                FailureKind.Exception, $"{thrown.GetType().Name}: {thrown.Message}",
                $"{thrown.GetType().Name}: {IterationFailure.WithoutDigits(thrown.Message)}");
            Outcome.FailureDetails = thrown.ToString();
        }
        strategy.EndIteration(Outcome);
        if (strategy.NondeterminismEvidence is { } description)
            Outcome.RecordFailure(
                FailureKind.Nondeterminism, NondeterminismFailure.FormatMessage(description), NondeterminismFailure.Identity);
        return Outcome;
    }

    public int PickNext(ReadOnlySpan<int> enabledActors) => Pick(enabledActors, []);

    public int PickNext(ReadOnlySpan<int> enabledEvents, ReadOnlySpan<int> locations)
    {
        if (enabledEvents.Length != locations.Length)
            throw new ArgumentException(
                $"got {enabledEvents.Length} events and {locations.Length} locations; each event needs exactly one location",
                nameof(locations));
        return Pick(enabledEvents, locations);
    }

    public bool NextBoolean()
    {
        CheckBeforeDataChoice();
        var value = _strategy.ChooseBoolean();
        Outcome.RecordChoice(ChoiceKind.Boolean, value ? 1 : 0, 2, 0, 0);
        return value;
    }

    public int NextInteger(int exclusiveMax)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(exclusiveMax);
        CheckBeforeDataChoice();
        if (exclusiveMax == 1) return 0;
        var value = _strategy.ChooseInteger(exclusiveMax);
        Outcome.RecordChoice(ChoiceKind.Integer, value, exclusiveMax, 0, 0);
        return value;
    }

    public void Observe(ulong stateHash)
    {
        if (_isOver) throw _endedException;
        if (_states is not null && _states.Add(stateHash))
        {
            Outcome.NewStateCount++;
            Outcome.ChoicesToLastNewState = Outcome.ChoiceCount;
        }
        Outcome.StateSequenceHash = SplitMixRandom.Mix(Outcome.StateSequenceHash ^ stateHash);
        if (_strategy.ShouldContinueFrom(stateHash ^ _monitors.HotMonitorsHash, _stepsMax - Outcome.StepCount)) return;
        Outcome.IsPruned = true;
        throw MarkIterationEnded();
    }

    public void Assert(bool condition, string message)
    {
        if (condition) return;
        Outcome.RecordFailure(FailureKind.Assertion, message, IterationFailure.WithoutDigits(message));
        throw MarkIterationEnded();
    }

    public void Hot(string monitor) => _monitors.MarkHot(monitor, _fairStepCount);

    public void Cold(string monitor) => _monitors.MarkCold(monitor);

    public void Log(string line) => LogSink?.Invoke(line);

    /// <summary>
    /// Marks the iteration as ended and returns the exception to throw. If the test swallows the exception, every later choice throws it
    /// again.
    /// </summary>
    private IterationEndedException MarkIterationEnded()
    {
        _isOver = true;
        return _endedException;
    }

    private int Pick(ReadOnlySpan<int> ids, ReadOnlySpan<int> locations)
    {
        if (ids.IsEmpty)
            throw new ArgumentException(
                "no actor is enabled: the test must return or advance its virtual time instead of calling PickNext", nameof(ids));
        if (_isOver) throw _endedException;
        if (Outcome.StepCount >= _stepsMax) EndUnlessMonitorIsHot();
        var index = 0;
        if (ids.Length == 1)
        {
            _strategy.OnForcedStep(ids[0], locations.IsEmpty);
        }
        else
        {
            index = _strategy.PickNextToRun(ids, locations);
            Outcome.RecordChoice(ChoiceKind.Schedule, index, ids.Length, ids[index], locations.IsEmpty ? ids[index] : locations[index]);
            if (Outcome.ChoiceCount >= ScheduleTrace.DecisionsMax) FailWithTooManyChoices();
        }
        if (_strategy.IsFair) CountFairStep();
        Outcome.StepCount++;
        return index;
    }

    private void CountFairStep()
    {
        if (_fairStepCount == 0) Outcome.FirstFairStep = Outcome.StepCount;
        _fairStepCount++;
        if (_monitors.HotCount == 0 || _fairStepCount - _monitors.OldestHotSince < _livenessSteps) return;
        var monitor = _monitors.FindOldestHot();
        Outcome.RecordFailure(
            FailureKind.Liveness, $"liveness monitor \"{monitor}\" stayed hot for {_livenessSteps} fair steps", $"hot monitor: {monitor}");
        throw MarkIterationEnded();
    }

    private void FailWithHotMonitor()
    {
        var monitor = _monitors.FindOldestHot();
        Outcome.RecordFailure(
            FailureKind.Liveness, $"liveness monitor \"{monitor}\" is still hot at the end of the iteration", $"hot monitor: {monitor}");
    }

    private void EndUnlessMonitorIsHot()
    {
        if (_monitors.HotCount > 0 && Outcome.StepCount < _hardStepLimit && (_strategy.IsFair || _strategy.TrySwitchToFair())) return;
        Outcome.HitStepBound = true;
        throw MarkIterationEnded();
    }

    private void CheckBeforeDataChoice()
    {
        if (_isOver) throw _endedException;
        if (Outcome.ChoiceCount >= ScheduleTrace.DecisionsMax) FailWithTooManyChoices();
    }

    private void FailWithTooManyChoices()
    {
        Outcome.RecordFailure(
            FailureKind.Assertion, $"the iteration made more than {ScheduleTrace.DecisionsMax} choices and did not end",
            "the iteration did not end");
        throw MarkIterationEnded();
    }
}
