using Membership.Failover;
using Membership.KeeperContract;
using Membership.Supervision;

namespace Membership.Virtual;

/// <summary>A persistent defect of a resource's program on one host.</summary>
/// <param name="FailsAfter">The time from each start to the failure, in nanoseconds.</param>
/// <param name="RunsFirst">True if the resource is reported as running before it fails; false if the start itself fails.</param>
/// <param name="NeverStops">True if a process survives the failure and every stop command, until the host loses power.</param>
public sealed record ProgramDefect(long FailsAfter, bool RunsFirst, bool NeverStops);

/// <content>What the checkers see of the host's resources, and the faults that scenarios inject into them.</content>
internal sealed partial class VirtualKeeper
{
    private const long MinHangDuration = 3_000_000_000;
    private const long MaxHangDuration = 60_000_000_000;

    private readonly List<VirtualResource> _resources = [];
    private readonly Dictionary<ulong, VirtualService> _endedServices = [];
    private readonly Dictionary<string, ProgramDefect> _defects = [];
    private readonly Dictionary<string, (Health Result, long Until, long? Since)> _checkFailures = [];
    private readonly Dictionary<string, int> _startCommandCounts = [];
    private readonly Dictionary<string, long> _foreignMasterEnds = [];

    /// <summary>The resource processes that really run on this host.</summary>
    public ResourceProcesses Processes { get; } = new();

    /// <summary>The number of resource starts since the simulation began.</summary>
    public int ResourceStartCount { get; set; }

    /// <summary>The number of processes that were killed instead of stopped in order.</summary>
    public int KilledProcessCount { get; set; }

    /// <summary>The number of resource stops that have hung since the simulation began.</summary>
    public int HungStopCount { get; private set; }

    public IReadOnlyList<HeldResource> HeldResources => _resources.ConvertAll(
        each => new HeldResource(host.Id, each.Name, each.Service.Number, each.Run.Record.State is RunState.Running));

    public bool Holds(string name) => _resources.Exists(each => each.Name == name);

    /// <summary>Returns how many start commands for a resource the keepers of this host have accepted.</summary>
    public int CountStartCommands(string name) => _startCommandCounts.GetValueOrDefault(name);

    /// <summary>Returns the lease expiry if the lease currently covers a run of the resource, whatever the core believes.</summary>
    public long? GetLeaseExpiry(string name)
    {
        foreach (var resource in _resources)
        {
            if (HasLease && resource.Service.ExpiryCount == ExpiryCount && resource.Name == name) return _leaseEnd;
        }

        return null;
    }

    /// <summary>Returns true if the resource runs under a guarded policy that lets it go on without a lease.</summary>
    public bool RunsGuarded(string name) => ListResources(name).Any(static each =>
        each is { HasProcess: true, Run: { IsKilled: false, Record.ExpiryPolicy: { Action: LeaseExpiryAction.Run, Guarded: true } } });

    /// <summary>Returns true if a working keeper lets the resource run under its own grace.</summary>
    public bool RunsTimed(string name) => !IsUnavailable
        && ListResources(name).Any(static each => each is { HasProcess: true, Run: { IsKilled: false, Record.ExpiryPolicy.Timed: true } });

    /// <summary>Returns the start number of the run of a resource that is neither waiting nor ending, or 0.</summary>
    public ulong FindActiveRun(string name) => FindActive(name)?.Service.Number ?? 0;

    /// <summary>Completes the start of a primary role, which happens when the primary opens.</summary>
    public void CompleteStart(string name, ulong startNumber)
    {
        if (FindActiveRun(name) == startNumber) FindActive(name)?.CompleteStart();
    }

    /// <summary>Kills the process of a resource. If its start is still under way, that start fails.</summary>
    public void KillProcess(string name) => FindActive(name)?.SetRunning(false);

    /// <summary>Starts or stops the process of a managed resource behind the keeper's back, which notices at its next check.</summary>
    public void SetRunningByHand(string name, bool isRunning)
    {
        if (FindActive(name) is { Run.Phase: RunPhase.AwaitingHealth or RunPhase.Monitoring } resource) resource.SetRunning(isRunning);
    }

