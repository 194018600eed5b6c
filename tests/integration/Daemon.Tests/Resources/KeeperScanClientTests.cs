using Membership.Daemon.Keeper;
using Membership.KeeperContract;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests how the node's activity probes become keeper scans.</summary>
public sealed class KeeperScanClientTests
{
    private static readonly KeeperCommand.Scan Probe = new(7);
    private static readonly KeeperCommand[] ProbeCommands = [new KeeperCommand.Scan(1)];

    private readonly List<KeeperCommand> _sent = [];

    [Fact]
    public void Probe_is_answered_once_and_only_by_its_own_scan()
    {
        var client = new KeeperScanClient(_sent.Add);
        var scan = new KeeperEvent.ScanResult(1, ["web"], [], ["db"]);

        client.Request(Probe);
        Tick(client, 10);

        Assert.Equal(ProbeCommands, _sent);
        Assert.Null(client.HandleResult(scan with { Number = Probe.Number }));
        Assert.True(client.HandleResult(scan) is { Number: 7, Inactive: ["db"], Active: ["web"] });
        Assert.Null(client.HandleResult(scan));
    }

    [Fact]
    public void Empty_scan_is_requested_only_when_the_node_has_stopped_probing()
    {
        var client = new KeeperScanClient(_sent.Add);
        client.Request(Probe);
        client.HandleResult(new KeeperEvent.ScanResult(1, []));

        Tick(client, 3);
        Assert.Equal(ProbeCommands, _sent);
        Tick(client, 1);

        Assert.Equal([.. ProbeCommands, new KeeperCommand.Scan(2)], _sent);
        Assert.Null(client.HandleResult(new KeeperEvent.ScanResult(2, [])));
    }

    private static void Tick(KeeperScanClient client, int count)
    {
        for (var i = 0; i < count; i++) client.OnTick();
    }
}
