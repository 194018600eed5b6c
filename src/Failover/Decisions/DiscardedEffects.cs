using Membership.Links;

namespace Membership.Failover;

/// <summary>The effects of a node that only replays ordered operations. It has no keeper, no ring and no clients.</summary>
internal class DiscardedEffects : IFailoverEffects
{
    public static DiscardedEffects Instance { get; } = new();

    public void SendToKeeper(KeeperCommand command) { }

    public void EndHoldDown(NodeId node) { }

    public void OrderCopy(string name, ulong startNumber, ulong number, CopyOrder order) { }

    public void RunActivityProbe(ActivityProbe probe) { }

    public void KeeperKnown() { }

    public void StopRenewingLeases() { }

    public virtual void SubmitOperation(ReadOnlySpan<byte> operation) { }

    public void RunFenceOrder(FenceOrder order) { }

    public void OperationDone(ulong number) { }

    public void ResourcesChanged(FailoverState state) { }
}
