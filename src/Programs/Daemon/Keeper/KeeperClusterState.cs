using System.Text.Json.Nodes;
using Membership.Configuration;
using Membership.Daemon.Configuration;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;
using Membership.ResourceTypes;

namespace Membership.Daemon.Resources;

/// <summary>Describes the cluster's state for the keeper.</summary>
internal static class KeeperClusterState
{
    public static KeeperCommand.SetClusterState CreateCommand(
        string self, ClusterConfiguration configuration, ResolvedNames names, QuorumState? quorum, FailoverState state) => new(
        self, quorum?.IsQuorate ?? false,
        [
            .. configuration.Nodes.Select(node => new ClusterNodeState(
                node.Id.Value, node.Name, quorum?.Members.Any(member => member.Node == node.Id && member.IsPresent) ?? false,
                GetTransientAttributes(state, node.Id), node.Attributes, [.. names.GetAddresses(node).Select(static ip => ip.ToString())])),
        ],
        [
            .. state.Resources.Select(resource => new ClusterResourceState(
                resource.Spec.Name, resource.Spec.Type,
                resource.Spec.FindSettings<OcfSettings>()?.Agent,
                resource.Owner is { } owner ? configuration.NameOf(owner) : null, resource.State == ResourceState.Running,
                resource.State == ResourceState.Failed, resource.Spec.IsPrimaryRole)),
        ],
        configuration.Resources.Where(static spec => spec is { Capabilities: ResourceDescriptor<PostgresSettings>, IsPrimaryRole: true })
            .ToDictionary(static spec => spec.Name, ReadParameters));

    /// <summary>Returns a member's transient attributes. Outside a primary view they are out of date, so there are none.</summary>
    public static Dictionary<string, string> GetTransientAttributes(FailoverState state, NodeId node) =>
        state.IsPrimary && state.Attributes.TryGetValue(node, out var attributes)
            ? attributes.DistinctBy(static each => each.Name)
                .TakeLast(TransientAttributeLimits.CountMax)   // the daemon's own mark may exceed the limit
                .ToDictionary(static each => each.Name, static each => each.Value)
            : [];

    private static IReadOnlyDictionary<string, string> ReadParameters(ResourceSpec spec) =>
        (JsonNode.Parse(spec.Parameters ?? "{}") as JsonObject ?? []).ToDictionary(static each => each.Key, static each => $"{each.Value}");
}
