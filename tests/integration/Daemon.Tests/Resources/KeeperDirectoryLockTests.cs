using Membership.Daemon.Infrastructure;
using Membership.Daemon.Keeper;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests that only one daemon at a time can use a keeper.</summary>
public sealed class KeeperDirectoryLockTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("membership-keeper-").FullName;

    [Fact]
    public void Second_daemon_on_the_same_keeper_fails_to_start_and_suggests_keeper_dir()
    {
        using (KeeperDirectoryLock.Acquire(_directory, static _ => null))
        {
            var refused = Assert.Throws<DaemonStartException>(() => KeeperDirectoryLock.Acquire(_directory, static _ => null));

            Assert.Equal(ExitCode.BadStateDirectory, refused.ExitCode);
            Assert.Contains(
                $"is already used by another membershipd (process {Environment.ProcessId})", refused.Message, StringComparison.Ordinal);
            Assert.Contains("--keeper-dir DIR", refused.Message, StringComparison.Ordinal);
        }

        using var next = KeeperDirectoryLock.Acquire(_directory, static _ => null);
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);
}
