using Membership.Daemon.Resources.Consumers;
using Membership.Daemon.State;
using Membership.KeeperContract;

namespace Membership.Daemon.Keeper;

/// <summary>The daemon's files in the keeper directory.</summary>
internal sealed record KeeperFiles(LeasePage Lease, ConsumerResourceRunner? Consumers, InheritanceStore Inheritance);

/// <summary>
/// This daemon's exclusive lock on the keeper directory. A keeper must serve only one daemon: a second daemon would stop the resources that
/// it does not know and overwrite the lease.
/// </summary>
internal sealed class KeeperDirectoryLock : IDisposable
{
    private const string LockSubdirectoryName = "daemon";

    private readonly DurableDirectory _lock;

    private KeeperDirectoryLock(DurableDirectory lockedDirectory, KeeperFiles files) => (_lock, Files) = (lockedDirectory, files);

    /// <summary>The open files of the directory. The <see cref="LocalKeeper"/> that receives them closes them.</summary>
    public KeeperFiles Files { get; }

    /// <summary>Creates the keeper directory if it does not exist yet, and locks it.</summary>
    /// <param name="createConsumerHost">
    /// Creates the component that does the keeper's job for resources served by client applications.
    /// </param>
    /// <exception cref="DaemonStartException">
    /// Another daemon has locked the directory (exit code 65), or the directory is unusable (exit code 74).
    /// </exception>
    public static KeeperDirectoryLock Acquire(string directory, Func<LeasePage, ConsumerResourceRunner?> createConsumerHost)
    {
        DurableDirectory? lockedDirectory = null;
        LeasePage? lease = null;
        try
        {
            Directory.CreateDirectory(directory, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
            lockedDirectory = DurableDirectory.Open(
                Path.Combine(directory, LockSubdirectoryName), "new", "", out var owner)
                ?? throw new DaemonStartException(
                    ExitCode.BadStateDirectory,
                    $"{directory}: this keeper is already used by another membershipd (process {owner}). "
                    + "A keeper can serve only one daemon. "
                    + "Fix: start a separate keeper with membership-keeper --dir DIR, and start this daemon with --keeper-dir DIR.");
            lease = LeasePage.Create(KeeperDirectory.GetLeasePath(directory));
            var inheritance =
                new InheritanceStore(directory, InheritanceStore.GetHostBootId(), lease.ReadDeadline() > LeasePage.MonotonicNowNs);
            return new KeeperDirectoryLock(lockedDirectory, new KeeperFiles(lease, createConsumerHost(lease), inheritance));
        }
        catch (Exception unusable) when (unusable is IOException or UnauthorizedAccessException or StateDirectoryException)
        {
            lease?.Dispose();
            lockedDirectory?.Dispose();
            throw new DaemonStartException(
                ExitCode.InputOutput,
                $"the keeper directory {directory} cannot be used: {unusable.Message.TrimEnd()} "
                + "Choose another directory with --keeper-dir DIR.");
        }
    }

    /// <summary>Releases the directory, so that another daemon can lock it.</summary>
    public void Dispose() => _lock.Dispose();
}
