using Membership.Daemon.Infrastructure;
using Membership.Daemon.Resources;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests that only one daemon at a time can use a keeper.</summary>
public sealed class KeeperPlaceTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("membership-keeper-").FullName;

    [Fact]
    public void A_second_daemon_at_a_keeper_does_not_start_and_hears_what_to_do()
    {
        using (KeeperDirectoryLock.Acquire(_directory, static _ => null))
        {
            var refused = Assert.Throws<StartException>(() => KeeperDirectoryLock.Acquire(_directory, static _ => null));

            Assert.Equal(ExitCode.BadState, refused.ExitCode);
            Assert.Contains($"is already used by another membershipd (process {Environment.ProcessId})", refused.Message, StringComparison.Ordinal);
            Assert.Contains("--keeper-dir DIR", refused.Message, StringComparison.Ordinal);
        }

        using var next = KeeperDirectoryLock.Acquire(_directory, static _ => null);
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);
}
