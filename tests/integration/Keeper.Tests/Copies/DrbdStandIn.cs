using System.Diagnostics;
using System.Net;
using Membership.KeeperContract;

namespace Membership.Keeper.Tests.Copies;

/// <summary>Runs a keeper whose DRBD programs are <c>drbd_standin</c>, and plays its daemon for the resource <c>disk</c> on n1.</summary>
internal sealed class DrbdStandIn : IAsyncDisposable
{
    public const ulong CopyStart = 1, RoleStart = 2, Identity = 0xABCDEF1234;

    private const string Settings = """{"resource":"r0"}""";

    private readonly string _directory = Directory.CreateTempSubdirectory("drbd").FullName;
    private ulong _lastOrder;

    public KeeperHarness Keeper { get; private set; } = null!;   // set by StartAsync

    public FakeDaemonConnection Daemon { get; private set; } = null!;   // set by StartAsync

    /// <summary>One value of the stand-in's state, or null if its file is missing.</summary>
    public string? this[string name]
    {
        get => File.Exists(GetPath(name)) ? File.ReadAllText(GetPath(name)) : null;
        set
        {
            File.WriteAllText(GetPath("next"), value);
            File.Move(GetPath("next"), GetPath(name), overwrite: true);
            if (value is null) File.Delete(GetPath(name));
        }
    }

    /// <summary>Starts the keeper. DRBD is down, has safe settings, and will find a peer that is in sync.</summary>
    public static async Task<DrbdStandIn> StartAsync()
    {
        var drbd = new DrbdStandIn();
        foreach (var program in new[] { "drbdadm", "drbdsetup", "drbdmeta", "dmesg", "modprobe" })
        {
            var script = Path.Combine(AppContext.BaseDirectory, "drbd_standin");
            drbd[program] = $"#!/bin/sh\nexec /usr/bin/python3 -S '{script}' '{drbd._directory}' {program} \"$@\"\n";
            File.SetUnixFileMode(drbd.GetPath(program), UnixFileMode.UserRead | UnixFileMode.UserExecute);
        }

        drbd.Keeper = await KeeperHarness.StartAsync(wrapperCommand: ["env", $"PATH={drbd._directory}"]);
        drbd["handler"] = $"{Path.Combine(AppContext.BaseDirectory, "drbd-fence-peer")} {drbd.Keeper.Directory}";
        drbd["dump.xml"] = FormatDump(drbd["handler"]!);   // just set
        (drbd["metadata"], drbd["disk"], drbd["peer"], drbd["calls"]) =
            ($"{Identity:X16}", "UpToDate", "Secondary UpToDate Established", "");
        await drbd.ConnectAsync();
        return drbd;
    }

    public Task StartCopyAsync() => Daemon.StartResourceAsync("disk@n1", CopyStart, Settings, stopTimeoutMs: 500, type: "drbd");

    /// <summary>Starts the hold of the role, and promotes the copy. The primary is closed afterwards.</summary>
    public async Task<KeeperEvent.CopyObserved> PromoteAsync(ulong identity = Identity)
    {
        await Daemon.StartResourceAsync("disk", RoleStart, Settings, stopTimeoutMs: 500, type: "drbd");
        await Daemon.WaitForEventAsync<KeeperEvent.CopyObserved>(static status => status.RoleStart == RoleStart);
        return await OrderAsync(CopyAction.Promote, new CopyReference(1, identity));
    }

    /// <summary>Sets the wait set of the primary, which also opens it.</summary>
    public Task<KeeperEvent.CopyObserved> WaitForCopiesAsync(params CopyReference[] copies) =>
        OrderAsync(CopyAction.WaitFor, waitSet: new CopyWaitSet(copies, MayAcknowledgeAlone: true));

    /// <summary>Sends an order, and returns the first observation after it has ended.</summary>
    public async Task<KeeperEvent.CopyObserved> OrderAsync(CopyAction action, CopyReference? copy = null, CopyWaitSet? waitSet = null)
    {
        var order = new KeeperCommand.OrderCopy("disk", CopyStart, ++_lastOrder, action, RoleStart, copy, Branch: 7, waitSet);
        Assert.True(await Daemon.Connection.SendAsync(order, CancellationToken.None));
        return await Daemon.WaitForEventAsync<KeeperEvent.CopyObserved>(status => status.LastOrder == order.Number && !status.IsBusy);
    }

    public async Task<CopyObservation> ObserveAsync(Func<CopyObservation, bool> condition) =>
        (await Daemon.WaitForEventAsync<KeeperEvent.CopyObserved>(status => condition(status.Data))).Data;

    /// <summary>Calls the fence-peer handler, as the kernel does when a primary loses its peer. Returns its exit code.</summary>
    public async Task<int> CallHandlerAsync()
    {
        var start = new ProcessStartInfo("/bin/sh", ["-c", this["handler"] ?? ""]) { Environment = { ["DRBD_RESOURCE"] = "r0" } };
        using var handler = Process.Start(start)!;   // never null: Process.Start throws on failure
        await handler.WaitForExitAsync();
        return handler.ExitCode;
    }

    public async Task RestartKeeperAsync()
    {
        await Keeper.KillKeeperAsync();
        await Daemon.DisposeAsync();
        await Keeper.StartKeeperAsync();
        await ConnectAsync();
    }

    public async ValueTask DisposeAsync()
    {
        this["open"] = null;
        await Daemon.DisposeAsync();
        await Keeper.DisposeAsync();
        Directory.Delete(_directory, recursive: true);
    }

    private async Task ConnectAsync()
    {
        Daemon = await Keeper.ConnectDaemonAsync();
        Dictionary<string, string> none = [];
        var cluster = new KeeperCommand.SetClusterState(
            "n1", IsQuorate: true, [new(1, "n1", true, none, none), new(2, "n2", true, none, none)],
            [new("disk@n1", "drbd"), new("disk@n2", "drbd")]);
        Assert.True(await Daemon.Connection.SendAsync(cluster, CancellationToken.None));
    }

    private string GetPath(string name) => Path.Combine(_directory, name);

    private static string FormatDump(string handler) => $"""
        <config file="/etc/drbd.conf">
            <common>
                <section name="net"><option name="protocol" value="C"/></section>
                <section name="disk"><option name="fencing" value="resource-and-stonith"/></section>
                <section name="handlers"><option name="fence-peer" value="{handler}"/></section>
            </common>
            <resource name="r0" conf-file-line="/etc/drbd.d/r0.res:1">
                <host name="{Dns.GetHostName()}">
                    <volume vnr="0">
                        <device minor="0">/dev/drbd0</device><disk>/dev/local/web</disk><meta-disk>internal</meta-disk>
                    </volume>
                </host>
                <host name="peer"/>
            </resource>
        </config>
        """;
}
