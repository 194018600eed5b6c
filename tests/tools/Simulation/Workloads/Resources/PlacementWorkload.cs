using Membership.Failover;
using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>
/// Adds a clone that another resource needs, capacities, a mount that fails under its follower, an address set, drains of a server, and a
/// virtual IP that yields to a router outside the cluster. Nodes turn unhealthy, and clients request fencing as dlm does (I65).
/// </summary>
/// <remarks>The last health attributes stay when the faults end, and must not keep any service down (I52).</remarks>
internal sealed class PlacementWorkload(SimulationRun run) : Workload(run)
{
    private const string Cache = "cache";
    private const string Gateway = "gateway";
    private const string Balancer = "balancer";
    private const string Server = "10.0.0.11";

    public override SimulatedClusterOptions Configure(SimulatedClusterOptions options)
    {
        // Any one node has the capacity for everything, because all resources must run on the last survivor.
        var need = new CapacityNeed("memory", 4, Run.Nodes.ToDictionary(static node => node, static _ => 8u));
        string[] set = Settings.Flag("placement.address-set", 0.5) ? ["ip", "ip", "process"] : [];
        return options with
        {
            Resources =
            [
                .. options.Resources.Select(spec =>
                    spec.Name == ResourceWorkload.Database ? spec with { Type = "mount", Needs = [need] } : spec),
                .. Run.Nodes.Select(static node => new ResourceSpec($"{Cache}@n{node}", "process", "{}") { CopyOf = Cache, Only = [node] }),
                .. set.Select(static (type, index) =>
                    new ResourceSpec($"member-{index}", type, "{}") { With = "vip", IsIndependent = true }),
                new(Balancer, "process", "{}") { WithCopy = [Cache], Needs = [need] },
                new(Gateway, "ip", "{}") { Router = "{}" },
                new("uplink", "route", "{}") { With = Gateway },
            ],
        };
    }

    public override void BeginFaults()
    {
        Schedule.Every("health", 1, 16, share: 0.8, static step =>
            step.Host().ReportAttributes([NodeAttribute.Create("#health-disk", step.Pick("is", ["green", "green", "red"]))]));
        Schedule.Every("kill", 1, 16, share: 0.8, static step =>
            step.Host().KillResource(step.Flag("mount", 0.5) ? ResourceWorkload.Database : $"{Cache}@n{step.Host().Id}"));
        Schedule.Every("drain", 1, 10, share: 0.8, static step => step.Console().SubmitOperatorCommand(new Operation.ServerCommand(
            Balancer, new ServerIntent(Server, step.Pick("mode", Enum.GetValues<ServerMode>())), SetsWeight: false)));
        Schedule.Every("report-servers", 2, 10, share: 0.5, _ =>
        {
            foreach (var host in Hosts.Where(static host => host.HoldsResource(Balancer)))
            {
                var report = new Operation.ServerReport(Balancer, host.Keeper.FindActiveRun(Balancer), [new(new(Server), "", 1)]);
                host.DeliverToNode(host.DaemonGeneration, node => node.OnServersObserved(host.LocalTime, report, host));
            }
        });
        Schedule.Every("foreign-master", 2, 20, share: 0.8, step =>
        {
            var until = World.Now + Schedule.Limit(step.Time("for", 0.1, 8));
            foreach (var host in Hosts) host.YieldToForeignMaster(Gateway, until);
        });
        Schedule.Every("request-fencing", 10, 40, share: 0.8, static step =>
        {
            var (host, target) = (step.Host(), step.Host("target"));
            if (target != host) host.FencingClient.Request(target, $"{Cache}@n{target.Id}");
        });
    }

    public override void EndFaults()
    {
        foreach (var host in Hosts) host.FencingClient.Withdraw();
    }
}
