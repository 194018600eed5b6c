using System.Threading.Channels;
using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper.Power;

/// <summary>Executes fencing operations, one at a time for each target node. An operation never outlasts its deadline or the lease under which it was requested.</summary>
internal sealed class PowerOrders
{
    /// <summary>The maximum number of concurrent fencing operations. Further requests are rejected.</summary>
    private const int OrdersMax = 64;

    private static readonly StopReason LeaseIsOver = new("no action was taken: this node's lease has expired", "was aborted while in progress: this node's lease has expired");

    private readonly string _directory;
    private readonly LeaseWatch _lease;
    private readonly Children _children;
    private readonly KeeperLog _log;
    private readonly Lock _gate = new();
    private readonly List<PowerJob> _running = [];
    private readonly Dictionary<string, PowerJob> _last = [];   // The latest operation for each target node.
    private ulong _runs;

    /// <param name="directory">The keeper's runtime directory.</param>
    public PowerOrders(string directory, LeaseWatch lease, Children children, KeeperLog log)
    {
        (_directory, _lease, _children, _log) = (directory, lease, children, log);
        lease.Ended += LetGo;
    }

    /// <summary>Whether an operation is running that must be aborted when the lease expires.</summary>
    public bool IsLeased
    {
        get
        {
            lock (_gate) return _running.Any(static order => order.Command.Breaks is not null);
        }
    }

    /// <summary>Kills fence agents left running by a previous keeper.</summary>
    public Task EndEarlierAsync() => AgentPrograms.EndEarlierAsync(_directory);

    /// <summary>Executes a fencing command and sends the result. A duplicate of the node's latest command is ignored and gets no response.</summary>
    /// <param name="from">Receives the result, if the connection is still open.</param>
    public async Task AnswerAsync(KeeperCommand.Power command, ChannelWriter<KeeperEvent> from)
    {
        var order = new PowerJob(command, from);
        if (!TryAdd(order, out var earlier, out var run)) return;
        // An on or off request supersedes pending status queries for the same node.
        if (command.Action != PowerAction.Status) Stop(each => each.Command.Node == command.Node && each.Command.Action == PowerAction.Status, new StopReason("the status query was superseded by a request to switch the node's power"));
        _lease.Wake();
        // Check the lease after waking the lease monitor, so that an expiry in between is caught by one of the two.
        if (!IsCovered(order)) order.Stop(LeaseIsOver);
        var running = order.RunAsync(earlier, _directory, run, _children);
        await ((Task)running).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Remove(order);   // Also after an exception, or the job would count against OperationsMax forever.
        var answer = await running;
        if (command.Action != PowerAction.Status || answer.Silent is not null) _log.Say($"fencing {command.Node}: action {command.Action}, power state {answer.State}: {answer.Reason}");
        from.TryWrite(answer);
    }

    /// <summary>Aborts the operator-requested operations of a closed connection. Operations requested by the cluster continue while the lease is valid.</summary>
    public void Lose(ChannelWriter<KeeperEvent> from) => Stop(order => order.From == from && order.Command.Breaks is null, new StopReason("the requester disconnected"));

    /// <summary>Aborts all operations because the keeper is shutting down, and waits for them to finish.</summary>
    public Task EndAsync()
    {
        Stop(static _ => true, new StopReason("the keeper is shutting down"));
        lock (_gate) return Task.WhenAll(_running.Select(static order => order.Ended));
    }

    private bool TryAdd(PowerJob order, out Task earlier, out ulong run)
    {
        lock (_gate)
        {
            (earlier, run) = (Task.CompletedTask, ++_runs);
            var (number, node) = (order.Command.Number, order.Command.Node);
            if (_last.TryGetValue(node, out var last) && last.From == order.From && last.Command.Number == number) return false;
            if (_running.Count >= OrdersMax)
            {
                order.From.TryWrite(new KeeperEvent.Powered(number, PowerState.Unknown, $"no action was taken: {OrdersMax} other fencing operations are in progress"));
                return false;
            }

            earlier = Task.WhenAll(_running.Where(each => each.Command.Node == node).Select(static each => each.Ended));
            _last[node] = order;
            _running.Add(order);
            return true;
        }
    }

    private void Remove(PowerJob order)
    {
        lock (_gate) _running.Remove(order);
    }

    private bool IsCovered(PowerJob order) => order.Command.Breaks is not { } breaks || _lease.Lasts(breaks);

    /// <summary>Aborts the operations that the lease no longer covers. Called on the lease monitor's thread.</summary>
    private void LetGo() => Stop(order => !IsCovered(order), LeaseIsOver);

    private void Stop(Func<PowerJob, bool> which, StopReason reason)
    {
        List<PowerJob> found;
        lock (_gate) found = [.. _running.Where(which)];
        found.Reverse();   // Abort queued operations first, or aborting an earlier one would let them start.
        foreach (var order in found) order.Stop(reason);
    }
}
