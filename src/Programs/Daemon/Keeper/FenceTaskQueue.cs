using System.Threading.Channels;
using Membership.Configuration;
using Membership.Daemon.Ring;
using Membership.Daemon.Views;
using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Daemon.Keeper;

/// <summary>Queues the node's fencing tasks for the keeper and returns their results to the node.</summary>
internal sealed class FenceTaskQueue
{
    /// <summary>
    /// The queue capacity. There is at most one task per node. A task that does not fit is dropped without a result, and the node continues
    /// without it.
    /// </summary>
    private const int Capacity = 1024;

    private readonly Channel<FenceTask> _queue = Channel.CreateBounded<FenceTask>(
        new BoundedChannelOptions(Capacity) { SingleReader = true, SingleWriter = true });

    /// <summary>Queues a fencing task. Called on the ring thread.</summary>
    public void Enqueue(KeeperCommand.FenceOrder order) =>
        _queue.Writer.TryWrite(new FenceTask(order, LeasePage.MonotonicNowNs + (order.Within.Ticks * TimeSpan.NanosecondsPerTick)));

    /// <summary>Executes queued tasks until cancelled or until the ring thread stops.</summary>
    public async Task RunAsync(DaemonContext node, KeeperFencingClient fencingClient, CancellationToken cancellationToken)
    {
        var (host, current, self) = (node.Host, node.CurrentConfiguration, node.LocalNodeId);
        List<Task> running = [];
        try
        {
            await host.InvokeAsync(loop => loop.Node.OnPowerPlan(loop.Now, current.Value.CreateFencingPlan(self), loop), cancellationToken);
            for (Task next = WaitAsync(cancellationToken); ;)
            {
                var done = await Task.WhenAny([next, .. running]);
                await done;
                if (running.Remove(done)) continue;
                while (_queue.Reader.TryRead(out var fenceTask))
                    running.Add(ExecuteAsync(fenceTask, host, fencingClient, node.ConfigurationAtActiveVersion, cancellationToken));
                next = WaitAsync(cancellationToken);
            }
        }
        catch (Exception exception) when (exception is OperationCanceledException or RingStoppedException)
        {
            // The daemon is stopping. The keeper continues the tasks that it already has while the lease is valid.
        }
    }

    private Task<bool> WaitAsync(CancellationToken cancellationToken) => _queue.Reader.WaitToReadAsync(cancellationToken).AsTask();

    private static async Task ExecuteAsync(
        FenceTask fenceTask,
        RingHost host,
        KeeperFencingClient fencingClient,
        ClusterConfiguration configuration,
        CancellationToken cancellationToken)
    {
        var (order, deadline) = fenceTask;
        var report = configuration.FindNode(new NodeId(order.Node)) is { } machine
            ? await fencingClient.ExecuteAsync(
                KeeperFencingClient.CreateCommand(machine, order.Action, deadline, order.Breaks) with { Hurries = order.IsUrgent },
                cancellationToken)
            : new FenceDeviceResult(PowerStatus.Unknown, "the target node is no longer in this node's configuration", null);
        await host.InvokeAsync(loop => loop.Node.OnPower(loop.Now, order.Number, report.State, report.Reason, loop), cancellationToken);
    }

    private sealed record FenceTask(KeeperCommand.FenceOrder Order, long Deadline);
}
