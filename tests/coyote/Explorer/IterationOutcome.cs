namespace Membership.Explorer;

/// <summary>The record of one iteration. Each thread reuses a single instance for all its iterations.</summary>
internal sealed class IterationOutcome
{
    private RecordedChoice[] _decisions = new RecordedChoice[256];

    /// <summary>The choices that were made, excluding those with only one option.</summary>
    public ReadOnlySpan<RecordedChoice> Decisions => _decisions.AsSpan(0, ChoiceCount);

    public int ChoiceCount { get; private set; }

    /// <summary>The number of schedule choices, including those with only one option.</summary>
    public int StepCount { get; set; }

    /// <summary>The first step that was scheduled fairly.</summary>
    public int FirstFairStep { get; set; }

    /// <summary>A hash of the sequence of choices, which identifies the schedule.</summary>
    public ulong ScheduleHash { get; private set; }

    /// <summary>A hash of the sequence of states that the test reported.</summary>
    public ulong StateSequenceHash { get; set; }

    /// <summary>The number of reported states that this thread had not seen before.</summary>
    public int NewStateCount { get; set; }

    /// <summary>The number of choices made up to the last new state. Later choices reached no new state.</summary>
    public int ChoicesToLastNewState { get; set; }

    /// <summary>Whether the step bound ended the iteration.</summary>
    public bool HitStepBound { get; set; }

    /// <summary>Whether the iteration ended early because it reached a state that was already explored.</summary>
    public bool IsPruned { get; set; }

    public bool HasFailed { get; private set; }

    public FailureKind Kind { get; private set; }

    public string FailureMessage { get; private set; } = "";

    public string FailureIdentity { get; private set; } = "";

    public string FailureDetails { get; set; } = "";

    public void Clear()
    {
        ChoiceCount = 0;
        StepCount = 0;
        FirstFairStep = int.MaxValue;
        ScheduleHash = 0;
        StateSequenceHash = 0;
        NewStateCount = 0;
        ChoicesToLastNewState = 0;
        HitStepBound = false;
        IsPruned = false;
        HasFailed = false;
        FailureDetails = "";
    }

    public void RecordChoice(ChoiceKind kind, int value, int optionCount, int actor, int location)
    {
        if (ChoiceCount == _decisions.Length) Array.Resize(ref _decisions, ChoiceCount * 2);
        _decisions[ChoiceCount++] = new RecordedChoice(kind, value, optionCount, actor, location);
        ScheduleHash = SplitMixRandom.Mix(ScheduleHash ^ ((ulong)kind << 60) ^ (uint)value);
    }

    /// <summary>Records a failure, unless the iteration has already failed.</summary>
    public void RecordFailure(FailureKind kind, string message, string identity)
    {
        if (HasFailed) return;
        HasFailed = true;
        (Kind, FailureMessage, FailureIdentity) = (kind, message, identity);
    }

    /// <summary>Returns the recorded failure, with the trace that leads to it.</summary>
    public IterationFailure ToFailure(bool endsFair = false) => new()
    {
        Kind = Kind,
        Message = FailureMessage,
        Identity = FailureIdentity,
        Details = FailureDetails,
        Step = StepCount,
        Trace = ToTrace(endsFair),
    };

    public ScheduleTrace ToTrace(bool endsFair = false) =>
        new(
            Decisions.ToArray(),
            Kind == FailureKind.Liveness && HasFailed && !endsFair && FirstFairStep != int.MaxValue ? FirstFairStep : null, endsFair);
}
