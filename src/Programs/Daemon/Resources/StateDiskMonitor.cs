using Membership.Daemon.Ring;
using Membership.Daemon.State;

namespace Membership.Daemon.Resources;

/// <summary>Marks the node as unhealthy while its state disk is full or hangs, so that its resources move while it can act.</summary>
internal sealed class StateDiskMonitor(RingHost host, string directory, DiskProbe probe, TimeProvider time) : IDaemonModule
{
    /// <summary>Above the size of the reserve, so that the disk still counts as full after that has been released.</summary>
    private const long FullBelowBytes = 2 * SpaceReserve.Bytes;

    private const long RecoveredFromBytes = 2 * FullBelowBytes;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    IEnumerable<Task> IDaemonModule.Start(CancellationToken cancellationToken) => [RunAsync(cancellationToken)];

    private async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            var (wasFull, wasHung) = (false, false);
            for (var timer = new HousekeepingTimer(Interval, time); await timer.WaitForNextTickAsync(cancellationToken);)
            {
                await probe.PollAsync();
                var (isFull, isHung) = (DiskSpace.GetFreeBytes(directory) < (wasFull ? RecoveredFromBytes : FullBelowBytes), probe.IsHung);
                if ((isFull, isHung) == (wasFull, wasHung)) continue;
                await host.InvokeAsync(loop => loop.Node.OnStateDisk(loop.Now, isFull, isHung, loop), cancellationToken);
                (wasFull, wasHung) = (isFull, isHung);
            }
        }
        catch (Exception exception) when (exception is OperationCanceledException or RingStoppedException)
        {
            // The daemon is stopping.
        }
    }
}
