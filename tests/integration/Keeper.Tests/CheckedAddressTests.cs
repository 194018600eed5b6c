using Membership.KeeperContract;
using Membership.Namespaces;
using Target = Membership.KeeperContract.KeeperCommand.AddReadinessTarget;

namespace Membership.Keeper.Tests;

/// <summary>Tests the health check of a virtual IP on a standby, and during the restart of a unit in its group.</summary>
[Trait("Depth", "daemons")]
public sealed class CheckedAddressTests
{
    private const string Quick = """ "every_ms":20,"fall":2 """;

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(30);
    private static readonly NotReadyResource Down = new("web-ip", NotReadyCause.ServiceDown);

    [Fact]
    public async Task Standby_is_not_ready_until_its_service_is_back()
    {
        await using var server = new FakeHttpServer(FakeHttpServer.Status(200));
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.WatchReadinessAsync(CreateTarget(CreateSettings(server, Quick)));
        await WaitForRequestsAsync(server, 1);

        server.Response = FakeHttpServer.Status(503);
        await WaitUntilReportedAsync(daemon, Down);
        await keeper.WaitForLogAsync("web-ip: this node is not ready: health check");

        server.Response = FakeHttpServer.Status(200);
        await WaitUntilReportedAsync(daemon);
    }

    [Fact]
    public async Task Next_daemon_never_sees_a_dead_standby_as_ready()
    {
        await using var server = new FakeHttpServer(FakeHttpServer.Status(503));
        await using var keeper = await KeeperHarness.StartAsync();
        var target = CreateTarget(CreateSettings(server, """ "every_ms":3600000,"timeout_ms":3600000 """));
        await using (var first = await keeper.ConnectDaemonAsync())
        {
            await first.WatchReadinessAsync(target);
            await WaitUntilReportedAsync(first, Down);
        }

        server.Response = null;
        await using var next = await keeper.ConnectDaemonAsync();
        await next.WatchReadinessAsync(target);

        Assert.Equal([Down], (await next.WaitForEventAsync<KeeperEvent.Readiness>()).NotReady);
    }

    [Theory]
    [InlineData("127.0.0.1")]
    [InlineData("localhost")]
    public async Task Check_of_the_address_itself_says_nothing_about_a_standby(string host)
    {
        await using var own = new FakeHttpServer(FakeHttpServer.Status(503));
        await using var other = new FakeHttpServer(FakeHttpServer.Status(503));
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var port = own.Endpoint.Split(':')[1];
        var settings = $$$"""{"address":"127.0.0.1/8","health":{"http":"http://{{{host}}}:{{{port}}}/",{{{Quick}}}}}""";

        await daemon.WatchReadinessAsync(CreateTarget(settings) with { Name = "own" }, CreateTarget(CreateSettings(other, Quick)));
        await WaitForRequestsAsync(other, 20);

        await WaitUntilReportedAsync(daemon, Down);
        Assert.Empty(own.Requests);
    }

    [NetworkFact]
    public async Task Start_reveals_at_once_that_the_service_has_died_since_the_last_check()
    {
        using var network = new TwoHostNetwork();
        await using var server = network.CreateOnKeeperHost(static () => new FakeHttpServer(FakeHttpServer.Status(200)));
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        var settings = CreateSettings(server, """ "every_ms":3600000 """);
        await daemon.WatchReadinessAsync(CreateTarget(settings));
        await WaitForRequestsAsync(server, 1);
        server.Response = FakeHttpServer.Status(503);

        await daemon.StartResourceAsync("web-ip", 1, settings, type: "ip");

        await WaitUntilReportedAsync(daemon, Down);
    }

    [NetworkFact]
    public async Task Return_of_the_service_is_reported_after_the_address_has_failed()
    {
        using var network = new TwoHostNetwork();
        await using var server = network.CreateOnKeeperHost(static () => new FakeHttpServer(FakeHttpServer.Status(200)));
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        var settings = CreateSettings(server, Quick);
        await daemon.WatchReadinessAsync(CreateTarget(settings));
        await daemon.StartResourceAsync("web-ip", 1, settings, type: "ip");
        await daemon.WaitForRunningAsync(1);
        server.Response = FakeHttpServer.Status(503);
        await daemon.WaitForStoppedAsync(1);
        Assert.Empty(daemon.Events.OfType<KeeperEvent.PrerequisitesRestored>());

        server.Response = FakeHttpServer.Status(200);

        await daemon.WaitForEventAsync<KeeperEvent.PrerequisitesRestored>();
    }

    [SystemdFact]
    public async Task Address_outlasts_the_restart_of_its_unit_and_then_fails_for_a_dead_service()
    {
        using var network = new TwoHostNetwork();
        await using var server = network.CreateOnKeeperHost(static () => new FakeHttpServer(FakeHttpServer.Status(200)));
        using var systemd = await PrivateSystemd.StartAsync("db.service", "[Service]\nExecStart=/bin/sleep 1000\n");
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace, wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        var dirty = Path.Combine(keeper.Directory, "dirty");
        await File.WriteAllTextAsync(dirty, "");
        systemd.AddUnit(
            "db.service", $"[Service]\nExecStart=/bin/sleep 1000\nExecStop=/bin/sh -c 'while test -e {dirty}; do sleep 0.1; done'\n");
        var settings = CreateSettings(server, Quick, startTimeoutMs: 3000);
        await daemon.WatchReadinessAsync(new Target("db-ip", "ip", settings) { GroupUnits = ["db"] });

        // The unit keeps its process during the stop, so none of its own checks would notice the restart.
        await daemon.StartResourceAsync("db", 1, """{"unit":"db.service","check_interval_ms":3600000}""", 60_000, "systemd");
        await daemon.WaitForRunningAsync(1);
        await daemon.StartResourceAsync("db-ip", 2, settings, type: "ip");
        await daemon.WaitForRunningAsync(2);
        Assert.Equal(0, systemd.Systemctl("restart", "--no-block", "db.service").Code);
        server.Response = FakeHttpServer.Status(503);
        await WaitForRequestsAsync(server, server.Requests.Count + 200, orUntil: () => daemon.Events.OfType<KeeperEvent.Stopped>().Any());
        Assert.Empty(daemon.Events.OfType<KeeperEvent.Stopped>());

        File.Delete(dirty);

        Assert.Equal(RunFailureKind.CheckFailed, (await daemon.WaitForStoppedAsync(2)).Failure);
    }

    private static string CreateSettings(FakeHttpServer server, string schedule, int startTimeoutMs = 3_600_000) =>
        $$$"""
        {"address":"{{{TwoHostNetwork.VirtualIPv4}}}","start_timeout_ms":{{{startTimeoutMs}}},
        "health":{"http":"http://{{{server.Endpoint}}}/",{{{schedule}}}}}
        """;

    /// <summary>The interface is left out of the readiness check, because this host may have no route to the address.</summary>
    private static Target CreateTarget(string settings) =>
        new("web-ip", "ip", settings, StartsAfterOthers: true) { HasStandbyCheck = true };

    private static Task WaitUntilReportedAsync(FakeDaemonConnection daemon, params NotReadyResource[] expected) => Eventually.HoldsAsync(
        "the readiness report", WaitTimeout,
        () => daemon.Events.OfType<KeeperEvent.Readiness>().LastOrDefault()?.NotReady.SequenceEqual(expected) == true);

    private static Task WaitForRequestsAsync(FakeHttpServer server, int count, Func<bool>? orUntil = null) =>
        Eventually.HoldsAsync($"{count} requests", WaitTimeout, () => server.Requests.Count >= count || orUntil?.Invoke() == true);
}
