using Membership.Failover;
using Membership.Partitions.Actors;
using Membership.Partitions.Monitors;

namespace Membership.Partitions.Hosting;

/// <summary>
/// Stands in for the keeper and its resources, without a grace. The kernel silences the address when the lease ends, but the database runs
/// until its stop is complete, which can take much longer than a lease.
/// </summary>
internal sealed class ModelKeeper(NodeActor host)
{
    private sealed record Run(ResourceSpec Spec, ulong Number)
    {
        public Instant EndsAt { get; set; } = Instant.Never;

        public bool HasLostLease { get; set; }

        public bool IsRunning => EndsAt == Instant.Never;
    }

    private readonly List<Run> _runs = [];
    private readonly SortedDictionary<string, Operation.Ended> _lastEnds = new(StringComparer.Ordinal);
    private Instant _leaseEnd;

    public int RunningCount => _runs.Count(run => run.IsRunning);

    public Instant Deadline => _runs.Count == 0 ? Instant.Never : _runs.Min(run => run.IsRunning ? _leaseEnd : run.EndsAt);

    /// <summary>Reports the inventory to a new daemon.</summary>
    public void Connect()
    {
        foreach (var ended in _lastEnds.Values.ToList()) Report(ended);
        host.Daemon?.Post(daemon => daemon.Node.OnKeeper(host.Now, _runs.ConvertAll(Describe), daemon));
    }

    public void Step()
    {
        foreach (var run in _runs.ToList())
        {
            run.HasLostLease |= _leaseEnd <= host.Now;
            if (run.HasLostLease) Stop(run.Spec.Name, run.Number);
            if (run.EndsAt <= host.Now) End(run);
        }
    }

    public void RenewLease(Instant until)
    {
        if (until <= _leaseEnd) return;
        _leaseEnd = until;
        foreach (var run in _runs.Where(run => !run.Spec.Exclusive && !run.HasLostLease)) NotifyUse(run, until);
    }

    public void Start(ResourceSpec spec, ulong number)
    {
        if (_runs.Find(run => run.Spec.Name == spec.Name) is { } earlier)
        {
            if (earlier.Number == number) return;
            End(earlier);
        }

        if (_lastEnds.GetValueOrDefault(spec.Name) is { } ended && ended.StartNumber == number) Report(ended);
        else if (_leaseEnd <= host.Now) throw new InvalidOperationException($"{host.Name} starts the {spec.Name} without a lease");
        else
        {
            host.Log($"starts the {spec.Name}");
            _lastEnds.Remove(spec.Name);
            _runs.Add(new Run(spec, number));
            NotifyUse(_runs[^1], spec.Exclusive ? Instant.Never : _leaseEnd);
            host.Daemon?.Post(daemon => daemon.Node.OnResourceStarted(host.Now, spec.Name, number, daemon));
        }
    }

    public void Stop(string name, ulong number)
    {
        var run = _runs.Find(run => (run.Spec.Name, run.Number) == (name, number));
        if (run is null) Report(new Operation.Ended(name, number, false, false, "it does not run"));
        else if (run.IsRunning) run.EndsAt = host.Now + TimeSpan.FromSeconds(host.Choose(0, run.Spec.Exclusive ? 4 : 0.1));
    }

    public void Probe(ActivityProbe probe)
    {
        var inactive = probe.Resources.Select(spec => spec.Name).Except(_runs.Select(run => run.Spec.Name));
        var result = new ActivityProbeResult(probe.Number, [.. inactive], []);
        host.Daemon?.Post(daemon => daemon.Node.OnActivityProbeResult(host.Now, result, daemon));
    }

    private HeldResource Describe(Run run) =>
        new(Topology.IdOf(host.Host), run.Spec.Name, run.Number, run.IsRunning) { IsExclusive = run.Spec.Exclusive };

    private void End(Run run)
    {
        host.Log($"has stopped the {run.Spec.Name}");
        _runs.Remove(run);
        NotifyUse(run, host.Now);
        Report(new Operation.Ended(run.Spec.Name, run.Number, run.HasLostLease, run.HasLostLease, "it was stopped"));
    }

    private void Report(Operation.Ended ended)
    {
        _lastEnds[ended.Name] = ended;
        host.Daemon?.Post(daemon => daemon.Node.OnResourceEnded(host.Now, ended, daemon));
    }

    private void NotifyUse(Run run, Instant until) =>
        host.Notify<ResourceOwnerMonitor>(new ExclusionMonitor.Used(new(run.Spec.Name, host.Name, run.Number, false, until), host.Now));
}
