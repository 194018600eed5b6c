using Membership.Node;
using Membership.Replication;

namespace Membership.Requests;

/// <summary>Wakes lock watches when the lock table or its availability has changed. Used on the thread that owns the node.</summary>
/// <remarks>The lock table knows nothing of watches. While no watch is waiting, <see cref="RaiseIfChanged"/> is one null check.</remarks>
public sealed class LockChangeSignal
{
    private TaskCompletionSource? _changed;
    private TableVersion _seen;

    /// <summary>Returns a task that completes at the first change after this call. Continuations run on the thread pool.</summary>
    public Task WaitForChange(MembershipNode node)
    {
        RaiseIfChanged(node);
        _seen = ReadVersion(node);
        return (_changed ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
    }

    /// <summary>Wakes the waiting watches if there was a change. The host calls this after each batch of inputs.</summary>
    public void RaiseIfChanged(MembershipNode node)
    {
        if (_changed is null || ReadVersion(node) == _seen) return;
        _changed.SetResult();
        _changed = null;
    }

    private static TableVersion ReadVersion(MembershipNode node) => new(
        node.LockTablePosition, node.Locks.HasCurrentTableInPrimaryView, node.Locks.EarlierLeasesExpired, node.Quorum.IsQuorate,
        node.IsReceivingLockSnapshot, node.Locks.HasCurrentTableInPrimaryView ? 0 : node.NodesBlockingLocks.Count, node.AreLocksRecovering);

    /// <summary>The inputs of <see cref="LockListing.List"/>.</summary>
    private readonly record struct TableVersion(
        LogPosition Position, bool IsCurrent, bool EarlierLeasesExpired, bool IsQuorate, bool IsReceivingSnapshot, int BlockingNodes,
        bool IsRecovering);
}
