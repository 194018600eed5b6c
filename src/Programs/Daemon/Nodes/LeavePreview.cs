using Membership.Failover;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Proto = Membership.V1;

namespace Membership.Daemon.Nodes;

/// <summary>Predicts which resources a clean stop of this node takes down. Captured on the ring thread, and evaluated on another.</summary>
internal sealed record LeavePreview(QuorumState Quorum, bool KeepsQuorum, FailoverState Resources, Forecast? Forecast)
{
    public static LeavePreview Capture(MembershipNode node, Instant now) => new(
        node.Quorum, node.IsQuorateWithout([node.Self]) && !node.DoOthersNeedDoubtfulWitness(now), node.Resources, node.FailoverForecast);

    public Proto.PreviewLeaveResponse ToProto()
    {
        NodeId[] members = [.. from member in Quorum.View?.Members ?? [] select member.Node];
        var response = new Proto.PreviewLeaveResponse { EndsQuorum = Quorum.IsQuorate && !KeepsQuorum && members.Length > 1 };
        if (Forecast is null) return response;

        // A node that leaves cleanly releases its resources as for a standby.
        NodeId[] releasing = KeepsQuorum ? [Resources.Self] : members;
        var (after, _) = Forecast.After(members, Quorum, [.. releasing.Select(static node => new Operation.Standby(node, IsOn: true))]);
        response.Stopping.Add(ListServed(Resources).Except(ListServed(after)));
        return response;
    }

    private static IEnumerable<string> ListServed(FailoverState state) =>
        from resource in state.Resources
        where resource.Owner is not null && (resource.Spec.Replication is null || resource.Spec.IsPrimaryRole)
        select resource.Spec.ConfiguredName;
}
