namespace Membership.ActivitySearch;

/// <summary>What can happen in the model. A step of a whole view names the view's lowest member.</summary>
public enum StepKind
{
    // The argument is the set of members, as a bit mask. The node's table is adopted if the tables have diverged in two-node mode.
    FormView,
    Cut,
    Clear,
    Part,

    // The argument is the index of the instance.
    Grant,
    Reserve,
    Revoke,
    Prevail,
    Start,
    Decline,
    Stop,
    ConfirmExclusivity,

    // The argument is the index of the service.
    StartByHand,
    StopByHand,

    // The argument is the index of the other node.
    ConfirmDown,
    SkipProbe,
    ExpireWatchdog,
    EndRestartLease,

    // The argument is 1 if the final probe succeeds.
    Depart,

    // The argument is 1 if the restart lease lasts until a daemon returns.
    AnnounceRestart,

    Exit,
    Crash,
    PowerOff,
    StallDisk,
    Lag,
    Deliver,
    BeginProbe,
    AnswerProbe,
    ExpireLease,
    Freeze,
    Thaw,
    LoseRecords,
    Hold,
    Release,
    Reload,
    RepeatEvidence,
}

/// <summary>One transition of the model. Nodes are numbered from 0, and printed from n1.</summary>
public readonly record struct Step(StepKind Kind, int Node, int Argument = 0)
{
    /// <summary>The budget that the step draws on; null if it is free.</summary>
    internal Cost? Cost => Kind switch
    {
        StepKind.FormView => ActivitySearch.Cost.View,
        StepKind.Crash or StepKind.PowerOff => ActivitySearch.Cost.Crash,
        StepKind.StallDisk => ActivitySearch.Cost.DiskStall,
        StepKind.Freeze or StepKind.LoseRecords => ActivitySearch.Cost.KeeperFault,
        StepKind.Lag => ActivitySearch.Cost.Lag,
        StepKind.Cut => ActivitySearch.Cost.Cut,
        StepKind.ConfirmDown or StepKind.SkipProbe => ActivitySearch.Cost.Confirmation,
        StepKind.Hold => ActivitySearch.Cost.Hold,
        StepKind.StartByHand => ActivitySearch.Cost.HandStart,
        StepKind.Depart => ActivitySearch.Cost.Departure,
        StepKind.AnnounceRestart => ActivitySearch.Cost.Restart,
        _ => null,
    };

    public override string ToString() => $"n{Node + 1} {Kind}" + Kind switch
    {
        StepKind.FormView => " " + string.Join('+', NodeSets.Enumerate(Argument).Select(static node => $"n{node + 1}")),
        >= StepKind.Grant and <= StepKind.ConfirmExclusivity => " " + Definition.Names[Argument],
        StepKind.StartByHand or StepKind.StopByHand => $" service{Argument + 1}",
        >= StepKind.ConfirmDown and <= StepKind.EndRestartLease => $" n{Argument + 1}",
        StepKind.Depart => Argument == 1 ? " probed" : " unprobed",
        StepKind.AnnounceRestart when Argument == 1 => " indefinitely",
        _ => "",
    };
}
