using Membership.Failover;
using Membership.Quorum;
using Membership.Simulation.Plans;
using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>Runs a service on every node, and disturbs only the nodes outside a healthy quorum. Those keep their leases (I78).</summary>
internal sealed class RideThroughWorkload(SimulationRun run) : Workload(run)
{
    private const long Period = 15 * Second;

    private static readonly string[] Kinds = ["power-loss", "crash", "pause", "slow", "isolate", "deaf", "mute", "cut-path", "congestion"];

    public override SimulatedClusterOptions Configure(SimulatedClusterOptions options) => AddResources(
        options with { Grace = ChooseGrace() },
        Run.Nodes.SelectMany(static node => (ResourceSpec[])
        [
            new($"on-{node}", "process", "{}") { Only = [node] },
            new($"address-{node}", "ip", "{}") { Prefer = [node] },
            new($"script-{node}", "script", "{}") { Prefer = [node], Grace = TimeSpan.FromSeconds(node.Value) },
        ]));

    public override void Prepare() => Faults.Favour([.. Kinds, "witness-cut", "witness-hang", "witness-restart"]);

    public override void AwaitStart() => Recover();

    public override void PlayEpisodes()
    {
        var healthy = ChooseHealthyQuorum();
        World.WriteTraceLine(healthy[0], $"is healthy, with all of {string.Join(',', healthy.Select(static host => host.Id))}");
        using (var check = new LeaseContinuityCheck(World, healthy, Run.Witness))
        {
            var victims = Hosts.Except(healthy).ToList();
            if (Run.Options.LinkCount > 1) Schedule.Episodes("break-link", 1, BreakOneLink);
            if (victims.Count > 0)
                Schedule.Episodes("disturb-minority", Settings.Stream("minority faults").Next(3 * victims.Count) + 1, step =>
                    Disturb(step, victims, check));
            Run.Advance(Period / 3, check.Verify);
        }

        Faults.EndActive();
        Recover();
    }

    public override void Recover() => AwaitCalm(
        "I52",
        () => Hosts.FirstOrDefault(host => !host.ServesResource($"on-{host.Id}") || !Run.IsSettled(host)) is { } host
            ? $"node {host.Id} does not run its service"
            : null);

    /// <summary>A third of the faults last for the rest of the episodes. They may begin together, as when a site is lost.</summary>
    private void Disturb(Step step, List<SimulatedHost> victims, LeaseContinuityCheck check)
    {
        var (kind, victim) = (step.Pick("kind", Kinds), step.Pick("node", victims, static host => host.Id.ToString()));
        Faults.Inject(kind, step, victim, kind != "pause" && step.Flag("stays", 0.33) ? 10 * Period : step.Time("for", 0.2, 8));
        Run.Advance(step.Time("then", 0.05, 5, plain: 0, share: 0.7), check.Verify);
    }

    private void BreakOneLink(Step step)
    {
        var fault = new Faults.Fault(Run, step, () => Hosts[0], () => step.Time("for", 1, 30));
        var paths = fault.ListPaths().Where(_ => step.Random.Chance(0.6)).ToList();
        fault.Block((from, to) => paths.Contains((from, to)), link: step.Count("link", 0, 1));
    }

    /// <summary>Adds random nodes until they are quorate. In two-node mode, promises need both nodes.</summary>
    private List<SimulatedHost> ChooseHealthyQuorum()
    {
        if (Run.Quorum.Mode == QuorumMode.TwoNode) return [.. Hosts];
        var (input, random) = (Hosts[0].Node!.LastQuorumDecisionInput, Settings.Stream("healthy nodes"));   // not null: all are running
        List<SimulatedHost> healthy = [], others = [.. Hosts];
        do
        {
            healthy.Add(others[random.Next(others.Count)]);
            others.Remove(healthy[^1]);
        }
        while (!QuorumRule.Decide(input.WithoutMembers([.. others.Select(static host => host.Id)])).IsQuorate);
        return healthy;
    }
}
