using Membership.KeeperContract;

namespace Membership.Supervision;

/// <content>Keeps a retry from starting while a process that the cluster did not start uses the resource's disk (I131).</content>
public sealed partial class Run
{
    private static readonly TimeSpan DiskCheckInterval = TimeSpan.FromSeconds(1);

    /// <summary>Until a process has been seen, the checks are frequent, because a restore may open each file only for a moment.</summary>
    private static readonly TimeSpan FirstDiskChecksInterval = TimeSpan.FromMilliseconds(170);

    /// <summary>A repair is often a series of commands, so the disk must be unused for longer than a gap between two of them.</summary>
    private static readonly TimeSpan DiskIdleTimeMin = TimeSpan.FromSeconds(5);

    private static readonly StopCause DiskWaitEnded =
        new(Failure: null, "was not started, because the cluster first decides again after the wait for its disk", TimeSpan.Zero);

    private long _diskUsedAt;

    private void AwaitIdleDisk()
    {
        if (_stopRequest is { } request) EndUntouched(request);
        else
        {
            _diskUsedAt = Now.Ns;
            Enter(RunPhase.AwaitingIdleDisk);
            Resource.BeginCheckDisk();
        }
    }

    /// <summary>A run that has reported its wait never starts. It ends, which withdraws the report, and the next run starts.</summary>
    private void OnDiskChecked(string? obstacle)
    {
        if (obstacle is not null)
        {
            _diskUsedAt = Now.Ns;
            ReportProblem(Trouble.DiskInUse, obstacle);
        }

        if (Now.Since(_diskUsedAt) < DiskIdleTimeMin)
            Arm(RunTimer.DiskCheck, _problem is null ? FirstDiskChecksInterval : DiskCheckInterval);
        else if (_problem is not null) EndUntouched(DiskWaitEnded);
        else
        {
            Record = Record with { AwaitsIdleDisk = false };
            Effects.Save();
            Enter(RunPhase.Saving);
        }
    }
}
