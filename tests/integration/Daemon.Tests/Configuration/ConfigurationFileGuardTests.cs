using Membership.Daemon.Configuration;
using Microsoft.Extensions.Logging.Abstractions;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>Tests that the daemon closes its configuration file to other users.</summary>
public sealed class ConfigurationFileGuardTests : IDisposable
{
    private const UnixFileMode Closed = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead;

    private readonly string _file = Path.GetTempFileName();
    private readonly List<string> _keeperRequests = [];

    public void Dispose() => File.Delete(_file);

    [Fact]
    public async Task Owner_and_group_keep_their_permissions()
    {
        File.SetUnixFileMode(_file, Closed | UnixFileMode.OtherRead);

        await CheckAsync(_file);

        Assert.Equal(Closed, File.GetUnixFileMode(_file));
        Assert.Empty(_keeperRequests);
    }

    [Fact]
    public async Task Keeper_is_asked_if_the_daemon_may_not_change_the_mode()
    {
        const string unchangeable = "/proc/self/status";

        await CheckAsync(unchangeable);

        Assert.Equal([unchangeable], _keeperRequests);
    }

    private Task CheckAsync(string file) =>
        new ConfigurationFileGuard(file, AskKeeperAsync, NullLogger.Instance, TimeProvider.System).CheckAsync(CancellationToken.None);

    private Task<string?> AskKeeperAsync(string file, CancellationToken _)
    {
        _keeperRequests.Add(file);
        return Task.FromResult<string?>(null);
    }
}
