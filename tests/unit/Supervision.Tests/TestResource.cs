using Membership.KeeperContract;
using Membership.ResourceTypes;
using Xunit;

namespace Membership.Supervision.Tests;

/// <summary>The processes of one run, which outlast a keeper.</summary>
internal sealed class TestService(KeeperCommand.Start start)
{
    public KeeperCommand.Start Command { get; } = start;

    public string Name { get; set; } = start.Name;

    public ulong Number { get; set; } = start.StartNumber;

    /// <summary>The expiry count of the lease under which the daemon has started or resumed the run.</summary>
    public long GrantedUnder { get; set; } = start.Breaks ?? 0;

    public bool IsAlive { get; set; }

    public bool IsFrozen { get; set; }

    /// <summary>The cluster knows that the keeper no longer answers for the service.</summary>
    public bool IsAbandoned { get; set; }

    public bool IsManagedAndAlive => IsAlive && !IsAbandoned;
}

internal enum TestAction
{
    ResolveClaims,
    CheckDisk,
    Start,
    Adopt,
    Wait,
    Check,
    Stop,
    Release,
    Diagnose,
    VerifyFreeze,
}

/// <summary>Records the actions that the core begins, and checks their preconditions.</summary>
internal sealed class TestResource(TestHost host, Run run, TestService service) : IRunEffects
{
    public static readonly ResourceClaim Claim = ResourceClaim.Of(ClaimKind.Definition, "test", "disk");

    private bool _isKilled;
    private bool _wasDiskInUse;

    public Run Run => run;

    public TestService Service { get; } = service;

    public List<TestAction> Pending { get; } = [];

    public bool ResolvesClaims => Service.Command.Claims is not null;

    public TimeSpan StartTimeout { get; set; } = TimeSpan.FromSeconds(2);

    public bool IsStoppingGracefully { get; set; }

    public TimeSpan? StopTimeLeft { get; set; }

    public string? OverdueStopReason => null;

    public TimeSpan? ExternalStopLimit { get; set; }

    public bool IsSuperseded { get; private set; }

    public bool IsFrozen { get; private set; } = service.IsFrozen;

    public long FrozenAt { get; private set; }

    public bool WasThawed => IsFrozen && !Service.IsFrozen;

    /// <summary>Ends an action in progress, successfully unless another result is given.</summary>
    public void Complete(TestAction action, RunEvent? result = null)
    {
        Assert.True(Pending.Remove(action), $"{action} is not in progress");
        if (action is TestAction.Start) Service.IsAlive = !_isKilled;   // even a failed start may leave processes
        _wasDiskInUse |= result is RunEvent.DiskChecked { Obstacle: not null };
        if (action is TestAction.Stop && result is null) Service.IsAlive = false;
        var isOnlyObserved = action is TestAction.Check && run is { Record.IsOnHold: true, Phase: < RunPhase.Cancelling };
        host.Report(run, result ?? action switch
        {
            TestAction.ResolveClaims => new RunEvent.ClaimsResolved([Claim]),
            TestAction.CheckDisk => new RunEvent.DiskChecked(Obstacle: null),
            TestAction.Start or TestAction.Adopt => new RunEvent.Started(HasHealthCheck: true),
            TestAction.Wait => new RunEvent.CheckDue(),
            TestAction.Check => new RunEvent.Checked(HealthCheckResult.Healthy),
            TestAction.Stop => new RunEvent.Stopped(),
            TestAction.Release => new RunEvent.Released(),
            TestAction.Diagnose => new RunEvent.Diagnosed("", LacksPrerequisites: false),
            _ => new RunEvent.FreezeVerified(HasEscapedProcesses: false),
        });
        if (isOnlyObserved) Assert.True(run.IsStopRequested || run.Failure is null, "a check ends a run in maintenance");
    }

    public void BeginResolveClaims() => Begin(TestAction.ResolveClaims);

    public void BeginCheckDisk() => Begin(TestAction.CheckDisk);

    public void BeginStart()
    {
        Assert.True(host.Now.HasLeaseSince(Service.GrantedUnder), "a start begins without its lease");
        Assert.False(host.Services.Any(other => other.Name == Service.Name && other.IsManagedAndAlive), "a resource runs twice");
        Assert.True(host.StateFile.Exists(record => record.StartNumber == Service.Number), "the next keeper would not find a start");
        Touch(TestAction.Start);
    }

    public void BeginAdopt() => Touch(TestAction.Adopt);

    public void BeginWaitForCheck(TimeSpan? limit) => Begin(TestAction.Wait);

    public void BeginCheck()
    {
        Assert.False(IsFrozen, "a frozen service is checked");
        Begin(TestAction.Check);
    }

    public void BeginStop(StopCause cause, KeeperCommand.SetHold? release) => Touch(TestAction.Stop);

    public void BeginRelease() => host.Enqueue(() => Pending.Add(TestAction.Release));

    public void BeginDiagnose() => Pending.Add(TestAction.Diagnose);

    public void BeginVerifyFreeze() => Pending.Add(TestAction.VerifyFreeze);

    public void EndWait() => Assert.Contains(TestAction.Wait, Pending);

    public void Cancel() => Assert.DoesNotContain(TestAction.Stop, Pending);

    public void SetHold(bool isOnHold) => Assert.Equal(run.Record.IsOnHold, isOnHold);

    public void OnSuperseded() => IsSuperseded = true;

    public void Kill() => (_isKilled, Service.IsAlive) = (true, false);

    public bool TryFreeze()
    {
        FrozenAt = host.Now.Ns;
        return IsFrozen = Service.IsFrozen = true;
    }

    public void Thaw()
    {
        Assert.False(Service.IsAlive, "a frozen service continues without a resume");
        IsFrozen = Service.IsFrozen = false;
    }

    public void Resume(long expiryCount)
    {
        Assert.False(WasThawed, "a service is resumed although it has run without a lease");
        if (host.LastCommand is KeeperCommand.Stop stop)
            Assert.True(!stop.IsSuperseded && host.Now.HasLease && run.Record.ExpiryPolicy is { Guarded: true }, "thawed for its stop");
        else Service.GrantedUnder = Assert.IsType<KeeperCommand.Resume>(host.LastCommand).Breaks;
        IsFrozen = Service.IsFrozen = false;
    }

    public void OnRenamed() => host.OnRenamed(Service, run.Record);

    public void OnEnded() => Assert.DoesNotContain(TestAction.Start, Pending);

    private void Touch(TestAction action)
    {
        Assert.False(Service.Command.Claims is [], "a resource is touched although its claims were not accepted");
        Assert.False(_wasDiskInUse, "a resource is touched although its disk was in use");
        host.Enqueue(() => Begin(action));
    }

    private void Begin(TestAction action)
    {
        Assert.True(Pending.TrueForAll(static other => other is TestAction.VerifyFreeze), $"{action} overlaps another action");
        Pending.Add(action);
    }
}
