using Membership.KeeperContract;
using Membership.Partitions.Actors;
using Membership.Partitions.Monitors;
using Membership.Supervision;

namespace Membership.Partitions.Hosting;

/// <summary>
/// A resource that never fails and has no grace. The kernel silences the address when the lease ends, but the database runs until its stop
/// is complete, which can take much longer than a lease.
/// </summary>
internal sealed class ModelResource(NodeActor host, Run run) : IRunEffects
{
    private bool _followsLease;

    public Instant StopsAt { get; private set; } = Instant.Never;

    public bool ResolvesClaims => false;

    public TimeSpan StartTimeout => TimeSpan.Zero;

    public bool IsStoppingGracefully => true;

    public TimeSpan? StopTimeLeft => null;

    public string? OverdueStopReason => null;

    public TimeSpan? ExternalStopLimit => null;

    public bool IsFrozen => false;

    public bool WasThawed => false;

    private bool IsAddress => run.Descriptor.IsAddress;

    public void Step()
    {
        if (host.Now < StopsAt) return;
        NotifyUse(host.Now);
        host.Keeper.Report(run, new RunEvent.Stopped());
    }

    public void OnLeaseRenewed()
    {
        if (_followsLease) NotifyUse(host.Keeper.LeaseEnd);
    }

    public void BeginStart()
    {
        _followsLease = IsAddress;
        NotifyUse(IsAddress ? host.Keeper.LeaseEnd : Instant.Never);
        host.Keeper.Report(run, new RunEvent.Started(HasHealthCheck: false));
    }

    public void BeginWaitForCheck(TimeSpan? limit) { }   // lasts until it is cancelled

    public void Cancel() => host.Keeper.Report(run, new RunEvent.CheckDue());

    public void BeginStop(StopCause cause, KeeperCommand.SetHold? release) =>
        StopsAt = host.Now + TimeSpan.FromSeconds(host.Choose(0, IsAddress ? 0.1 : 4));

    public void Kill() => _followsLease = false;

    public void OnEnded() => host.Keeper.Forget(this);

    public void BeginResolveClaims() => throw Unexpected();

    public void BeginCheckDisk() => throw Unexpected();

    public void BeginAdopt() => throw Unexpected();

    public void BeginCheck() => throw Unexpected();

    public void BeginRelease() => throw Unexpected();

    public void BeginDiagnose() => throw Unexpected();

    public void BeginVerifyFreeze() => throw Unexpected();

    public void EndWait() => throw Unexpected();

    public void SetHold(bool isOnHold) => throw Unexpected();

    public void OnSuperseded() => throw Unexpected();

    public bool TryFreeze() => throw Unexpected();

    public void Thaw() => throw Unexpected();

    public void Resume(long expiryCount) => throw Unexpected();

    public void OnRenamed() => throw Unexpected();

    private InvalidOperationException Unexpected() => new($"no command or fault calls for this effect on the {run.Record.Name}");

    private void NotifyUse(Instant until) => host.Notify<ResourceOwnerMonitor>(
        new ExclusionMonitor.Used(new(run.Record.Name, host.Name, run.Record.StartNumber, false, until), host.Now));
}
