namespace Membership.Explorer;

/// <summary>The record of one iteration. Each thread reuses a single instance for all its iterations.</summary>
internal sealed class IterationOutcome
{
    private Decision[] _decisions = new Decision[256];

    /// <summary>The choices that were made, excluding those with only one option.</summary>
    public ReadOnlySpan<Decision> Decisions => _decisions.AsSpan(0, Choices);

    public int Choices { get; private set; }

    /// <summary>The number of schedule choices, including those with only one option.</summary>
    public int Steps { get; set; }

    /// <summary>The first step that was scheduled fairly.</summary>
    public int FairFrom { get; set; }

    /// <summary>A hash of the sequence of choices, which identifies the schedule.</summary>
    public ulong ScheduleHash { get; private set; }

    /// <summary>A hash of the sequence of states that the test reported.</summary>
    public ulong StateSequenceHash { get; set; }

    /// <summary>The number of reported states that this thread had not seen before.</summary>
    public int NewStates { get; set; }

    /// <summary>The number of choices made up to the last new state. Later choices reached no new state.</summary>
    public int ChoicesToLastNewState { get; set; }

    /// <summary>Whether the step bound ended the iteration.</summary>
    public bool IsCutOff { get; set; }

    /// <summary>Whether the iteration ended early because it reached a state that was already explored.</summary>
    public bool IsPruned { get; set; }

    public bool HasFailed { get; private set; }

    public FailureKind Kind { get; private set; }

    public string Message { get; private set; } = "";

    public string Identity { get; private set; } = "";

    public string Details { get; set; } = "";

    public void Clear()
    {
        Choices = 0;
        Steps = 0;
        FairFrom = int.MaxValue;
        ScheduleHash = 0;
        StateSequenceHash = 0;
        NewStates = 0;
        ChoicesToLastNewState = 0;
        IsCutOff = false;
        IsPruned = false;
        HasFailed = false;
        Details = "";
    }

    public void Add(ChoiceKind kind, int value, int optionCount, int actor, int location)
    {
        if (Choices == _decisions.Length) Array.Resize(ref _decisions, Choices * 2);
        _decisions[Choices++] = new Decision(kind, value, optionCount, actor, location);
        ScheduleHash = SplitMix.Mix(ScheduleHash ^ ((ulong)kind << 60) ^ (uint)value);
    }

    /// <summary>Records a failure, unless the iteration has already failed.</summary>
    public void Fail(FailureKind kind, string message, string identity)
    {
        if (HasFailed) return;
        HasFailed = true;
        (Kind, Message, Identity) = (kind, message, identity);
    }

    /// <summary>Returns the recorded failure, with the trace that leads to it.</summary>
    public Failure ToFailure(bool endsFair = false) => new()
    {
        Kind = Kind,
        Message = Message,
        Identity = Identity,
        Details = Details,
        Step = Steps,
        Trace = ToTrace(endsFair),
    };

    public Trace ToTrace(bool endsFair = false) =>
        new(Decisions.ToArray(), Kind == FailureKind.Liveness && HasFailed && !endsFair && FairFrom != int.MaxValue ? FairFrom : null, endsFair);
}
