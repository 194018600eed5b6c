using Membership.Configuration;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Configuration.Review;

/// <summary>The rules for adding and removing nodes, whichever command or file makes the change. Does no I/O.</summary>
/// <param name="active">The active configuration.</param>
/// <param name="file">The proposed configuration.</param>
/// <param name="members">The nodes in the view.</param>
internal sealed class NodeChangeRules(
    ClusterConfiguration active, ClusterConfiguration file, FailoverState state, IReadOnlyCollection<NodeId> members)
{
    /// <summary>The members that the change removes.</summary>
    public IEnumerable<NodeId> Leaving => members.Where(member => FindConfigured(member) is not null && file.FindNode(member) is null);

    /// <summary>The added nodes whose id is in standby, as that of a vacated member is.</summary>
    public IEnumerable<NodeConfiguration> ReturningInStandby =>
        file.Nodes.Where(node => FindConfigured(node.Id) is null && state.Standby.Contains(node.Id));

    /// <summary>
    /// Refuses to give another host the id of an absent node that may still run something. The new host would report that it runs nothing,
    /// and the cluster would take that as a fact about the old one.
    /// </summary>
    /// <param name="findFormer">Returns the last entry that a removed node had, or null if that is unknown.</param>
    public string? CheckReusedIds(Func<NodeId, NodeConfiguration?> findFormer) => (
        from absence in state.Awaited
        let next = file.FindNode(absence.Node)
        where next is not null
        let former = FindConfigured(absence.Node) ?? findFormer(absence.Node)
        where former?.Name != next.Name || !former.Links.Select(GetHost).Intersect(next.Links.Select(GetHost)).Any()
        select $"{next.Name} ({string.Join(", ", next.Links)}) would get the id {next.Id}, but the absent node with that id may still run "
            + $"resources or hold locks. Choose another id. Or, if that host is off for good, run mbr node confirm-down {next.Id} first.")
        .FirstOrDefault();

    /// <summary>Refuses to remove a member that runs a resource. The resource would stay there, and could no longer be fenced.</summary>
    public string? CheckVacated() => (
        from node in Leaving
        let name = active.FindNode(node)?.Name
        from resource in state.Resources
        where resource.Owner == node
        select $"{name} still runs {resource.Spec.Name}. Before you remove the node, run mbr node standby {name}.").FirstOrDefault();

    private static string GetHost(Settings.LinkAddress link) => link.Host;

    private NodeConfiguration? FindConfigured(NodeId id) => active.FindNode(id) is { IsNonVotingMember: false } node ? node : null;
}
