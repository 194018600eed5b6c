using System.Threading.Channels;
using Membership.Configuration;
using Membership.Daemon.Keeper;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Tests;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests the daemon's fence commands to the keeper, and the results when the keeper does not respond.</summary>
public class KeeperFencingClientTests
{
    private static readonly NodeConfiguration Target = new("n2", new NodeId(2), [], 1)
    {
        FencingLevels =
            [[new FenceDevice("fence_apc", new Dictionary<string, string> { ["plug"] = "3" }, "/secret", TimeSpan.FromSeconds(10), false)]],
    };

    private readonly ControlledClock _time = new();
    private readonly Channel<KeeperCommand.Fence> _sent = Channel.CreateUnbounded<KeeperCommand.Fence>();

    [Fact]
    public async Task Response_is_matched_to_its_command_and_kept_as_the_last_result()
    {
        var client = CreateConnectedClient();
        var first = client.ExecuteAsync(Target, FenceAction.QueryStatus, CancellationToken.None);
        var second = client.ExecuteAsync(Target, FenceAction.PowerOff, CancellationToken.None);
        var (statusCommand, offCommand) = (await _sent.Reader.ReadAsync(), await _sent.Reader.ReadAsync());
        client.HandleResponse(new KeeperEvent.FenceResult(offCommand.Number, PowerStatus.Off, "says off"));
        Assert.Equal(new FenceDeviceResult(PowerStatus.Off, "says off", null), await second);
        client.HandleResponse(new KeeperEvent.FenceResult(statusCommand.Number, PowerStatus.Unknown, "does not answer", "fence_apc"));

        Assert.Equal((FenceAction.QueryStatus, FenceAction.PowerOff), (statusCommand.Action, offCommand.Action));
        Assert.Equal(await first, client.GetLastResult("n2"));
        Assert.Equal("fence_apc", (await first).UnresponsiveDevices);
        Assert.Equal(TimeSpan.Zero, client.GetTimeSinceResponse("n2"));
        Assert.Null(client.GetTimeSinceResponse("n3"));
    }

    [Fact]
    public async Task Fence_command_carries_the_configured_devices_and_a_deadline()
    {
        var before = LeasePage.MonotonicNowNs;
        var pending = CreateConnectedClient().ExecuteAsync(Target, FenceAction.QueryStatus, CancellationToken.None);
        var command = await _sent.Reader.ReadAsync();

        var device = Assert.Single(Assert.Single(command.Levels));
        Assert.Equal(
            ("n2", "fence_apc", "3", "/secret", 10_000),
            (command.Node, device.Agent, device.Parameters["plug"], device.SecretFile, device.TimeoutMs));
        Assert.InRange(command.Until, before + 10_000_000_000, LeasePage.MonotonicNowNs + 10_000_000_000);
        Assert.Null(command.Breaks);
        Assert.False(pending.IsCompleted);
    }

    [Fact]
    public async Task Missing_or_disconnected_keeper_gives_an_unknown_state_with_the_reason()
    {
        var client = new KeeperFencingClient(_time);
        Assert.Equal(
            "the local keeper is not connected",
            (await client.ExecuteAsync(Target, FenceAction.QueryStatus, CancellationToken.None)).Reason);

        client.OnConnected(Send);
        var lost = client.ExecuteAsync(Target, FenceAction.QueryStatus, CancellationToken.None);
        await _sent.Reader.ReadAsync();
        client.OnDisconnected();
        Assert.Equal(
            new FenceDeviceResult(PowerStatus.Unknown, "the connection to the local keeper was lost before it responded", null),
            await lost);
        Assert.Null(client.GetLastResult("n2"));
    }

    [Fact]
    public async Task Request_to_a_frozen_keeper_times_out_after_the_commands_deadline()
    {
        var pending = CreateConnectedClient().ExecuteAsync(Target, FenceAction.PowerOff, CancellationToken.None);
        await _sent.Reader.ReadAsync();
        await _time.AdvanceUntilCompletedAsync(pending, TimeSpan.FromSeconds(13));

        Assert.Equal(new FenceDeviceResult(PowerStatus.Unknown, "the request to the local keeper timed out", null), await pending);
    }

    private KeeperFencingClient CreateConnectedClient()
    {
        var client = new KeeperFencingClient(_time);
        client.OnConnected(Send);
        return client;
    }

    private ValueTask<bool> Send(KeeperCommand command, CancellationToken cancellationToken) =>
        ValueTask.FromResult(_sent.Writer.TryWrite((KeeperCommand.Fence)command));
}
