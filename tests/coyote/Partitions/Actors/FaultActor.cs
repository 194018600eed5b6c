using Membership.Partitions.Monitors;

namespace Membership.Partitions.Actors;

/// <summary>Drives an iteration: waits for the cluster to form, injects faults that may overlap, heals them and awaits recovery.</summary>
internal class FaultActor : ClusterActor
{
    private const int FaultsMax = 8;
    protected static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan RecoveryTimeMax = TimeSpan.FromSeconds(90);

    /// <summary>Exceeds the token timeout, so that a view which a fault has doomed does not count as the recovery.</summary>
    private static readonly TimeSpan StableTime = TimeSpan.FromMilliseconds(1200);

    private enum Phase { Forming, Faults, Healed, Ended }

    private readonly SortedDictionary<int, NodeStatus> _statuses = [];
    private Phase _phase;
    private IEnumerator<TimeSpan>? _faults;
    private int? _changesUntilFault;
    private Instant _nextStepAt;
    private Instant _healedAt = VirtualTime.Start;
    private Instant _unhealthyAt;

    protected override Instant Deadline => _nextStepAt;

    protected IReadOnlyDictionary<int, NodeStatus> Statuses => _statuses;

    protected override void Handle(Event e)
    {
        if (e is StatusChanged changed)
        {
            if (_statuses.GetValueOrDefault(changed.Host)?.Ring != changed.Status.Ring && --_changesUntilFault == 0) _nextStepAt = Now;
            _statuses[changed.Host] = changed.Status;
        }

        if (Now < _nextStepAt || _phase == Phase.Ended) return;
        if (_phase != Phase.Faults) AwaitHealth();
        else if ((_faults ??= InjectFaults()).MoveNext()) _nextStepAt = Now + _faults.Current;
        else HealAll();
    }

    /// <summary>Injects the faults of one iteration, and yields the time to wait after each step.</summary>
    protected virtual IEnumerator<TimeSpan> InjectFaults()
    {
        for (var left = 1 + RandomInteger(FaultsMax); left > 0; left--) yield return InjectFault();
    }

    private TimeSpan InjectFault()
    {
        if (Topology.HasWitness && RandomInteger(3) == 0) Choose<Action>(SplitNodesOnly, RejectNode)();
        else if (Topology.HasCleanStops && RandomInteger(3) > 0) Reconnect();
        else Choose<Action>(SplitInTwo, SplitInTwo, SplitOneWay, SplitInThree, Reconnect, DegradeNetwork, RaceClock, FailHost, FailHost)();
        foreach (var node in Cluster.Hosts.Take(Topology.NodeCount)) Send(node, new Burst());
        if (RandomInteger(3) == 0) SetCarrier(RandomInteger(Topology.NodeCount), isPresent: RandomInteger(3) == 0);

        // Counting the nodes' protocol states lets the next fault strike in the middle of a membership change.
        _changesUntilFault = RandomInteger(3) == 0 ? 1 + RandomInteger(4 * Topology.NodeCount) : null;
        return _changesUntilFault is null ? ChooseDuration() : Topology.LongestFault;
    }

    protected void SetCarrier(int node, bool isPresent) =>
        Inject($"{(isPresent ? "restore" : "take")} the carrier of {Topology.NameOf(node)}", Cluster.Hosts[node], new Carrier(isPresent));

    private void SplitInTwo() =>
        CutOff(ChooseHosts(Topology.SplitsEvenly ? Topology.HostCount / 2 : 1 + RandomInteger(Topology.HostCount / 2)));

    private void CutOff(NodeSet side) => Split($"cut off {Describe(side)}", (from, to) => side.Contains(from) == side.Contains(to));

    private void SplitNodesOnly() =>
        Split("let the nodes reach only the witness", (from, to) => Math.Max(from, to) == Topology.WitnessHost);

    private void RejectNode()
    {
        var node = RandomInteger(Topology.NodeCount);
        CutOff(NodeSet.FromPosition(node));
        Inject($"reset the witness's link to {Topology.NameOf(node)}", Cluster.Hosts[Topology.WitnessHost], new ConnectionReset(node));
    }

