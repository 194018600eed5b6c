using Membership.KeeperContract;
using Xunit;

namespace Membership.Supervision.Tests;

/// <summary>A host whose clock, disk and actions advance only when a test says so. Checks the invariants after each input.</summary>
internal sealed class TestHost : ISupervisorEffects
{
    public const long Millisecond = 1_000_000;

    private readonly Queue<Action> _slowEffects = [];
    private readonly Dictionary<ulong, TestService> _services = [];
    private long _savedExpiryCount;

    public TestHost()
    {
        Core = new Supervisor(0, this);
        Core.Adopt(Now, []);
    }

    public Supervisor Core { get; private set; }

    public Moment Now { get; private set; } = new(0, Moment.Never, 0);

    public bool IsDiskFull { get; set; }

    public List<RunRecord> StateFile { get; private set; } = [];

    public List<KeeperEvent> Events { get; } = [];

    /// <summary>The resource objects of the present keeper.</summary>
    public List<TestResource> Resources { get; } = [];

    public IEnumerable<TestService> Services => _services.Values;

    public KeeperCommand? LastCommand { get; private set; }

    /// <summary>Lets time pass without an input, as for a keeper that is stalled.</summary>
    public void Pass(long milliseconds) => Now = Now with { Ns = Now.Ns + (milliseconds * Millisecond) };

    public void SetLease(long milliseconds) =>
        Now = new Moment(Now.Ns, Now.Ns + (milliseconds * Millisecond), Now.ExpiryCount + (Now.HasLease ? 0 : 1));

    public void Tick(long afterMilliseconds = 0)
    {
        Pass(afterMilliseconds);
        Core.OnTick(Now);
        CheckLease();
        Assert.False(Resources.Exists(static each => each.WasThawed && each.Service.IsAlive), "a thawed service survives a tick");
    }

    public void Command(KeeperCommand command)
    {
        var sharesWrite = Core.CanShareWrite(command);
        if (!sharesWrite) Flush();
        LastCommand = command;
        if (command is KeeperCommand.Abandon abandon) _services.GetValueOrDefault(abandon.StartNumber)?.IsAbandoned = true;
        if (command is not KeeperCommand.Start start) Core.OnCommand(Now, command);
        else if (Core.Admit(Now, start) is { } run)
            Core.Begin(Now, run, Attach(run, _services[start.StartNumber] = new TestService(start)));
        if (command is KeeperCommand.Stop { IsSuperseded: true } stop)
            Assert.False(_services.GetValueOrDefault(stop.StartNumber)?.IsManagedAndAlive == true, "a superseded service survives");
        CheckLease();
        if (!sharesWrite) Flush();
    }

    public void Report(Run run, RunEvent runEvent)
    {
        Core.OnRunEvent(Now, run, runEvent);
        CheckLease();
    }

    public void RestartKeeper()
    {
        _slowEffects.Clear();
        Resources.Clear();
        Core = new Supervisor(_savedExpiryCount, this);
        Core.Adopt(Now, StateFile.Select(Core.Restore).Select(run => (run, (IRunEffects)Attach(run, _services[run.Record.StartNumber]))));
        CheckLease();
    }

    public void Enqueue(Action effect) => _slowEffects.Enqueue(effect);

    public void Flush(int limit = int.MaxValue)
    {
        while (limit-- > 0 && _slowEffects.TryDequeue(out var effect)) effect();
    }

    /// <summary>Moves a service to the number under which its run continues.</summary>
    public void OnRenamed(TestService service, RunRecord record)
    {
        Assert.True(StateFile.Exists(saved => saved.StartNumber == record.StartNumber), "a rename takes effect before it is saved");
        (service.Name, service.Number, _services[record.StartNumber]) = (record.Name, record.StartNumber, service);
    }

    void ISupervisorEffects.Save() => Enqueue(() =>
    {
        var state = Core.GetState();
        if (!IsDiskFull) (_savedExpiryCount, StateFile) = (state.ExpiryCount, [.. state.Runs.Select(static each => each.Record)]);
        Core.OnSaved(Now, IsDiskFull ? "the disk is full" : null);
        CheckLease();
    });

    void ISupervisorEffects.Send(KeeperEvent keeperEvent)
    {
        if (keeperEvent is KeeperEvent.ExpiryPolicySet set)
            Assert.True(StateFile.Exists(each => each.StartNumber == set.StartNumber && each.ExpiryPolicy == set.Policy),
                "unsaved policy confirmed");
        if (keeperEvent is KeeperEvent.Stopped stopped
            && Services.FirstOrDefault(each => each.Number == stopped.StartNumber) is { } service)
        {
            service.IsAbandoned |= stopped.InDoubt;
            Assert.False(service.IsManagedAndAlive, "a service that is alive is reported as stopped");
        }

        Enqueue(() => Events.Add(keeperEvent));
    }

    void ISupervisorEffects.Log(string line) => Assert.NotEmpty(line);

    private TestResource Attach(Run run, TestService service)
    {
        Resources.Add(new TestResource(this, run, service));
        return Resources[^1];
    }

    private void CheckLease()
    {
        foreach (var service in Services.Where(each => each.IsManagedAndAlive && !Now.HasLeaseSince(each.GrantedUnder)))
        {
            var resource = Resources.Single(each => each.Service == service);
            var record = resource.Run.Record;
            var policy = record.ExpiryPolicy;
            var isContained = resource.IsFrozen || policy?.Action is LeaseExpiryAction.Run or LeaseExpiryAction.Silence;

            // The next keeper completes a stop under any lease.
            Assert.True(isContained || (Now.HasLease && record.State is RunState.Stopping), "a service runs without its lease");
            if (Now.HasLease || policy is null) continue;
            var isOverdue = Now.Ns - Now.LeaseDeadlineNs >= policy.GraceMs * Millisecond;
            var awaitsVerdict = policy is { Guarded: true, Action: LeaseExpiryAction.Run } && resource.IsFrozen
                && Now.Ns - resource.FrozenAt < policy.GraceMs * Millisecond;
            Assert.True(!isOverdue || awaitsVerdict || resource.Run.IsStopRequested, "a service outlasts its grace");
            if (policy.Guarded ? isOverdue : record.Exclusive is not false)
                Assert.False(Core.MayFeedWatchdog(Now), "the watchdog is fed although the other nodes rely on the reset");
        }
    }
}
