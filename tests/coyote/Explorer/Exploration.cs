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
    private const int LivenessRounds = 4;

    private readonly IterationEndedException _ended = new();
    private readonly Monitors _monitors = new();
    private readonly HashTable? _states;
    private readonly int _stepsMax;
    private readonly int _livenessSteps;
    private readonly long _stepsLast;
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
        _stepsLast = stepsMax + (LivenessRounds * (long)livenessSteps);
    }

    public IterationOutcome Outcome { get; } = new();

    /// <summary>Receives each line that the test logs.</summary>
    public Action<string>? Listener { get; set; }

    public bool IsTold => Listener is not null;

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
            if (_monitors.Owed > 0 && !_isOver) FailAtEnd();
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
        if (strategy.Contradiction is { } words) Outcome.Fail(FailureKind.Nondeterminism, Nondeterminism.Say(words), Nondeterminism.Identity);
        return Outcome;
    }

    public int PickNext(ReadOnlySpan<int> enabledActors) => Pick(enabledActors, []);

    public int PickNext(ReadOnlySpan<int> enabledEvents, ReadOnlySpan<int> places)
    {
        if (enabledEvents.Length != places.Length) throw new ArgumentException($"got {enabledEvents.Length} events and {places.Length} locations; each event needs exactly one location", nameof(places));
        return Pick(enabledEvents, places);
    }

    public bool NextBoolean()
    {
        GoOnAfterData();
        var value = _strategy.Boolean();
        Outcome.Add(ChoiceKind.Boolean, value ? 1 : 0, 2, 0, 0);
        return value;
    }

    public int NextInteger(int exclusiveMax)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(exclusiveMax);
        GoOnAfterData();
        if (exclusiveMax == 1) return 0;
        var value = _strategy.Integer(exclusiveMax);
        Outcome.Add(ChoiceKind.Integer, value, exclusiveMax, 0, 0);
        return value;
    }

    public void Observe(ulong stateHash)
    {
        if (_isOver) throw _ended;
        if (_states is not null && _states.Add(stateHash))
        {
            Outcome.NewStates++;
            Outcome.ChoicesToNews = Outcome.Choices;
        }
        Outcome.StatesPath = SplitMix.Mix(Outcome.StatesPath ^ stateHash);
        if (_strategy.GoesOnFrom(stateHash ^ _monitors.Fingerprint, _stepsMax - Outcome.Steps)) return;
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

    public void Tell(string line) => Listener?.Invoke(line);

    /// <summary>Marks the iteration as ended and returns the exception to throw. If the test swallows the exception, every later choice throws it again.</summary>
    private IterationEndedException End()
    {
        _isOver = true;
        return _ended;
    }

    private int Pick(ReadOnlySpan<int> ids, ReadOnlySpan<int> places)
    {
        if (ids.IsEmpty) throw new ArgumentException("no actor is enabled: the test must return or advance its virtual time instead of calling PickNext", nameof(ids));
        if (_isOver) throw _ended;
        if (Outcome.Steps >= _stepsMax) GoOnOnlyForDebts();
        var index = 0;
        if (ids.Length == 1)
        {
            _strategy.Forced(ids[0], places.IsEmpty);
        }
        else
        {
            index = _strategy.Pick(ids, places);
            Outcome.Add(ChoiceKind.Schedule, index, ids.Length, ids[index], places.IsEmpty ? ids[index] : places[index]);
            if (Outcome.Choices >= Trace.DecisionsMax) TooMany();
        }
        if (_strategy.IsFair) CountFairStep();
        Outcome.Steps++;
        return index;
    }

    private void CountFairStep()
    {
        if (_fairSteps == 0) Outcome.FairFrom = Outcome.Steps;
        _fairSteps++;
        if (_monitors.Owed == 0 || _fairSteps - _monitors.OldestSince < _livenessSteps) return;
        var monitor = _monitors.Oldest();
        Outcome.Fail(FailureKind.Liveness, $"liveness monitor \"{monitor}\" stayed hot for {_livenessSteps} fair steps", $"hot monitor: {monitor}");
        throw End();
    }

    private void FailAtEnd()
    {
        var monitor = _monitors.Oldest();
        Outcome.Fail(FailureKind.Liveness, $"liveness monitor \"{monitor}\" is still hot at the end of the iteration", $"hot monitor: {monitor}");
    }

    private void GoOnOnlyForDebts()
    {
        if (_monitors.Owed > 0 && Outcome.Steps < _stepsLast && (_strategy.IsFair || _strategy.TurnFair())) return;
        Outcome.IsCutOff = true;
        throw End();
    }

    private void GoOnAfterData()
    {
        if (_isOver) throw _ended;
        if (Outcome.Choices >= Trace.DecisionsMax) TooMany();
    }

    private void TooMany()
    {
        Outcome.Fail(FailureKind.Assertion, $"the iteration made more than {Trace.DecisionsMax} choices and did not end", "the iteration did not end");
        throw End();
    }
}
