namespace Membership.Failover;

/// <summary>The host's connection to the local keeper.</summary>
public interface IKeeperLink
{
    /// <summary>
    /// Sends a command to the local keeper, after <see cref="KeeperCommand.BindToLease"/>. The responses go to
    /// <see cref="FailoverNode.OnKeeperEvent"/>, except for those of three commands:
    /// <list type="bullet">
    /// <item><see cref="KeeperCommand.OrderCopy"/> is answered through <see cref="FailoverNode.OnCopyStatus"/>.</item>
    /// <item>
    /// <see cref="KeeperCommand.Scan"/> is answered through <see cref="FailoverNode.OnActivityProbeResult"/>, unless the host reports the
    /// loss of the keeper first.
    /// </item>
    /// <item><see cref="KeeperCommand.FenceOrder"/> is answered exactly once, through <see cref="FailoverNode.OnFenceResult"/>.</item>
    /// </list>
    /// </summary>
    void Send(KeeperCommand command);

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

    public void KeeperKnown() { }
}
