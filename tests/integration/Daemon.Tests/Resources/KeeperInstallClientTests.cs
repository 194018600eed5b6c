using System.Net.Sockets;
using Membership.Daemon.Keeper;
using Membership.KeeperContract;
using Membership.Namespaces;
using Membership.Settings;
using Membership.Tests;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests installation requests against a keeper that the test plays.</summary>
public sealed class KeeperInstallClientTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("membership-install-").FullName;
    private readonly Socket _listener = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
    private readonly CancellationTokenSource _limit = new(InProcessCluster.WaitTimeout);
    private readonly TaskCompletionSource _launched = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public void Dispose()
    {
        _limit.Dispose();
        _listener.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public async Task Missing_keeper_is_launched_and_an_unanswered_request_is_repeated()
    {
        var installing = InstallAsync(10, TimeProvider.System);
        await _launched.Task.WaitAsync(_limit.Token);
        Listen();
        await (await AcceptAsync()).DisposeAsync();

        await using var keeper = await AcceptAsync();
        var line = await new LineReader(keeper).ReadAsync(_limit.Token) ?? throw new EndOfStreamException();
        await keeper.WriteAsync(KeeperJson.SerializeLine(new KeeperEvent.InstallResult(null)));

        Assert.Null(await installing);
        Assert.True(KeeperJson.TryRead(line.Span, out KeeperCommand? command, out _));
        Assert.Equal(["web.key"], Assert.IsType<KeeperCommand.Install>(command).KeyFiles);
    }

    [Theory]
    [InlineData(10)]
    [InlineData(KeeperDirectory.InstallBytesMax)]
    public async Task Rejection_is_reported_even_if_the_keeper_does_not_read_the_whole_request(int sizeBytes)
    {
        Listen();
        var installing = InstallAsync(sizeBytes, TimeProvider.System);

        await using (var keeper = await AcceptAsync())
            await keeper.WriteAsync(KeeperJson.SerializeLine(new KeeperEvent.Rejected("unknown message")));

        Assert.Equal("the keeper rejected the request: unknown message.", await installing);
    }

    [Fact]
    public async Task Frozen_keeper_causes_a_timeout_although_the_write_blocks()
    {
        Listen();
        var time = new ControlledClock();
        var installing = InstallAsync(KeeperDirectory.InstallBytesMax, time);
        await using var keeper = await AcceptAsync();
        await Eventually.HoldsAsync("the first bytes of the request", () => keeper.DataAvailable);

        var error = await time.AdvanceUntilCompletedAsync(installing, TimeSpan.FromSeconds(10));

        Assert.Contains("did not respond", error, StringComparison.Ordinal);
    }

    private Task<string?> InstallAsync(int sizeBytes, TimeProvider time) =>
        new KeeperInstallClient(_directory, static () => ["web.key"], () => _launched.TrySetResult(), time).InstallAsync(
            new ManagedDirectory(Path.Combine(_directory, "m.yaml")), new InstalledVersion(1, "a", "b"), new byte[sizeBytes],
            new Dictionary<string, byte[]>(), _limit.Token);

    private void Listen()
    {
        _listener.Bind(new UnixDomainSocketEndPoint(KeeperDirectory.GetSocketPath(_directory)));
        _listener.Listen();
    }

    private async Task<NetworkStream> AcceptAsync() => new(await _listener.AcceptAsync(_limit.Token), ownsSocket: true);
}
