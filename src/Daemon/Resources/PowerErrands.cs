using System.Threading.Channels;
using Membership.Daemon.Configuration;
using Membership.Daemon.Ring;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Daemon.Resources;

/// <summary>Queues the node's fencing tasks for the keeper and returns their results to the node.</summary>
internal sealed class PowerErrands
{
    /// <summary>The queue capacity. There is at most one task per node. A task that does not fit is dropped without a result, and the node continues without it.</summary>
    private const int OrdersMax = 1024;

    private readonly Channel<Errand> _given = Channel.CreateBounded<Errand>(new BoundedChannelOptions(OrdersMax) { SingleReader = true, SingleWriter = true });

    /// <summary>Queues a fencing task. Called on the ring thread.</summary>
    /// <param name="breaks">The lapse count of the lease under which the task is issued, or null if the task needs no lease.</param>
    public void Give(PowerOrder order, long? breaks) => _given.Writer.TryWrite(new Errand(order, LeasePage.Now + (order.Within.Ticks * TimeSpan.NanosecondsPerTick), breaks));

    /// <summary>Executes queued tasks until cancelled or until the ring thread stops.</summary>
    public async Task RunAsync(RingHost host, KeeperPower power, CurrentConfiguration current, NodeId self, CancellationToken cancellationToken)
    {
        List<Task> under = [];
        try
        {
            await host.ActAsync(loop => loop.Node.OnPowerPlan(loop.Now, current.Value.PowerPlan(self), loop), cancellationToken);
            for (Task next = WaitAsync(cancellationToken); ;)
            {
                var done = await Task.WhenAny([next, .. under]);
                await done;
                if (under.Remove(done)) continue;
                while (_given.Reader.TryRead(out var errand)) under.Add(DoAsync(errand, host, power, current, cancellationToken));
                next = WaitAsync(cancellationToken);
            }
        }
        catch (Exception ends) when (ends is OperationCanceledException or RingStoppedException)
        {
            // The daemon is stopping. The keeper continues the tasks that it already has while the lease is valid.
        }
    }

    private Task<bool> WaitAsync(CancellationToken cancellationToken) => _given.Reader.WaitToReadAsync(cancellationToken).AsTask();

    private static async Task DoAsync(Errand errand, RingHost host, KeeperPower power, CurrentConfiguration current, CancellationToken cancellationToken)
    {
        var (order, until, breaks) = errand;
        var report = current.Value.Find(order.Node) is { } machine
            ? await power.AskAsync(KeeperPower.Order(machine, ActionOf(order.Deed), until, breaks) with { Hurries = order.IsUrgent }, cancellationToken)
            : new PowerReport(PowerState.Unknown, "the target node is no longer in this node's configuration", null);
        await host.ActAsync(loop => loop.Node.OnPower(loop.Now, order.Number, report.Answer, report.Reason, loop), cancellationToken);
    }

    private static PowerAction ActionOf(PowerDeed deed) => deed switch
    {
        PowerDeed.Ask => PowerAction.Status,
        PowerDeed.SwitchOff => PowerAction.Off,
        PowerDeed.SwitchOn => PowerAction.On,
        _ => throw new System.Diagnostics.UnreachableException($"unknown fence action: {deed}"),
    };

    private sealed record Errand(PowerOrder Order, long Until, long? Breaks);
}
