namespace Membership.Failover;

/// <summary>The host's connection to the local keeper.</summary>
public interface IKeeperLink
{
    /// <summary>
    /// Sends a command to the local keeper, after <see cref="KeeperCommand.BindToLease"/>. The responses go to
    /// <see cref="FailoverNode.OnKeeperEvent"/>.
    /// </summary>
    void Send(KeeperCommand command);

    /// <summary>Gives the keeper an order for a local copy. The result goes to <see cref="FailoverNode.OnCopyStatus"/>.</summary>
    /// <param name="name">The name of the resource, without the node.</param>
    /// <param name="startNumber">The start of the copy.</param>
    /// <param name="number">The number of the order, which increases within one start.</param>
    /// <param name="order">The order.</param>
    void OrderCopy(string name, ulong startNumber, ulong number, CopyOrder order);

    /// <summary>
    /// Tells the keeper to run a probe. Each is answered through <see cref="FailoverNode.OnActivityProbeResult"/>, unless the host reports
    /// the loss of the keeper first.
    /// </summary>
    void RunActivityProbe(ActivityProbe probe);

    /// <summary>Tells the keeper to operate a node's fence devices. The result goes to <see cref="FailoverNode.OnFenceResult"/>.</summary>
    void RunFenceOrder(FenceOrder order);

    /// <summary>
    /// Reports that all members know what the keeper holds, so its lease may be renewed from now on. Until then, the lease that an earlier
    /// daemon run gave it is left to expire. Precedes the first command to the keeper, and may be repeated.
    /// </summary>
    void KeeperKnown();
}

/// <summary>The link of a host that has no keeper. Such a node is never given a resource.</summary>
public sealed class NoKeeper : IKeeperLink
{
    public static NoKeeper Instance { get; } = new();

    public void Send(KeeperCommand command) { }

    public void OrderCopy(string name, ulong startNumber, ulong number, CopyOrder order) { }

    public void RunActivityProbe(ActivityProbe probe) { }

    public void RunFenceOrder(FenceOrder order) { }

    public void KeeperKnown() { }
}
