using Membership.Failover;
using Proto = Membership.V1;

namespace Membership.Testing;

/// <summary>Converts a test node's resource state to API messages, with the fields that apply to consumers.</summary>
internal static class TestResourceMapper
{
    public static Proto.ResourceTable ToProto(TestNode node, FailoverState state) => new()
    {
        Resources = { state.Resources.Select(resource => ToProto(state, resource)) },
        Nodes =
        {
            node.World.Nodes.Select(other => new Proto.ResourceNode
            {
                Node = other.Id.Value,
                Name = ProtoConverter.FormatNodeName(other.Id),
                Present = node.Members.Contains(other.Id.Value),
                Standby = state.Standby.Contains(other.Id),
            }),
        },
        Quorate = state.IsPrimary || (state.Resources.Count == 0 && node.ProtocolStack.Quorum.IsQuorate),
        Clear = state.IsClear,
        Era = state.Position.Era,
        Place = state.Position.Step,
    };

    public static Proto.ResourceStatus ToProto(FailoverState state, ResourceStatus resource)
    {
        var isKnown = state.IsPrimary || state.LocalResources.Contains(resource.Spec.Name);
        return new Proto.ResourceStatus
        {
            Name = resource.Spec.Name,
            Type = resource.Spec.Type,
            State = isKnown ? Enum.Parse<Proto.ResourceState>(resource.State.ToString()) : Proto.ResourceState.Unknown,
            Reason = isKnown ? resource.Reason.ToString() : "state unknown because this partition has no quorum or is synchronizing",
            Code = isKnown ? resource.Code : ReasonCodes.NoQuorum,
            Owner = resource.Owner?.Value ?? 0u,
            Wanted = resource.Wanted?.Value ?? 0u,
            MovedTo = resource.MovedTo?.Value ?? 0u,
            Hold = resource.StartNumber,
            Stopped = resource.IsStopped,
            Held = resource.IsHeld,
            Exclusive = resource.Spec.Exclusive,
            HeldOn = resource.HeldOn?.Value ?? 0u,
            NeedsOperator = resource.NeedsOperator,
            Failures =
            {
                resource.Failures.Select(static each =>
                    new Proto.ResourceFailures { Node = each.Key.Value, Count = (uint)each.Value.Count, Reason = each.Value.Reason }),
            },
        };
    }
}
