using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Mounts;

/// <summary>Ensures that a resource starts on its mounted file systems, and not on the directories beneath them.</summary>
/// <remarks>Until it is disposed, the guard keeps the mount points open, so that an unmount in the middle of the start fails.</remarks>
internal sealed class MountGuard : IDisposable
{
    /// <summary>The time in which the daemon learns of a missing mount and cancels the start, so that only the mount fails.</summary>
    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>A file system that hangs is mounted all the same, so the start goes ahead after this time.</summary>
    private static readonly TimeSpan OpenTimeout = TimeSpan.FromSeconds(1);

    private readonly Task<int[]> _descriptors;

    private MountGuard(IReadOnlyList<string> mountPoints) => _descriptors = Task.Factory.StartNew(
        () => mountPoints.Select(static path => FileCalls.Open(path, FileCalls.PathOnly | FileCalls.CloseOnExec, 0)).ToArray(),
        CancellationToken.None, TaskCreationOptions.LongRunning | TaskCreationOptions.RunContinuationsAsynchronously,
        TaskScheduler.Default);

    /// <summary>Waits until something is mounted at each mount point. Returns null if there are no mount points.</summary>
    /// <param name="onMissing">Called repeatedly with a mount point at which nothing is mounted.</param>
    /// <exception cref="ResourceException">A mount is still missing at the end of the wait.</exception>
    public static async Task<MountGuard?> AcquireAsync(
        IReadOnlyList<string> mountPoints, Action<string> onMissing, TimeProvider time, CancellationToken cancellationToken)
    {
        if (mountPoints.Count == 0) return null;
        for (var since = time.GetTimestamp(); ; await Task.Delay(PollInterval, time, cancellationToken))
        {
            var guard = new MountGuard(mountPoints);
            string? missing;
            try
            {
                await Task.WhenAny(guard._descriptors.WaitAsync(OpenTimeout, time, cancellationToken));
                cancellationToken.ThrowIfCancellationRequested();
                var table = MountTable.Read();
                missing = mountPoints.FirstOrDefault(path => table.FindAt(path) is null);
            }
            catch
            {
                guard.Dispose();
                throw;
            }

            if (missing is null) return guard;
            guard.Dispose();
            if (time.GetElapsedTime(since) >= WaitLimit)
                throw new ResourceException($"was not started, because nothing is mounted at {missing}");
            onMissing(missing);
        }
    }

    public void Dispose() => CloseAsync().LogOnFailure("closing the mount points of a start");

    private async Task CloseAsync()
    {
        foreach (var descriptor in (await _descriptors).Where(static descriptor => descriptor >= 0)) _ = Libc.Close(descriptor);
    }
}
