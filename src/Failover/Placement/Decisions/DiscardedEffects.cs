using Membership.Links;

namespace Membership.Failover;

/// <summary>The effects of a node that only replays ordered operations. It has no keeper, no ring and no clients.</summary>
internal class DiscardedEffects : IFailoverEffects
{
    public static DiscardedEffects Instance { get; } = new();

    public IKeeperLink Keeper => NoKeeper.Instance;

    public void EndHoldDown(NodeId node) { }

    public void StopRenewingLeases() { }

    public virtual void SubmitOperation(ReadOnlySpan<byte> operation) { }

    public void OperationDone(ulong number) { }

    public void ResourcesChanged(FailoverState state) { }
}
