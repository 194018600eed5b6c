using Membership.Daemon.Resources;
using Membership.Failover;
using Membership.KeeperContract;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests how the node's activity probes become keeper scans.</summary>
public sealed class KeeperScanClientTests
{
    private static readonly KeeperEvent.Inventory Current = new([], "1", SupportsMaintenance: true, ReportsInactive: true);
    private static readonly ActivityProbe Probe = new(1, [new ResourceSpec("db", "script", "{}")]);
    private static readonly KeeperCommand[] ProbeCommands =
        [new KeeperCommand.AddScanTarget("db", "script", "{}"), new KeeperCommand.Scan(101)];

    private readonly List<KeeperCommand> _sent = [];

    [Fact]
    public void Probe_is_answered_once_and_only_by_its_own_scan()
    {
        var client = new KeeperScanClient(Current, 100, _sent.Add);
        var scan = new KeeperEvent.ScanResult(101, ["web"], [], ["db"]);

        client.Request(Probe);
        Tick(client, 10);

        Assert.Equal(ProbeCommands, _sent);
        Assert.Null(client.HandleResult(scan with { Number = Probe.Number }));
        Assert.True(client.HandleResult(scan) is { Number: 1, Inactive: ["db"], Active: ["web"] });
        Assert.Null(client.HandleResult(scan));
    }

    [Fact]
    public void Older_keeper_is_asked_again_and_reports_nothing_as_inactive()
    {
        var client = new KeeperScanClient(new KeeperEvent.Inventory([], "1"), 100, _sent.Add);

        client.Request(Probe);
        Tick(client, 2);

        Assert.Equal([.. ProbeCommands, .. ProbeCommands], _sent);
        Assert.True(client.HandleResult(new KeeperEvent.ScanResult(101, ["db"])) is { Inactive: [], Active: ["db"] });
    }

    [Fact]
    public void Probe_covers_nothing_if_the_keeper_cannot_scan()
    {
        var client = new KeeperScanClient(new KeeperEvent.Inventory([]), 100, _sent.Add);

        client.Request(Probe);

        Assert.False(client.IsProbeInFlight);
        Assert.True(client.OnTick() is { Number: 1, Inactive: [], Active: [] });
        Assert.Empty(_sent);
    }

    [Fact]
    public void Empty_scan_is_requested_only_when_the_node_has_stopped_probing()
    {
        var client = new KeeperScanClient(Current, 100, _sent.Add);
        client.Request(Probe);
        client.HandleResult(new KeeperEvent.ScanResult(101, []));

        Tick(client, 3);
        Assert.Equal(ProbeCommands, _sent);
        Tick(client, 1);

        Assert.Equal([.. ProbeCommands, new KeeperCommand.Scan(102)], _sent);
        Assert.Null(client.HandleResult(new KeeperEvent.ScanResult(102, [])));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Hold_is_sent_only_to_a_keeper_that_supports_maintenance(bool isSupported)
    {
        using var feed = new ResourceOutputRouter(null);
        var commands = feed.ResetCommandQueue();
        feed.OnKeeperConnected(Current with { SupportsMaintenance = isSupported });

        feed.EnqueueResourceHold("db", 7, isOnHold: true);
        feed.OnKeeperLost();
        feed.EnqueueResourceHold("db", 7, isOnHold: false);

        Assert.Equal(isSupported ? new KeeperCommand.SetMaintenance("db", 7, true) : null, commands.TryRead(out var sent) ? sent : null);
        Assert.False(commands.TryRead(out _));
    }

    private static void Tick(KeeperScanClient client, int count)
    {
        for (var i = 0; i < count; i++) Assert.Null(client.OnTick());
    }
}
