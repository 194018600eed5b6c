using Grpc.Core;
using Grpc.Health.V1;
using Membership.Daemon.Telemetry;
using Membership.Grpc.Server;
using Membership.Grpc.Unix;
using Membership.Namespaces;
using Membership.Tests;

namespace Membership.Daemon.Tests.Telemetry;

/// <summary>Tests the gRPC health service over a real socket.</summary>
public sealed class HealthApiTests
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(30);

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Each_health_check_can_be_queried_by_name_and_a_watch_reports_changes()
    {
        await using var node = await TelemetryTestNode.StartAsync(nodes: 3, queryTime: TimeProvider.System);
        await using var server = await ServeAsync(node, new HealthApi(node.Source, TimeProvider.System));
        using var channel = UnixChannel.Open(GetSocketPath(node));
        var client = new Health.HealthClient(channel);
        async Task<HealthCheckResponse.Types.ServingStatus> CheckStatusAsync(string name) =>
            (await client.CheckAsync(new HealthCheckRequest { Service = name })).Status;

        Assert.Equal(HealthCheckResponse.Types.ServingStatus.Serving, await CheckStatusAsync(""));
        Assert.Equal(HealthCheckResponse.Types.ServingStatus.Serving, await CheckStatusAsync("membership.v1.MembershipService"));
        Assert.Equal(HealthCheckResponse.Types.ServingStatus.Serving, await CheckStatusAsync("livez"));
        Assert.Equal(HealthCheckResponse.Types.ServingStatus.NotServing, await CheckStatusAsync("quorum"));
        Assert.Equal(HealthCheckResponse.Types.ServingStatus.NotServing, await CheckStatusAsync("links"));
        Assert.Equal(HealthCheckResponse.Types.ServingStatus.Serving, await CheckStatusAsync("disk"));
        var unknown = await Assert.ThrowsAsync<RpcException>(() => CheckStatusAsync("nonsense"));
        Assert.Equal(StatusCode.NotFound, unknown.StatusCode);

        using var watch = client.Watch(new HealthCheckRequest { Service = "livez" });
        Assert.True(await watch.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitTimeout));
        Assert.Equal(HealthCheckResponse.Types.ServingStatus.Serving, watch.ResponseStream.Current.Status);
        await node.Host.Freeze(TimeSpan.FromSeconds(4), CancellationToken.None);
        Assert.True(await watch.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitTimeout));
        Assert.Equal(HealthCheckResponse.Types.ServingStatus.NotServing, watch.ResponseStream.Current.Status);
        Assert.True(await watch.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitTimeout));
        Assert.Equal(HealthCheckResponse.Types.ServingStatus.Serving, watch.ResponseStream.Current.Status);
    }

    [Fact]
    public async Task Watch_of_an_unknown_check_gets_service_unknown_once_and_starts_no_polling()
    {
        await using var node = await TelemetryTestNode.StartAsync();
        var time = new ControlledClock();
        await using var server = await ServeAsync(node, new HealthApi(node.Source, time));
        using var channel = UnixChannel.Open(GetSocketPath(node));

        using var watch = new Health.HealthClient(channel).Watch(new HealthCheckRequest { Service = "nonsense" });

        Assert.True(await watch.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitTimeout));
        Assert.Equal(HealthCheckResponse.Types.ServingStatus.ServiceUnknown, watch.ResponseStream.Current.Status);
        Assert.False(watch.ResponseStream.MoveNext(CancellationToken.None).IsCompleted);
        Assert.Equal(0, time.PeriodicTimerCount);
    }

    [Fact]
    public async Task Watches_over_the_limit_are_rejected_until_another_watch_ends()
    {
        await using var node = await TelemetryTestNode.StartAsync();
        var api = new HealthApi(node.Source, TimeProvider.System);
        await using var server = await ServeAsync(node, api);
        using var channel = UnixChannel.Open(GetSocketPath(node));
        var client = new Health.HealthClient(channel);
        var watches = new List<AsyncServerStreamingCall<HealthCheckResponse>>();
        async Task<AsyncServerStreamingCall<HealthCheckResponse>> WatchAsync()
        {
            var watch = client.Watch(new HealthCheckRequest { Service = "nonsense" });
            Assert.True(await watch.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitTimeout));
            return watch;
        }

        while (watches.Count < HealthApi.WatchesMax) watches.Add(await WatchAsync());
        var refused = await Assert.ThrowsAsync<RpcException>(WatchAsync);
        watches[0].Dispose();
        await Eventually.HoldsAsync("the end of a watch", () => api.WatchCount < HealthApi.WatchesMax);
        watches.Add(await WatchAsync());

        Assert.Equal(StatusCode.ResourceExhausted, refused.StatusCode);
        Assert.Contains("256 streams, which is the limit", refused.Status.Detail, StringComparison.Ordinal);
        foreach (var watch in watches) watch.Dispose();
    }

    // Not null, because the path includes a directory.
    private static string GetSocketPath(TelemetryTestNode node) =>
        Path.Combine(Path.GetDirectoryName(node.Configuration.FilePath)!, "api.sock");

    private static Task<GrpcServer> ServeAsync(TelemetryTestNode node, HealthApi api) =>
        GrpcServer.StartAsync(
            new GrpcServerSettings { SocketPath = GetSocketPath(node) }, map => map.MapGrpcService(api), CancellationToken.None);
}
