using System.Text.Json.Nodes;
using Membership.Configuration;
using Membership.Daemon.Resources;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Quorum;
using Membership.ResourceTypes;

namespace Membership.Daemon.Keeper;

/// <summary>Describes the cluster's state for the keeper.</summary>
internal static class KeeperClusterState
{
    public static KeeperCommand.SetClusterState CreateCommand(
        string self, ClusterConfiguration configuration, ResolvedNames names, QuorumState? quorum, FailoverState state) => new(
        self, quorum?.IsQuorate ?? false,
        [
            .. configuration.Nodes.Select(node => new ClusterNodeState(
                node.Id.Value, node.Name, quorum?.Members.Any(member => member.Node == node.Id && member.IsPresent) ?? false,
                ResourceStateMapper.GetTransientAttributes(state, node.Id), node.Attributes,
                [.. names.GetAddresses(node).Select(static ip => ip.ToString())])),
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

    private static IReadOnlyDictionary<string, string> ReadParameters(ResourceSpec spec) =>
        (JsonNode.Parse(spec.Parameters ?? "{}") as JsonObject ?? []).ToDictionary(static each => each.Key, static each => $"{each.Value}");
}
