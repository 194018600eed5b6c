using System.Threading.Channels;
using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper.Power;

/// <summary>All orders about the power of other machines: one at a time for each machine, none beyond its own time, and none beyond the lease by which it was given.</summary>
internal sealed class PowerOrders
{
    /// <summary>At the same time; one more is refused.</summary>
    private const int OrdersMax = 64;

    private static readonly StopReason LeaseIsOver = new("nothing was done: this node's lease is over", "was ended in the middle: this node's lease is over");

    private readonly string _directory;
    private readonly LeaseWatch _lease;
    private readonly Children _children;
    private readonly KeeperLog _log;
    private readonly Lock _gate = new();
    private readonly List<PowerJob> _running = [];
    private readonly Dictionary<string, PowerJob> _last = [];   // by the machine
    private ulong _runs;

    /// <param name="directory">The keeper's.</param>
    public PowerOrders(string directory, LeaseWatch lease, Children children, KeeperLog log)
    {
        (_directory, _lease, _children, _log) = (directory, lease, children, log);
        lease.Ended += LetGo;
    }

    /// <summary>Something goes on that has to end with the lease.</summary>
    public bool IsLeased
    {
        get
        {
            lock (_gate) return _running.Any(static order => order.Command.Breaks is not null);
        }
    }

    /// <summary>Kills what an earlier keeper has left.</summary>
    public Task EndEarlierAsync() => AgentPrograms.EndEarlierAsync(_directory);

    /// <summary>Does what is ordered, and answers. The same order again is not done again, and not answered.</summary>
    /// <param name="from">Takes the answer, if it is still there.</param>
    public async Task AnswerAsync(KeeperCommand.Power command, ChannelWriter<KeeperEvent> from)
    {
        var order = new PowerJob(command, from);
        if (!TryAdd(order, out var earlier, out var run)) return;
        // Nobody waits for the answer to a question when the machine is to be switched.
        if (command.Action != PowerAction.Status) Stop(each => each.Command.Node == command.Node && each.Command.Action == PowerAction.Status, new StopReason("the question gave way to an order to switch this machine"));
        _lease.Wake();
        // Looked at when its end is watched for: an end in between is seen by one of the two.
        if (!IsCovered(order)) order.Stop(LeaseIsOver);
        var running = order.RunAsync(earlier, _directory, run, _children);
        await ((Task)running).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Remove(order);   // also after an exception, or it would count against OrdersMax for ever
        var answer = await running;
        if (command.Action != PowerAction.Status || answer.Silent is not null) _log.Say($"power of {command.Node}: {command.Action}: {answer.State}: {answer.Reason}");
        from.TryWrite(answer);
    }

    /// <summary>Nobody hears the answers any more. What the cluster ordered goes on as long as the lease does.</summary>
    public void Lose(ChannelWriter<KeeperEvent> from) => Stop(order => order.From == from && order.Command.Breaks is null, new StopReason("who asked is gone"));

    /// <summary>The keeper ends.</summary>
    public Task EndAsync()
    {
        Stop(static _ => true, new StopReason("the keeper ends"));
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
                order.From.TryWrite(new KeeperEvent.Powered(number, PowerState.Unknown, $"nothing was done: {OrdersMax} other orders go on"));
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

    /// <summary>Of the thread that watches the lease.</summary>
    private void LetGo() => Stop(order => !IsCovered(order), LeaseIsOver);

    private void Stop(Func<PowerJob, bool> which, StopReason reason)
    {
        List<PowerJob> found;
        lock (_gate) found = [.. _running.Where(which)];
        found.Reverse();   // those that wait first: the end of an earlier one would let them begin
        foreach (var order in found) order.Stop(reason);
    }
}
