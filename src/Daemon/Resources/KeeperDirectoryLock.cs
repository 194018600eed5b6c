using Membership.Daemon.Resources.Consumers;
using Membership.Daemon.State;
using Membership.KeeperContract;

namespace Membership.Daemon.Resources;

/// <summary>
/// This daemon's exclusive lock on the keeper directory. A keeper must serve only one daemon: a second daemon would stop the resources that
/// it does not know and overwrite the lease.
/// </summary>
internal sealed class KeeperDirectoryLock : IDisposable
{
    private const string LockSubdirectoryName = "daemon";

    private readonly DurableDirectory _lock;

    private KeeperDirectoryLock(DurableDirectory lockedDirectory, ResourceOutputRouter feed) => (_lock, Feed) = (lockedDirectory, feed);

    /// <summary>
    /// The feed that writes the shared lease page, from which the keeper learns how long this node may hold its resources.
    /// </summary>
    public ResourceOutputRouter Feed { get; }

    /// <summary>Creates the keeper directory if it does not exist yet, and locks it.</summary>
    /// <param name="createConsumerHost">
    /// Creates the component that does the keeper's job for resources served by client applications.
    /// </param>
    /// <exception cref="DaemonStartException">
    /// Another daemon has locked the directory (exit code 65), or the directory is unusable (exit code 74).
    /// </exception>
    public static KeeperDirectoryLock Acquire(string directory, Func<LeasePage, ConsumerResourceRunner?> createConsumerHost)
    {
        try
        {
            Directory.CreateDirectory(directory, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
            var lockedDirectory = DurableDirectory.Open(
                Path.Combine(directory, LockSubdirectoryName), "new", "Choose another directory with --keeper-dir DIR.", out var owner)
                ?? throw new DaemonStartException(
                    ExitCode.BadStateDirectory,
                    $"{directory}: this keeper is already used by another membershipd (process {owner}). "
                    + $"A keeper can serve only one daemon, so this daemon will not start. "
                        + "Fix: start a separate keeper with membership-keeper --dir DIR, and start this daemon with --keeper-dir DIR.");
            var lease = LeasePage.Create(KeeperDirectory.GetLeasePath(directory));
            return new KeeperDirectoryLock(
                lockedDirectory,
                new ResourceOutputRouter(
                    lease, createConsumerHost(lease),
                    new ConfirmedDownStore(Path.Combine(directory, ConfirmedDownStore.FileName), ConfirmedDownStore.GetHostBootId())));
        }
        catch (Exception unusable) when (unusable is IOException or UnauthorizedAccessException)
        {
            throw new DaemonStartException(
                ExitCode.InputOutput,
                $"the keeper directory {directory} cannot be used: {unusable.Message} Choose another directory with --keeper-dir DIR.");
        }
    }

    /// <summary>Releases the directory, so that another daemon can lock it.</summary>
    public void Dispose()
    {
        Feed.Dispose();
        _lock.Dispose();
    }
}