    private void SplitOneWay()
    {
        var senders = ChooseHosts(1 + RandomInteger(Topology.HostCount - 1));
        var deaf = ChooseHosts(1 + RandomInteger(Topology.HostCount - senders.Count), except: senders);
        Split($"drop packets from {Describe(senders)} to {Describe(deaf)}", (from, to) => !(senders.Contains(from) && deaf.Contains(to)));
    }

    private void SplitInThree()
    {
        var first = ChooseHosts(1);
        var second = ChooseHosts(1 + RandomInteger(Topology.HostCount / 2), except: first);
        Split(
            $"cut off {Describe(first)} and, separately, {Describe(second)}",
            (from, to) => first.Contains(from) == first.Contains(to) && second.Contains(from) == second.Contains(to));
    }

    private void Reconnect() => Split("reconnect all hosts", (_, _) => true);

    protected void Split(string description, Func<int, int, bool> reaches) => Inject(description, Cluster.Network, new Partition(reaches));

    private void DegradeNetwork()
    {
        var oneIn = Choose(3, 6, 20);
        Inject($"lose and duplicate one in {oneIn} datagrams", Cluster.Network, new Degrade(oneIn));
    }

    private void RaceClock()
    {
        var race = new Race(RandomInteger(200), TimeSpan.FromMilliseconds(Choose(2, 10, 40)));
        Inject($"race the clock for {race.Steps} steps of {race.Step.TotalMilliseconds} ms", Cluster.Clock, race);
    }

    private void FailHost()
    {
        var kind = Choose(Enum.GetValues<OutageKind>());
        foreach (var host in ChooseHosts(Choose(1, 1, 2, Topology.HostCount)))
        {
            var outage = new Outage(kind, ChooseDuration());
            Inject($"{kind} of {Topology.NameOf(host)} for {outage.Duration.TotalMilliseconds} ms", Cluster.Hosts[host], outage);
        }
    }

    protected void Inject(string description, ActorId target, Event fault)
    {
        Cluster.History.AddFault(Now, description);
        Send(target, fault);
    }

    private void HealAll()
    {
        Cluster.History.AddFault(Now, "heal everything");
        (_phase, _healedAt, _unhealthyAt, _changesUntilFault) = (Phase.Healed, Now, Now, null);
        foreach (var actor in Cluster.Actors) Send(actor, new Heal());
    }

    private void AwaitHealth()
    {
        var health = new ClusterHealth([.. _statuses.Values], Topology.NodeCount, _healedAt);
        Monitor<OneViewMonitor>(health);
        Monitor<LockGrantedMonitor>(health);
        Monitor<ResourcesRunMonitor>(health);
        Monitor<ReplicasWriteMonitor>(health);
        _nextStepAt = Now + PollInterval;
        if (health is not { HasOneView: true, EveryWaiterGotTheLock: true, AllResourcesRun: true, AllReplicasWrite: true })
        {
            _unhealthyAt = Now;
            if (Now - _healedAt > RecoveryTimeMax) End();   // Coyote reports the monitor that is still hot
        }
        else if (_phase == Phase.Forming)
        {
            _phase = Phase.Faults;
            _nextStepAt = Now + TimeSpan.FromMilliseconds(RandomInteger(2000));
        }
        else if (Now - _unhealthyAt >= StableTime) End();
    }

    private void End()
    {
        (_phase, _nextStepAt, Cluster.History.IsComplete) = (Phase.Ended, Instant.Never, true);
        foreach (var (host, status) in _statuses) Cluster.History.Add(Now, $"{Topology.NameOf(host)} ends {status}");
        foreach (var actor in Cluster.Actors) Send(actor, new Stop());
    }

    private TimeSpan ChooseDuration() => Choose(TimeSpan.FromSeconds(1.5), Topology.LongestFault) / 50 * RandomInteger(51);

    private NodeSet ChooseHosts(int count, NodeSet except = default)
    {
        var chosen = NodeSet.Empty;
        while (chosen.Count < count)
            chosen = chosen.With(Choose([.. Enumerable.Range(0, Topology.HostCount).Where(host => !(chosen | except).Contains(host))]));
        return chosen;
    }

    private string Describe(NodeSet hosts) =>
        string.Join('+', Enumerable.Range(0, Topology.HostCount).Where(hosts.Contains).Select(Topology.NameOf));
}
