using Membership.Daemon.Infrastructure;
using Membership.Daemon.State;
using Membership.Grpc.Unix;

namespace Membership.Daemon.Tests.State;

public sealed class StateLocationTests : IDisposable
{
    private static readonly uint OtherUser = UnixPeer.OwnUserId + 1;

    private readonly string _volume = Directory.CreateTempSubdirectory("membership-volume.").FullName;

    public StateLocationTests() => File.SetUnixFileMode(_volume, (UnixFileMode)0b111_111_111);

    private string Inner => Path.Join(_volume, "node");

    public void Dispose() => Directory.Delete(_volume, recursive: true);

    [Fact]
    public void World_writable_volume_gets_a_subdirectory_only_if_the_daemon_cannot_change_its_mode()
    {
        Assert.Equal(Inner, StateLocation.Resolve(_volume, OtherUser));
        Assert.Equal(_volume, StateLocation.Resolve(_volume));
    }

    [Fact]
    public void State_stays_where_it_is_when_the_mode_of_the_volume_changes()
    {
        StateDirectory.Open(Inner, acceptNewIdentity: false).Dispose();
        File.SetUnixFileMode(_volume, (UnixFileMode)0b111_000_000);
        Assert.Equal(Inner, StateLocation.Resolve(_volume));

        StateDirectory.Open(_volume, acceptNewIdentity: false).Dispose();
        File.SetUnixFileMode(_volume, (UnixFileMode)0b111_111_111);
        Assert.Equal(_volume, StateLocation.Resolve(_volume, OtherUser));
    }

    [Fact]
    public void Subdirectory_of_another_user_is_refused()
    {
        Directory.CreateDirectory(Inner);

        var refusal = Assert.Throws<DaemonStartException>(() => StateLocation.Resolve(_volume, OtherUser));

        Assert.Equal(ExitCode.BadStateDirectory, refusal.ExitCode);
    }
}
