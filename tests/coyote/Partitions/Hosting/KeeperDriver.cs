using Membership.Failover;
using Membership.KeeperContract;
using Membership.Partitions.Actors;
using Membership.Supervision;

namespace Membership.Partitions.Hosting;

/// <summary>A keeper process: feeds the real <see cref="Supervisor"/>, and performs its effects on model resources.</summary>
internal sealed class KeeperDriver : ISupervisorEffects
{
    private readonly NodeActor _host;
    private readonly Supervisor _core;
    private readonly List<ModelResource> _resources = [];
    private readonly List<string> _scanTargets = [];
    private readonly Queue<Action> _inputs = new();
    private long _expiryCount;

    public KeeperDriver(NodeActor host) => (_host, _core) = (host, new Supervisor(0, this));

    public Instant LeaseEnd { get; private set; }

    public int RunningCount => _core.Runs.Count(run => run.Phase is RunPhase.Monitoring);

    public Instant Deadline => _resources.Select(resource => resource.StopsAt)
        .Append(new Instant(_core.NextDeadline))
        .Append(_core.Runs.All(run => run.IsKilled) ? Instant.Never : LeaseEnd)
        .Min();

    private Moment Now => new(_host.Now.Nanoseconds, LeaseEnd.Nanoseconds, _expiryCount);

    /// <summary>Reports the inventory to a new daemon.</summary>
    public void Connect()
    {
        var inventory = _core.ListInventory();
        _host.Daemon?.Post(daemon => daemon.Node.OnKeeperInventory(_host.Now, inventory, [], daemon));
    }

    public void Step()
    {
        _core.OnTick(Now);
        foreach (var resource in _resources) resource.Step();
        FeedResults();
    }

    public void RenewLease(Instant until)
    {
        if (until <= LeaseEnd) return;
        if (!Now.HasLease) _expiryCount++;
        LeaseEnd = until;
        foreach (var resource in _resources) resource.OnLeaseRenewed();
    }

    public void Execute(KeeperCommand command)
    {
        if (command.BindToLease(_expiryCount, !Now.HasLease) is not KeeperCommand.Start start) _core.OnCommand(Now, command);
        else if (!Now.HasLease) throw new InvalidOperationException($"{_host.Name} starts the {start.Name} without a lease");
        else if (_core.Admit(Now, start) is { } run)
        {
            _resources.Add(new ModelResource(_host, run));
            _core.Begin(Now, run, _resources[^1]);
        }

        FeedResults();
    }

    public void AddScanTarget(string name) => _scanTargets.Add(name);

    public void Scan(ulong number)
    {
        var result = new ActivityProbeResult(number, [.. _scanTargets.Where(name => !_core.Holds(name))], []);
        _scanTargets.Clear();
        _host.Daemon?.Post(daemon => daemon.Node.OnActivityProbeResult(_host.Now, result, daemon));
    }

    public void Report(Run run, RunEvent result) => _inputs.Enqueue(() => _core.OnRunEvent(Now, run, result));

    public void Forget(ModelResource resource) => _resources.Remove(resource);

    // The keeper ends only with its host, so nobody reads its state file.
    public void Save() => _inputs.Enqueue(() => _core.OnSaved(Now, failure: null));

    public void Send(KeeperEvent keeperEvent) => _host.Daemon?.Post(daemon => daemon.Node.OnKeeperEvent(_host.Now, keeperEvent, daemon));

    public void Log(string line) => _host.Log(line);

    private void FeedResults()
    {
        while (_inputs.TryDequeue(out var input)) input();
    }
}
