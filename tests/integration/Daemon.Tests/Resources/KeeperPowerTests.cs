using System.Threading.Channels;
using Membership.Daemon.Configuration;
using Membership.Daemon.Resources;
using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests the daemon's fence commands to the keeper, and the results when the keeper does not respond.</summary>
public class KeeperPowerTests
{
    private static readonly NodeConfiguration Machine = new("n2", new NodeId(2), [], 1)
    {
        Fence = [[new FenceDevice("fence_apc", new Dictionary<string, string> { ["plug"] = "3" }, "/secret", TimeSpan.FromSeconds(10), false)]],
    };

    private readonly HandTime _time = new();
    private readonly Channel<KeeperCommand.Fence> _sent = Channel.CreateUnbounded<KeeperCommand.Fence>();

    [Fact]
    public async Task An_answer_is_for_its_order_and_is_remembered()
    {
        var power = Connected();
        var first = power.ExecuteAsync(Machine, PowerAction.Status, CancellationToken.None);
        var second = power.ExecuteAsync(Machine, PowerAction.Off, CancellationToken.None);
        var (asked, switched) = (await _sent.Reader.ReadAsync(), await _sent.Reader.ReadAsync());
        power.HandleResponse(new KeeperEvent.FenceResult(switched.Number, PowerState.Off, "says off"));
        Assert.Equal(new FenceDeviceResult(PowerState.Off, "says off", null), await second);
        power.HandleResponse(new KeeperEvent.FenceResult(asked.Number, PowerState.Unknown, "does not answer", "fence_apc"));

        Assert.Equal((PowerAction.Status, PowerAction.Off), (asked.Action, switched.Action));
        Assert.Equal(await first, power.GetLastResult("n2"));
        Assert.Equal("fence_apc", (await first).UnresponsiveDevices);
        Assert.Equal(TimeSpan.Zero, power.GetTimeSinceResponse("n2"));
        Assert.Null(power.GetTimeSinceResponse("n3"));
    }

    [Fact]
    public async Task An_order_has_the_devices_of_the_file_and_an_end_of_its_own()
    {
        var before = LeasePage.Now;
        var asking = Connected().ExecuteAsync(Machine, PowerAction.Status, CancellationToken.None);
        var order = await _sent.Reader.ReadAsync();

        var device = Assert.Single(Assert.Single(order.Levels));
        Assert.Equal(("n2", "fence_apc", "3", "/secret", 10_000), (order.Node, device.Agent, device.Parameters["plug"], device.SecretFile, device.TimeoutMs));
        Assert.InRange(order.Until, before + 10_000_000_000, LeasePage.Now + 10_000_000_000);
        Assert.Null(order.Breaks);
        Assert.False(asking.IsCompleted);
    }

    [Fact]
    public async Task A_keeper_that_is_not_there_lost_or_older_leaves_it_unknown_with_that_reason()
    {
        var power = new KeeperFencingClient(_time);
        Assert.Equal("the local keeper is not connected", (await power.ExecuteAsync(Machine, PowerAction.Status, CancellationToken.None)).Reason);

        power.OnConnected(null);
        Assert.Contains("Restart membership-keeper", (await power.ExecuteAsync(Machine, PowerAction.Status, CancellationToken.None)).Reason, StringComparison.Ordinal);

        power.OnConnected(Send);
        var lost = power.ExecuteAsync(Machine, PowerAction.Status, CancellationToken.None);
        await _sent.Reader.ReadAsync();
        power.OnDisconnected();
        Assert.Equal(new FenceDeviceResult(PowerState.Unknown, "the connection to the local keeper was lost before it responded", null), await lost);
        Assert.Null(power.GetLastResult("n2"));
    }

    [Fact]
    public async Task A_frozen_keeper_is_waited_for_no_longer_than_its_order_lasts()
    {
        var asking = Connected().ExecuteAsync(Machine, PowerAction.Off, CancellationToken.None);
        await _sent.Reader.ReadAsync();
        while (!asking.IsCompleted)
        {
            _time.Pass(TimeSpan.FromSeconds(13));
            await Task.Yield();
        }

        Assert.Equal(new FenceDeviceResult(PowerState.Unknown, "the request to the local keeper timed out", null), await asking);
    }

    private KeeperFencingClient Connected()
    {
        var power = new KeeperFencingClient(_time);
        power.OnConnected(Send);
        return power;
    }

    private ValueTask<bool> Send(KeeperCommand command, CancellationToken cancellationToken) => ValueTask.FromResult(_sent.Writer.TryWrite((KeeperCommand.Fence)command));
}
