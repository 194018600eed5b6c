using Membership.Daemon.Ring;
using Membership.Daemon.State;

namespace Membership.Daemon.Resources;

/// <summary>Marks the node as unhealthy while its state disk is full, so that its resources move before the daemon has to stop.</summary>
internal sealed class StateDiskMonitor(RingHost host, string directory, TimeProvider time) : IDaemonModule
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
            var wasFull = false;
            for (var timer = new HousekeepingTimer(Interval, time); await timer.WaitForNextTickAsync(cancellationToken);)
            {
                var isFull = DiskSpace.GetFreeBytes(directory) < (wasFull ? RecoveredFromBytes : FullBelowBytes);
                if (isFull != wasFull) await host.InvokeAsync(loop => loop.Node.OnStateDisk(loop.Now, isFull, loop), cancellationToken);
                wasFull = isFull;
            }
        }
        catch (Exception exception) when (exception is OperationCanceledException or RingStoppedException)
        {
            // The daemon is stopping.
        }
    }
}