    /// <summary>Makes a router outside the cluster the master of a virtual IP until the given time.</summary>
    public void YieldToForeignMaster(string name, long until)
    {
        _foreignMasterEnds[name] = until;
        FindActive(name)?.Yield();
    }

    public long GetForeignMasterEnd(string name) => _foreignMasterEnds.GetValueOrDefault(name);

    /// <summary>Gives a resource's program a defect, which also affects the currently running instance.</summary>
    public void InjectDefect(string name, ProgramDefect defect)
    {
        _defects[name] = defect;
        FindActive(name)?.ScheduleDefect();
    }

    public ProgramDefect? FindDefect(string name) => _defects.GetValueOrDefault(name);

    /// <summary>Makes the health checks of a resource return a result for some nanoseconds, although its process runs.</summary>
    /// <param name="toleratedFor">The time until enough checks have failed in a row for that result.</param>
    public void FailChecks(string name, Health result, long duration, long toleratedFor = 0)
    {
        _checkFailures[name] = (result, world.Now + duration, toleratedFor > 0 ? world.Now : null);
        RunWhenAwake(toleratedFor, () => FindActive(name)?.EndWait());
    }

    public TimeSpan GetFailingTime(string name) => TimeSpan.FromTicks((world.Now - _checkFailures[name].Since ?? 0) / 100);

    /// <summary>Returns true if a client would get an answer from the resource on this host, whether or not the lease covers it.</summary>
    public bool Answers(string name) => FindCheckFailure(name) is null && ListResources(name).Any(static each =>
        each is { HasProcess: true, Service: { IsFrozen: false, IsTerminating: false }, Run.Record.State: RunState.Running }
        and not { Run: { IsSuspended: true, Record.ExpiryPolicy.Action: LeaseExpiryAction.Silence } });

    public Health? FindCheckFailure(string name) =>
        _checkFailures.TryGetValue(name, out var failure) && world.Now < failure.Until ? failure.Result : null;

    /// <summary>Ends the processes whose stop has hung without the keeper noticing, and returns their names and start numbers.</summary>
    public List<(string Name, ulong Number)> RemoveHungProcesses()
    {
        var hung = _resources.FindAll(static each => each is { Service.IsHung: true, HasProcess: true });
        foreach (var resource in hung) Processes.Remove(resource.Service.Number);
        return hung.ConvertAll(static each => (each.Name, each.Service.Number));
    }

    /// <summary>Removes all defects and ends the processes that could not be stopped.</summary>
    public void RepairPrograms()
    {
        _defects.Clear();
        EndHungProcesses();
    }

    /// <summary>Ends all resource processes whose stop has hung.</summary>
    public void EndHungProcesses()
    {
        foreach (var resource in _resources.FindAll(static each => each.Service.IsHung)) EndProcess(resource.Service);
    }

    /// <summary>Decides whether a stop hangs, as for a process that cannot be killed because its disk does not respond.</summary>
    public bool TryHang(VirtualService service)
    {
        if (FindDefect(service.Spec.Name) is not { NeverStops: true })
        {
            if (world.AreFencingFaultsOver || !service.Spec.FencesOnStopFailure || world.FencingOptions is not { } power
                || !random.Chance(power.HungStopRate))
                return false;
            EndProcessAfter(RandomDelay(MinHangDuration, MaxHangDuration), service);
        }

        HungStopCount++;
        world.WriteTraceLine(host, $"cannot stop {service}");
        return service.IsHung = true;
    }

    /// <summary>Lets a process exit, even if the keeper freezes or dies meanwhile.</summary>
    public void EndProcessAfter(long delay, VirtualService service) => world.ScheduleAt(world.Now + delay, () => EndProcess(service));

    public void Forget(VirtualResource resource)
    {
        _resources.Remove(resource);
        if (world.Now < SaveFailsUntil) _endedServices[resource.Service.Number] = resource.Service;
    }

    private void EndProcess(VirtualService service) => _resources.Find(each => each.Service == service)?.EndProcess();

    private IEnumerable<VirtualResource> ListResources(string name) => _resources.Where(each => each.Name == name);

    private VirtualResource? FindActive(string name) =>
        ListResources(name).FirstOrDefault(static each => each.Run.Phase is >= RunPhase.Starting and < RunPhase.Stopping);
}
