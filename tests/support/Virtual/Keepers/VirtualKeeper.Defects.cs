namespace Membership.Virtual;

/// <summary>A persistent defect of a resource's program on one host.</summary>
/// <param name="FailsAfter">The time from each start to the failure, in nanoseconds.</param>
/// <param name="RunsFirst">True if the resource is reported as running before it fails; false if the start itself fails.</param>
/// <param name="NeverStops">True if a process survives the failure and every stop command, until the host loses power.</param>
public sealed record ProgramDefect(long FailsAfter, bool RunsFirst, bool NeverStops);

/// <content>Simulates resources that fail every time they are started.</content>
internal sealed partial class VirtualKeeper
{
    private readonly Dictionary<string, ProgramDefect> _defects = [];

    /// <summary>Gives a resource's program a defect, which also affects the currently running instance.</summary>
    public void InjectDefect(string name, ProgramDefect defect)
    {
        _defects[name] = defect;
        foreach (var start in _resourceRuns.Values.Where(start => start.Spec.Name == name && !start.IsWaitingForEarlierRun))
            ScheduleFailure(start);
    }

    /// <summary>Removes all defects and ends the processes that could not be stopped.</summary>
    public void RepairPrograms()
    {
        _defects.Clear();
        EndHungProcesses();
    }

    private bool FailsToStart(ResourceRun start) => _defects.GetValueOrDefault(start.Spec.Name) is { RunsFirst: false };

    private void ScheduleFailure(ResourceRun start)
    {
        if (!_defects.TryGetValue(start.Spec.Name, out var defect)) return;
        RunWhenAwake(defect.FailsAfter, () =>
        {
            if (!IsRunTracked(start) || start.IsStopping || start.HasLeaseExpired) return;
            if (!_defects.ContainsKey(start.Spec.Name)) ScheduleStartCompletion(start);
            else if (defect.NeverStops) Stop(start);
            else FinishResourceRun(start, hasFailed: true, leaseEnded: false, "exit status 1");
        });
    }

    private bool TryHangOnDefect(ResourceRun start)
    {
        if (start.IsStopHung || _defects.GetValueOrDefault(start.Spec.Name) is not { NeverStops: true }) return false;
        MarkHung(start);
        return true;
    }
}
