using Membership.Configuration;
using Membership.Failover;
using Membership.Failover.Table;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Daemon.Tests.Pacemaker;

/// <summary>Places the resources of a configuration with the resource table that the daemon uses. Every start and stop succeeds.</summary>
/// <param name="standby">The names of the nodes in standby.</param>
internal sealed class ImportedPlacement(ClusterConfiguration configuration, IReadOnlyList<string> standby)
{
    private static readonly QuorumState Quorate = new(null, true, 1, 1, 1, "", [], 1, false, false, default);

    /// <summary>Returns the nodes of each resource after all nodes have started with nothing running.</summary>
    public ILookup<string, string> Start()
    {
        var (table, simulation) = CreateTable([], []);
        return ComeToRest(table, simulation);
    }

    /// <summary>Returns the nodes of each resource after a node has failed and is known to be off.</summary>
    /// <param name="before">Where the resources ran until then.</param>
    public ILookup<string, string> Lose(string node, ILookup<string, string> before)
    {
        var held =
            from each in configuration.Resources.Index()
            from name in before[each.Item.ConfiguredName]
            where configuration.Nodes.Any(known => known.Name == name) && (each.Item.CopyOf is null || each.Item.MayRunOn(GetId(name)))
            select new HeldResource(GetId(name), each.Item.Name, (ulong)each.Index + 1, true);
        var (table, simulation) = CreateTable(configuration.Resources, [.. held]);
        ComeToRest(table, simulation);
        simulation.Regroup([.. table.Members.Where(member => member != GetId(node))]);
        simulation.Apply(new Operation.ConfirmAbsence(GetId(node), table.GetAbsenceId(GetId(node)), IsPermanent: false));
        return ComeToRest(table, simulation);
    }

    private (ResourceTable Table, TableSimulation Simulation) CreateTable(IReadOnlyList<ResourceSpec> resources, HeldResource[] held)
    {
        var (table, digest) = (new ResourceTable { Quorum = Quorate }, ResourceSpecCodec.Digest(resources));
        table.AddConfiguration(digest, resources);
        var members = configuration.Nodes.OrderBy(static node => node.Id).Select(node => new ReportingMember(
            node.Id, 1,
            new MemberReport(KeeperState.Answering, false, digest, Array.FindAll(held, each => each.Node == node.Id))
            {
                KeeperSession = 1,
            }));
        table.BeginView(new LogPosition(1, 0), [.. members], earlierLeasesExpired: true);
        foreach (var node in standby) table.Apply(GetId(node), new Operation.Standby(GetId(node), IsOn: true));
        return (table, new TableSimulation(table, Quorate));
    }

    private ILookup<string, string> ComeToRest(ResourceTable table, TableSimulation simulation)
    {
        // One call plays only a limited number of steps, and a long chain of dependencies needs more.
        for (var steps = 0; steps <= configuration.Resources.Count; steps += 8) simulation.Configure(configuration.Resources);
        return table.Describe(isLive: true).Resources.Where(static resource => resource.State == ResourceState.Running).ToLookup(
            static resource => resource.Spec.ConfiguredName,
            resource => configuration.Nodes.Single(node => node.Id == resource.Owner).Name);
    }

    private NodeId GetId(string name) => configuration.Nodes.Single(node => node.Name == name).Id;
}
