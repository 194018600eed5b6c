using Membership.Links;

namespace Membership.Failover.Tests.Comparison;

/// <summary>What a cluster did in response to one event, until it came to rest.</summary>
/// <param name="Event">The event.</param>
/// <param name="Owners">The nodes on which each resource then runs.</param>
/// <param name="StartTimes">For each resource that was started, the time of its last start in milliseconds after the event.</param>
/// <param name="Fenced">The power-off commands.</param>
/// <param name="Codes">All reason codes that the resources showed in the meantime.</param>
internal sealed record EventOutcome(
    string Event, string Owners, SortedDictionary<string, int> StartTimes, string Fenced, HashSet<string> Codes);

/// <summary>
/// A cluster that goes through a random sequence of events. The events depend only on the seed and on which nodes are up, so two runs
/// under different protocol versions get the same events for as long as they behave alike.
/// </summary>
internal sealed class SeededRun
{
    private const int StepMilliseconds = 50;

    private static readonly string[] Configurations =
    [
        "ip type=ip prefer=2; db type=script with=ip exclusive; web prefer=1 failback=always",
        "db exclusive prefer=1 failback=always; app with=db exclusive; web after=db",
        "web prefer=1,2 apart=db failback=always; db type=systemd prefer=2 exclusive; ip type=ip",
        "db type=script exclusive restarts=0; web type=script failback=1s prefer=2; ip type=ip with=web",
    ];

    private readonly Random _random;
    private readonly FailoverTestCluster _cluster;
    private readonly bool _hasFenceDevices;
    private readonly SortedSet<int> _down = [];
    private readonly HashSet<int> _stopped = [];
    private readonly string[] _names;

    public SeededRun(int seed, uint protocolVersion)
    {
        _random = new Random(seed);
        var (nodes, resources) = (_random.Next(2, 5), Configurations[_random.Next(Configurations.Length)]);
        _cluster = new FailoverTestCluster(nodes, resources, quorateAloneCount: nodes == 2 ? 2 : 0, protocolVersion);
        _names = [.. _cluster[1].Resources.Select(static resource => resource.Name)];
        _hasFenceDevices = _random.Next(2) == 0;
        ConfigureFenceDevices();
        FormView();
        _cluster.RunForSeconds(2);
    }

    /// <summary>True if a node is absent because its daemon was stopped in order.</summary>
    public bool HasStoppedNode => _stopped.Overlaps(_down);

    public bool HasApartConstraint => _cluster[1].Resources.Any(static resource => resource.ApartFrom.Count > 0);

    private int[] UpNodes => [.. Enumerable.Range(1, _cluster.Nodes.Count).Except(_down)];

    public EventOutcome RunNextEvent()
    {
        _cluster.KeeperActionLog.Clear();
        _cluster.FenceDevices.PowerCommands.Clear();
        var description = InjectEvent();
        SortedDictionary<string, int> startTimes = [];
        HashSet<string> codes = [];

        // A pair with fence devices may wait for the last of three fencing turns.
        var limit = _hasFenceDevices && _cluster.Nodes.Count == 2 && _down.Count > 0 ? 30_000 : 4_000;
        for (var time = 0; time < limit; time += StepMilliseconds)
        {
            foreach (var action in _cluster.KeeperActionLog)
            {
                if (action.Split(' ') is [_, "starts", var name]) startTimes[name] = time;
            }

            _cluster.KeeperActionLog.Clear();
            codes.UnionWith(_cluster[UpNodes[0]].Failover.State.Resources.Select(static resource => resource.Code));
            _cluster.RunForSeconds(StepMilliseconds / 1000.0);
        }

        var owners = _names.Select(name => $"{name}@{string.Join('+', UpNodes.Where(node => _cluster[node].HoldsResource(name)))}");
        var fenced = _cluster.FenceDevices.PowerCommands.Where(static command => command.EndsWith("off", StringComparison.Ordinal));
        return new EventOutcome(description, string.Join(' ', owners), startTimes, string.Join(", ", fenced), codes);
    }

    private string InjectEvent()
    {
        var (kind, node, name) = (_random.Next(10), UpNodes[_random.Next(UpNodes.Length)], _names[_random.Next(_names.Length)]);
        var action = (ResourceAction)_random.Next(1, 7);
        var canLoseNode = _down.Count == 0;
        switch (kind)
        {
            case 0 when canLoseNode:
                _cluster.FenceDevices.PoweredOffNodes.Add(node);
                return TakeDown(node, "loses power");
            case 1 when canLoseNode: return TakeDown(node, "hangs");
            case 2 when canLoseNode:
                StopInOrder(_cluster[node]);
                return TakeDown(node, "stops in order");
            case 3 when canLoseNode: return RestartDaemon(node);
            case <= 3: return BringBack(_down.Min);
            case 4 when !canLoseNode:
                _cluster.ConfirmDown(_down.Min);
                return "confirm-down";
            case 5 when _cluster[node].HoldsResource(name):
                _cluster[node].FailResource(name);
                _cluster[node].FailingResources.Clear();
                return $"{name} fails on {node}";
            case 6:
                var isOn = !_cluster[node].Failover.State.Standby.Contains(new NodeId((ushort)node));
                _cluster.SetStandby(node, isOn);
                return $"standby {node} {isOn}";
            default:
                _cluster.ActOnResource(name, action, action == ResourceAction.Move ? node : 0);
                return $"{action} {name} {node}";
        }
    }

    private void StopInOrder(TestNode node)
    {
        node.Leave();
        _cluster.RunForSeconds(0.05);
        if (!node.Failover.HoldsNothing) node.AnnounceRestart(null);
        if (_cluster.CreateQuorumState(node, node.View).ProtocolVersion >= Quorum.ProtocolFeatures.ResourceActivity) node.Depart();
        _stopped.Add(node.Id.Value);
    }

    private string TakeDown(int node, string what)
    {
        _down.Add(node);
        FormView();
        return $"{node} {what}";
    }

    private string RestartDaemon(int node)
    {
        _cluster[node].AnnounceRestart(TimeSpan.FromSeconds(10));
        _cluster[node].RestartDaemon();
        ConfigureFenceDevices();
        _cluster.FormViews([.. UpNodes.Except([node])]);
        _cluster.RunForSeconds(0.5);
        FormView();
        _cluster[node].SendKeeperReport();
        return $"{node} restarts its daemon";
    }

    private string BringBack(int node)
    {
        _down.Remove(node);
        _stopped.Remove(node);
        _cluster.FenceDevices.PoweredOffNodes.Remove(node);
        _cluster[node].Start();
        ConfigureFenceDevices();
        FormView();
        return $"{node} reboots";
    }

    private void ConfigureFenceDevices()
    {
        if (_hasFenceDevices) _cluster.FenceDevices.Configure(staysOff: true);
    }

    private void FormView() => _cluster.FormViews(UpNodes);
}
