using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Membership.Keeper.Addresses;
using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests virtual IPs that start and stop together.</summary>
[Trait("Depth", "daemons")]
public class AddressBatchTests
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [Fact]
    public void Stop_removes_an_ipv6_address_that_the_kernel_has_not_reported_yet()
    {
        var interfaces = new InterfaceMonitor(new InterfaceMemory("/nonexistent", static _ => { }));
        var (nic, address) = (interfaces.GetByName("lo"), IPAddress.Parse("fd98::100"));

        var removals = new AddressAssignment(interfaces, nic, address, 64, TimeProvider.System).ListRemovals();

        Assert.Equal([new AddressEntry(nic, address, 64)], removals);
    }

    [Fact]
    public async Task Removal_waits_for_an_address_whose_stop_has_been_requested()
    {
        var interfaces = new InterfaceMonitor(new InterfaceMemory("/nonexistent", static _ => { }));
        var time = new ObservedTimeProvider();
        var remover = new AddressRemover(interfaces, new VirtualMacDevices("/nonexistent", interfaces), time, static _ => { });
        var (early, late) = (CreateStop("fd98::100"), CreateStop("fd98::101"));
        remover.Expect(early.Assignment);
        remover.Expect(late.Assignment);

        var batch = remover.RemoveAsync(early);
        await Eventually.HoldsAsync("the batch to end or wait", WaitTimeout, () => batch.IsCompleted || !time.DueTimes.IsEmpty);

        Assert.Same(batch, remover.RemoveAsync(late));

        AddressStop CreateStop(string address) => new(
            new AddressAssignment(interfaces, interfaces.GetByName("lo"), IPAddress.Parse(address), 64, time), Task.CompletedTask,
            static () => false, Mac: null);
    }

    [NetworkFact]
    public async Task Addresses_that_fail_leave_the_batch_and_the_others_run()
    {
        using var network = new TwoHostNetwork();
        network.AddAddressToNeighbour("10.98.0.10/24");
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        network.RunIpCommand(1, "link", "add", "l4", "type", "veth", "peer", "name", "l5");
        foreach (var name in (string[])["l4", "l5"]) network.RunIpCommand(1, "link", "set", name, "up");
        network.RunProgramOnKeeperHost("sh", "-c", "echo 1 > /proc/sys/net/ipv6/conf/l4/disable_ipv6");
        ulong[] sound = [.. Enumerable.Range(11, 150).Select(static number => (ulong)number)];
        List<KeeperCommand> starts = [Start(10, "10.98.0.10/24"), .. sound.Select(static each => Start(each, $"10.98.0.{each}/24"))];
        starts.Insert(30, Start(200, "10.98.0.200/24", "missing"));
        starts.Insert(100, Start(201, "fd98::201/64", "l4"));

        await daemon.Connection.SendAllAsync(starts, CancellationToken.None);
        foreach (var each in sound) await daemon.WaitForRunningAsync(each);

        var addresses = network.RunIpCommand(1, "address");
        Assert.All(sound, each => Assert.Contains($" 10.98.0.{each}/24 ", addresses, StringComparison.Ordinal));
        Assert.True(network.IsReachable($"10.98.0.{sound[^1]}/24"));
        Assert.Equal(RunFailureKind.AddressInUse, (await daemon.WaitForStoppedAsync(10)).Failure);
        Assert.Equal(RunFailureKind.StartFailed, (await daemon.WaitForStoppedAsync(200)).Failure);
        Assert.StartsWith("cannot add fd98::201", (await daemon.WaitForStoppedAsync(201)).Reason, StringComparison.Ordinal);
        Assert.DoesNotContain(" 10.98.0.10/24 ", addresses, StringComparison.Ordinal);
    }

    [NetworkFact]
    public async Task Stops_that_follow_the_starts_at_once_leave_nothing_behind()
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        var starts = Enumerable.Range(100, 50).Select(static each => Start((ulong)each, $"10.98.0.{each}/24")).ToList();

        await daemon.Connection.SendAllAsync(
            [.. starts, .. starts.Select(static each => new KeeperCommand.Stop(each.Name, each.StartNumber))], CancellationToken.None);
        foreach (var each in starts) Assert.False((await daemon.WaitForStoppedAsync(each.StartNumber)).Failed);

        Assert.DoesNotMatch(@"10\.98\.0\.1\d\d/", network.RunIpCommand(1, "address"));
        Assert.DoesNotContain("membership_", network.RunProgramOnKeeperHost("nft", "list", "ruleset"), StringComparison.Ordinal);
    }

    [NetworkFact]
    public async Task Addresses_that_stop_together_reset_their_connections_and_no_others()
    {
        const int Port = 5432;
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        string[] addresses = ["10.98.0.100", "10.98.0.101", "fd98::101", "10.98.0.102", "fd98::102"];
        var starts = addresses.Select(static (each, index) => Start((ulong)index + 1, each)).ToList();
        await daemon.Connection.SendAllAsync(starts, CancellationToken.None);
        foreach (var each in starts) await daemon.WaitForRunningAsync(each.StartNumber);
        using var server = network.CreateOnKeeperHost(static () => TcpListener.Create(Port));
        server.Start();
        var clients = addresses.Select(each => network.ConnectFromNeighbour(IPAddress.Parse(each), Port)).ToList();
        using var staying = await server.AcceptSocketAsync();

        await StopAsync(daemon, starts[1..]);

        foreach (var client in clients[1..])
            await Assert.ThrowsAsync<SocketException>(() => client.ReceiveAsync(new byte[1]).WaitAsync(WaitTimeout));
        await staying.SendAsync(new byte[1]);
        Assert.Equal(1, await clients[0].ReceiveAsync(new byte[1]).WaitAsync(WaitTimeout));
        clients.ForEach(static client => client.Dispose());
    }

    [NetworkFact]
    public async Task Many_virtual_macs_survive_a_firewall_reload_and_a_keeper_restart_and_stop_together()
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        var starts = Enumerable.Range(100, 50).Select(static each => new KeeperCommand.Start(
            $"ip{each}", (ulong)each, "ip",
            $$"""{"address":"10.98.0.{{each}}/24","mac":"02:00:00:00:01:{{each:x2}}","mac_device":"vm.ip{{each}}"}""", 10_000)).ToList();
        await using (var first = await keeper.ConnectDaemonAsync())
        {
            await first.Connection.SendAllAsync(starts, CancellationToken.None);
            foreach (var each in starts) await first.WaitForRunningAsync(each.StartNumber);
        }

        network.RunProgramOnKeeperHost("nft", "flush", "ruleset");
        await keeper.WaitForLogAsync("restored the nftables guard");
        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        Assert.True(network.IsReachable("10.98.0.149"));
        await StopAsync(daemon, starts[1..]);

        var devices = network.RunIpCommand(1, "-o", "link", "show", "type", "macvlan").Trim().Split('\n');
        Assert.Contains("vm.ip100@", Assert.Single(devices), StringComparison.Ordinal);
        Assert.True(network.IsReachable("10.98.0.100"));
    }

    [NetworkFact]
    public void Transaction_for_500_virtual_macs_fits_and_a_rejected_one_leaves_the_connection_usable()
    {
        using var network = new TwoHostNetwork();
        using var filter = network.CreateOnKeeperHost(static () => new NftablesConnection());
        var tables = Enumerable.Range(0, 500).Select(static each =>
            GuardTable.ForMac(new GuardedMac(new PhysicalAddress([2, 0, 0, 0, (byte)(each >> 8), (byte)each]), "l0"), "test")).ToList();

        Assert.NotEqual(0, filter.Commit(GuardTable.BuildTransaction(tables.Select(static table => table.BuildDeleteLease()))));
        Assert.Equal(0, filter.Commit(GuardTable.BuildTransaction(tables.SelectMany(static table => table.BuildCreate()))));
        Assert.NotEqual(0, filter.Commit(GuardTable.BuildTransaction([tables[0].BuildDeleteLease(), tables[1].BuildAddLease(1000)])));

        Assert.Equal(tables.Count, filter.ListTables()?.Count(static table => table.Name.StartsWith("test_", StringComparison.Ordinal)));
    }

    private static async Task StopAsync(FakeDaemonConnection daemon, List<KeeperCommand.Start> starts)
    {
        await daemon.Connection.SendAllAsync(
            [.. starts.Select(static each => new KeeperCommand.Stop(each.Name, each.StartNumber))], CancellationToken.None);
        foreach (var each in starts) Assert.False((await daemon.WaitForStoppedAsync(each.StartNumber)).Failed);
    }

    private static KeeperCommand.Start Start(ulong number, string address, string nic = "l0") =>
        new($"ip{number}", number, "ip", $$"""{"address":"{{address}}","interface":"{{nic}}"}""", 10_000);
}
