using Membership.Explorer.Strategies;

namespace Membership.Explorer;

/// <summary>Unwinds the test's stack to end an iteration. The exception never escapes <see cref="Exploration.Run"/>.</summary>
internal sealed class IterationEndedException : Exception
{
    public override string Message => "the explorer ended the iteration; the test must not catch this exception";
}

/// <summary>Runs iterations on one thread. Gets each choice from the strategy, records it, and enforces the step bound and the liveness monitors.</summary>
internal sealed class Exploration : IExploration
{
    /// <summary>While a liveness monitor is hot, an iteration may exceed its step bound by at most this multiple of the liveness bound.</summary>
    private const int LivenessOverrunFactor = 4;

    private readonly IterationEndedException _endedException = new();
    private readonly LivenessMonitors _monitors = new();
    private readonly HashTable? _states;
    private readonly int _stepsMax;
    private readonly int _livenessSteps;
    private readonly long _hardStepLimit;
    private Strategy _strategy = new RandomWalk();
    private int _fairSteps;
    private bool _isOver;

    /// <param name="stepsMax">The step bound; see <see cref="ExploreOptions.StepsMax"/>.</param>
    /// <param name="livenessSteps">The liveness bound; see <see cref="ExploreOptions.LivenessSteps"/>.</param>
    /// <param name="states">Collects the state hashes that the test reports, or null to discard them.</param>
    public Exploration(int stepsMax, int livenessSteps, HashTable? states)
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
    public IterationOutcome Run(Action<IExploration> test, Strategy strategy, ulong seed)
    {
        _strategy = strategy;
        _fairSteps = 0;
        _isOver = false;
        _monitors.Clear();
        Outcome.Clear();
        strategy.Begin(seed);
        try
        {
            test(this);
            if (_monitors.HotCount > 0 && !_isOver) FailWithHotMonitor();
        }
        catch (IterationEndedException ended)
        {
            if (Outcome.HasFailed) Outcome.Details = ended.StackTrace ?? "";
        }
        catch (Exception thrown) when (strategy.IsFailure(thrown))
        {
            Outcome.Fail(FailureKind.Exception, $"{thrown.GetType().Name}: {thrown.Message}", $"{thrown.GetType().Name}: {Failure.WithoutDigits(thrown.Message)}");
            Outcome.Details = thrown.ToString();
        }
        strategy.End(Outcome);
        if (strategy.NondeterminismEvidence is { } description) Outcome.Fail(FailureKind.Nondeterminism, Nondeterminism.FormatMessage(description), Nondeterminism.Identity);
        return Outcome;
    }

    public int PickNext(ReadOnlySpan<int> enabledActors) => Pick(enabledActors, []);

    public int PickNext(ReadOnlySpan<int> enabledEvents, ReadOnlySpan<int> locations)
    {
        if (enabledEvents.Length != locations.Length) throw new ArgumentException($"got {enabledEvents.Length} events and {locations.Length} locations; each event needs exactly one location", nameof(locations));
        return Pick(enabledEvents, locations);
    }

    public bool NextBoolean()
    {
        CheckBeforeDataChoice();
        var value = _strategy.ChooseBoolean();
        Outcome.Add(ChoiceKind.Boolean, value ? 1 : 0, 2, 0, 0);
        return value;
    }

    public int NextInteger(int exclusiveMax)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(exclusiveMax);
        CheckBeforeDataChoice();
        if (exclusiveMax == 1) return 0;
        var value = _strategy.ChooseInteger(exclusiveMax);
        Outcome.Add(ChoiceKind.Integer, value, exclusiveMax, 0, 0);
        return value;
    }

    public void Observe(ulong stateHash)
    {
        if (_isOver) throw _endedException;
        if (_states is not null && _states.Add(stateHash))
        {
            Outcome.NewStates++;
            Outcome.ChoicesToLastNewState = Outcome.Choices;
        }
        Outcome.StateSequenceHash = SplitMix.Mix(Outcome.StateSequenceHash ^ stateHash);
        if (_strategy.ShouldContinueFrom(stateHash ^ _monitors.Fingerprint, _stepsMax - Outcome.Steps)) return;
        Outcome.IsPruned = true;
        throw End();
    }

    public void Assert(bool condition, string message)
    {
        if (condition) return;
        Outcome.Fail(FailureKind.Assertion, message, Failure.WithoutDigits(message));
        throw End();
    }

    public void Hot(string monitor) => _monitors.Hot(monitor, _fairSteps);

    public void Cold(string monitor) => _monitors.Cold(monitor);

    public void Log(string line) => LogSink?.Invoke(line);

    /// <summary>Marks the iteration as ended and returns the exception to throw. If the test swallows the exception, every later choice throws it again.</summary>
    private IterationEndedException End()
    {
        _isOver = true;
        return _endedException;
    }

    private int Pick(ReadOnlySpan<int> ids, ReadOnlySpan<int> locations)
    {
        if (ids.IsEmpty) throw new ArgumentException("no actor is enabled: the test must return or advance its virtual time instead of calling PickNext", nameof(ids));
        if (_isOver) throw _endedException;
        if (Outcome.Steps >= _stepsMax) EndUnlessMonitorIsHot();
        var index = 0;
        if (ids.Length == 1)
        {
            _strategy.OnForcedStep(ids[0], locations.IsEmpty);
        }
        else
        {
            index = _strategy.Pick(ids, locations);
            Outcome.Add(ChoiceKind.Schedule, index, ids.Length, ids[index], locations.IsEmpty ? ids[index] : locations[index]);
            if (Outcome.Choices >= Trace.DecisionsMax) FailWithTooManyChoices();
        }
        if (_strategy.IsFair) CountFairStep();
        Outcome.Steps++;
        return index;
    }

    private void CountFairStep()
    {
        if (_fairSteps == 0) Outcome.FairFrom = Outcome.Steps;
        _fairSteps++;
        if (_monitors.HotCount == 0 || _fairSteps - _monitors.OldestHotSince < _livenessSteps) return;
        var monitor = _monitors.FindOldestHot();
        Outcome.Fail(FailureKind.Liveness, $"liveness monitor \"{monitor}\" stayed hot for {_livenessSteps} fair steps", $"hot monitor: {monitor}");
        throw End();
    }

    private void FailWithHotMonitor()
    {
        var monitor = _monitors.FindOldestHot();
        Outcome.Fail(FailureKind.Liveness, $"liveness monitor \"{monitor}\" is still hot at the end of the iteration", $"hot monitor: {monitor}");
    }

    private void EndUnlessMonitorIsHot()
    {
        if (_monitors.HotCount > 0 && Outcome.Steps < _hardStepLimit && (_strategy.IsFair || _strategy.TrySwitchToFair())) return;
        Outcome.IsCutOff = true;
        throw End();
    }

    private void CheckBeforeDataChoice()
    {
        if (_isOver) throw _endedException;
        if (Outcome.Choices >= Trace.DecisionsMax) FailWithTooManyChoices();
    }

    private void FailWithTooManyChoices()
    {
        Outcome.Fail(FailureKind.Assertion, $"the iteration made more than {Trace.DecisionsMax} choices and did not end", "the iteration did not end");
        throw End();
    }
}
