using System.Threading.Channels;
using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper.Fencing;

/// <summary>
/// Executes fencing operations, one at a time for each target node. An operation never outlasts its deadline or the lease under which it
/// was requested.
/// </summary>
internal sealed class FenceExecutor
{
    /// <summary>The maximum number of concurrent fencing operations. Further requests are rejected.</summary>
    private const int OperationsMax = 64;

    private static readonly FenceAbortReason LeaseExpiredReason =
        new("no action was taken: this node's lease has expired", "was aborted while in progress: this node's lease has expired");

    private readonly string _directory;
    private readonly LeaseMonitor _lease;
    private readonly ChildProcesses _children;
    private readonly KeeperLog _log;
    private readonly TimeProvider _time;
    private readonly Lock _gate = new();
    private readonly List<FenceJob> _runningJobs = [];
    private readonly Dictionary<string, FenceJob> _latestJobByNode = [];   // The latest operation for each target node.
    private ulong _lastOperationId;

    /// <param name="directory">The keeper's runtime directory.</param>
    public FenceExecutor(string directory, LeaseMonitor lease, ChildProcesses children, KeeperLog log, TimeProvider time)
    {
        _time = time;
        (_directory, _lease, _children, _log) = (directory, lease, children, log);
        lease.Expired += OnLeaseExpired;
    }

    /// <summary>Whether an operation is running that must be aborted when the lease expires.</summary>
    public bool DependsOnLease
    {
        get
        {
            lock (_gate) return _runningJobs.Any(static job => job.Command.Breaks is not null);
        }
    }

    /// <summary>Kills fence agents left running by a previous keeper.</summary>
    public Task KillOrphanedAgentsAsync() => FenceAgentProcesses.KillOrphansAsync(_directory, _time);

    /// <summary>
    /// Executes a fencing command and sends the result. A duplicate of the node's latest command is ignored and gets no response.
    /// </summary>
    /// <param name="from">Receives the result, if the connection is still open.</param>
    public async Task HandleAsync(KeeperCommand.Fence command, ChannelWriter<KeeperEvent> from)
    {
        var job = new FenceJob(command, from, _time);
        if (!TryAddJob(job, out var earlier, out var operationId)) return;
        // An on or off request supersedes pending status queries for the same node.
        if (command.Action != FenceAction.QueryStatus)
            AbortJobsWhere(
                each => each.Command.Node == command.Node && each.Command.Action == FenceAction.QueryStatus,
                new FenceAbortReason("the status query was superseded by a request to switch the node's power"));
        _lease.Wake();
        // Check the lease after waking the lease monitor, so that an expiry in between is caught by one of the two.
        if (!IsCoveredByLease(job)) job.Abort(LeaseExpiredReason);
        var running = job.RunAsync(earlier, _directory, operationId, _children);
        await ((Task)running).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        RemoveJob(job);   // Also after an exception, or the job would count against OperationsMax forever.
        var result = await running;
        if (command.Action != FenceAction.QueryStatus || result.Silent is not null)
            _log.WriteLine($"fencing {command.Node}: action {command.Action}, power state {result.State}: {result.Reason}");
        from.TryWrite(result);
    }

    /// <summary>
    /// Aborts the operator-requested operations of a closed connection. Operations requested by the cluster continue while the lease is
    /// valid.
    /// </summary>
    public void OnDisconnected(ChannelWriter<KeeperEvent> from) =>
        AbortJobsWhere(job => job.Requester == from && job.Command.Breaks is null, new FenceAbortReason("the requester disconnected"));

    /// <summary>Aborts all operations because the keeper is shutting down, and waits for them to finish.</summary>
    public Task ShutDownAsync()
    {
        AbortJobsWhere(static _ => true, new FenceAbortReason("the keeper is shutting down"));
        lock (_gate) return Task.WhenAll(_runningJobs.Select(static job => job.Completion));
    }

    private bool TryAddJob(FenceJob job, out Task earlier, out ulong operationId)
    {
        lock (_gate)
        {
            (earlier, operationId) = (Task.CompletedTask, ++_lastOperationId);
            var (number, node) = (job.Command.Number, job.Command.Node);
            if (_latestJobByNode.TryGetValue(node, out var last) && last.Requester == job.Requester && last.Command.Number == number)
                return false;
            if (_runningJobs.Count >= OperationsMax)
            {
                job.Requester.TryWrite(new KeeperEvent.FenceResult(
                    number, PowerStatus.Unknown, $"no action was taken: {OperationsMax} other fencing operations are in progress"));
                return false;
            }

            earlier = Task.WhenAll(_runningJobs.Where(each => each.Command.Node == node).Select(static each => each.Completion));
            _latestJobByNode[node] = job;
            _runningJobs.Add(job);
            return true;
        }
    }

    private void RemoveJob(FenceJob job)
    {
        lock (_gate) _runningJobs.Remove(job);
    }

    private bool IsCoveredByLease(FenceJob job) => job.Command.Breaks is not { } expiryCount || _lease.IsValidSince(expiryCount);

    /// <summary>Aborts the operations that the lease no longer covers. Called on the lease monitor's thread.</summary>
    private void OnLeaseExpired() => AbortJobsWhere(job => !IsCoveredByLease(job), LeaseExpiredReason);

    private void AbortJobsWhere(Func<FenceJob, bool> predicate, FenceAbortReason reason)
    {
        List<FenceJob> found;
        lock (_gate) found = [.. _runningJobs.Where(predicate)];
        found.Reverse();   // Abort queued operations first, or aborting an earlier one would let them start.
        foreach (var job in found) job.Abort(reason);
    }
}
