using System.Globalization;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>
/// An OCF agent with roles runs on every node. Its copies change their scores, are notified of each role change, and read and write a
/// durable attribute. A node with a lease reads no value that had been replaced (I63), and a primary is promoted again (I52).
/// </summary>
internal sealed class RoleWorkload(SimulationRun run) : Workload(run)
{
    private const string Name = "agent";

    private readonly Dictionary<SimulatedHost, Agent> _agents = [];

    /// <summary>When each request began and was answered. A write stores its index.</summary>
    private readonly List<(bool IsWrite, long BeganAt, long AnsweredAt)> _requests = [];

    public override SimulatedClusterOptions Configure(SimulatedClusterOptions options)
    {
        var common = new ResourceSpec(Name, "ocf", "{}") { Replication = new ReplicationSpec() };
        var role = common with { Only = Run.Nodes, WithCopy = [Name], Exclusive = Settings.Flag("agent.exclusive", 0.5) };
        return AddResources(
            options, [role, .. Run.Nodes.Select(node => common with { Name = $"{Name}@n{node}", CopyOf = Name, Only = [node] })]) with
        {
            KeeperTiming = options.KeeperTiming ?? QuickKeepers,
        };
    }

    public override void Prepare()
    {
        Faults.AimAt("promoted", () => Hosts.FirstOrDefault(static host => host.HoldsResource(Name)));
        Faults.Favour("power-loss", "power-cut", "isolate-fully", "crash", "clean-stop", "keeper-freeze", "keeper-death");
        foreach (var host in Hosts)
        {
            var agent = _agents[host] = new Agent();
            host.KeeperCommandFilter = command => TryHandle(host, agent, command);
        }

        Tick();
    }

    public override void BeginFaults()
    {
        if (!Run.Has("resources") && !Run.Has("copies")) ResourceWorkload.ScheduleConfirmations(Run);
        Schedule.Every("score", 2, 20, share: 0.8, step => _agents[step.Host()].Score = step.Pick("is", [10, 100, 0, -1]));
        Schedule.Every("move-role", 4, 20, share: 0.6, static step => Command(step.Console(), ResourceAction.Move, Name, step.Host().Id));
        Schedule.Every("attribute", 0.3, 2, share: 0.8, step =>
        {
            var (host, isWrite, number) = (step.Host(), step.Flag("write", 0.5), _requests.Count);
            _requests.Add((isWrite, World.Now, long.MaxValue));
            host.DeliverFromKeeper(new KeeperEvent.AttributeRequest(Name, (ulong)number, "epoch", isWrite, isWrite ? $"{number}" : null));
        });
    }

    public override void EndFaults()
    {
        foreach (var agent in _agents.Values) agent.Score = 10;
    }

    public override void Recover() => AwaitCalm("I52", () => Hosts.Any(static host => host.ServesResource(Name))
        && Hosts.All(static host => host.ServesResource($"{Name}@n{host.Id}"))
            ? null
            : $"no recovery: {Hosts[0].Node?.Resources.Resources.FirstOrDefault(static it => it.Spec.Name == Name)?.Reason}");

    public override void Quiesce() => Recover();

    private bool TryHandle(SimulatedHost host, Agent agent, KeeperCommand command)
    {
        if (command is KeeperCommand.OrderCopy { Name: Name } order)
        {
            host.Keeper.HandleCopyCommand(() => agent.LastOrder = (order.StartNumber, order.Number));
            return true;
        }

        if (command is not KeeperCommand.AttributeAnswer answer) return false;
        var request = _requests[(int)answer.Number] = _requests[(int)answer.Number] with { AnsweredAt = World.Now };
        var writtenBy = answer.Value is null ? 0 : _requests[int.Parse(answer.Value, CultureInfo.InvariantCulture)].AnsweredAt;
        if (host.Keeper.HasLease && !World.Exemptions.VoidsCommandDurability
            && _requests.Exists(write => write.IsWrite && write.BeganAt > writtenBy && write.AnsweredAt < request.BeganAt))
            throw new InvariantViolationException(
                "I63", $"node {host.Id} reads the attribute value \"{answer.Value}\", which had been replaced");
        return true;
    }

    /// <summary>Completes each promotion, and reports the state of each copy that has changed.</summary>
    private void Tick()
    {
        foreach (var (host, agent) in _agents.Where(static each => !each.Key.Keeper.IsUnavailable))
        {
            var (copyStart, roleStart) = (host.Keeper.FindActiveRun($"{Name}@n{host.Id}"), host.Keeper.FindActiveRun(Name));
            host.Keeper.CompleteStart(Name, roleStart);
            if (copyStart == 0 || host.AnsweredKeeperSession is not { } session) continue;
            var report = new CopyReport(Name, copyStart, roleStart == 0 ? CopyState.Idle : CopyState.Primary) { Score = agent.Score };
            var status = new CopyStatus(report, agent.LastOrder.Start == copyStart ? agent.LastOrder.Number : 0, IsBusy: false)
            { RoleStart = roleStart };
            if (agent.LastSent != (status, session)) host.DeliverCopyStatus(session, status);
            agent.LastSent = (status, session);
        }

        World.ScheduleAt(World.Now + (Second / 10), Tick);
    }

    private sealed class Agent
    {
        public int Score { get; set; } = 10;

        public (ulong Start, ulong Number) LastOrder { get; set; }

        public (CopyStatus? Status, int Session) LastSent { get; set; }
    }
}
