using Membership.Daemon.Access;

namespace Membership.Daemon.Tests.Access;

/// <summary>Tests the directory of the API socket.</summary>
public sealed class ApiSocketTests : IDisposable
{
    private readonly DirectoryInfo _parent = Directory.CreateTempSubdirectory("membership-socket-");

    [Fact]
    public void Users_who_get_a_role_later_can_enter_a_directory_that_the_daemon_has_made()
    {
        var directory = Path.Combine(_parent.FullName, "run");

        ApiSocket.PreparePath(Path.Combine(directory, "api.sock"));

        Assert.Equal("751", Convert.ToString((int)File.GetUnixFileMode(directory), 8));
    }

    public void Dispose() => _parent.Delete(recursive: true);
}
