using System.Collections.Concurrent;
using System.Diagnostics;
using Grpc.Core;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Metrics;
using Membership.Daemon.State;
using Membership.Daemon.Telemetry;
using Membership.Daemon.Tests.Access;
using Membership.Daemon.Tests.State;
using Membership.Daemon.Tests.Telemetry;
using Membership.Grpc.Server;
using Membership.Grpc.Unix;
using Membership.V1;
using Status = Grpc.Core.Status;

namespace Membership.Daemon.Tests.Metrics;

/// <summary>Tests the metrics that do not come from the ring: gRPC calls, certificates and the disk.</summary>
public sealed class CallMetricTests
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(30);

    [Fact]
    public async Task Completed_calls_are_timed_by_method_and_status_and_active_calls_are_counted_by_method()
    {
        await using var node = await TelemetryTestNode.StartAsync();
        await using var server = await ServeAsync(node);
        using var channel = UnixChannel.Open(node.GetFilePath("api.sock"));
        var client = new MembershipService.MembershipServiceClient(channel);

        await client.GetStatusAsync(new GetStatusRequest());
        await client.GetStatusAsync(new GetStatusRequest());
        using var refused = client.Multicast();
        await Assert.ThrowsAsync<RpcException>(() => refused.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitTimeout));
        using var watch = client.WatchViews(new WatchViewsRequest());
        Assert.True(await watch.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitTimeout));
        var (_, page) = await node.GetAsync("metrics");

        const string Service = "membership.v1.MembershipService";
        Assert.Contains(
            $"\nrpc_server_call_duration_seconds_count{{method=\"{Service}/GetStatus\",status=\"OK\"}} 2\n", page,
            StringComparison.Ordinal);
        Assert.Contains(
            $"\nrpc_server_call_duration_seconds_count{{method=\"{Service}/Multicast\",status=\"PERMISSION_DENIED\"}} 1\n", page,
            StringComparison.Ordinal);
        Assert.DoesNotContain($"duration_seconds_count{{method=\"{Service}/WatchViews\"", page, StringComparison.Ordinal);
        Assert.Contains($"\nrpc_server_call_active{{method=\"{Service}/WatchViews\"}} 1\n", page, StringComparison.Ordinal);
        Assert.Contains($"\nrpc_server_call_active{{method=\"{Service}/GetStatus\"}} 0\n", page, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Each_completed_call_produces_a_child_span_of_the_clients_span()
    {
        await using var node = await TelemetryTestNode.StartAsync();
        await using var server = await ServeAsync(node);
        using var channel = UnixChannel.Open(node.GetFilePath("api.sock"));
        var client = new MembershipService.MembershipServiceClient(channel);
        var caller = new ActivityContext(ActivityTraceId.CreateRandom(), ActivitySpanId.CreateRandom(), ActivityTraceFlags.Recorded);
        var spans = new BlockingCollection<Activity>();
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name == DaemonVersion.Product,
            Sample = (ref ActivityCreationOptions<ActivityContext> _) => ActivitySamplingResult.AllDataAndRecorded,
            ActivityStopped = span =>
            {
                if (span.TraceId == caller.TraceId) spans.Add(span);   // ignore the spans of tests that run in parallel
            },
        };
        ActivitySource.AddActivityListener(listener);
        Metadata headers = new() { { "traceparent", $"00-{caller.TraceId}-{caller.SpanId}-01" } };

        await client.GetStatusAsync(new GetStatusRequest(), headers);
        Assert.True(spans.TryTake(out var succeeded, WaitTimeout));
        using var refused = client.Multicast(headers);
        await Assert.ThrowsAsync<RpcException>(() => refused.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitTimeout));
        Assert.True(spans.TryTake(out var denied, WaitTimeout));

        Assert.Equal(
            ("membership.v1.MembershipService/GetStatus", ActivityKind.Server, caller.SpanId),
            (succeeded.DisplayName, succeeded.Kind, succeeded.ParentSpanId));
        Assert.Equal(
            "rpc.system=grpc rpc.service=membership.v1.MembershipService rpc.method=GetStatus rpc.grpc.status_code=0",
            string.Join(' ', succeeded.TagObjects.Select(tag => $"{tag.Key}={tag.Value}")));
        Assert.InRange(succeeded.Duration, TimeSpan.FromTicks(1), WaitTimeout);
        Assert.Equal((int)StatusCode.PermissionDenied, denied.GetTagItem("rpc.grpc.status_code"));
        Assert.Equal(ActivityStatusCode.Unset, denied.Status);   // a client error does not mark the server span as failed
    }

    [Fact]
    public async Task Cancelled_stream_is_counted_as_completed_and_no_longer_active()
    {
        var calls = new CallMetrics(TimeProvider.System);
        var directory = Directory.CreateTempSubdirectory("membership-calls-");
        var socket = Path.Combine(directory.FullName, "api.sock");
        var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var instrumented = calls.Instrument(new GrpcServerOptions());
        var options = instrumented with
        {
            Ended = (context, status) =>
            {
                instrumented.Ended?.Invoke(context, status);
                ended.TrySetResult();
            },
        };
        await using (var server = await GrpcServer.StartAsync(
            new GrpcServerSettings { SocketPath = socket, Options = options }, map => map.MapGrpcService(new StubMembershipService()),
            CancellationToken.None))
        {
            using var channel = UnixChannel.Open(socket);
            using var watch = new MembershipService.MembershipServiceClient(channel).WatchViews(new WatchViewsRequest());
            Assert.True(await watch.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitTimeout));
            watch.Dispose();
            await ended.Task.WaitAsync(WaitTimeout);
        }
        directory.Delete(true);

        Assert.Equal("CANCELLED", Assert.Single(calls.TakeSnapshot().Completed).Status);
        Assert.Equal(0, Assert.Single(calls.TakeSnapshot().Active).Count);
    }

    [Fact]
    public async Task A_failed_write_to_the_state_directory_is_counted_and_the_disk_is_unhealthy()
    {
        await using var node = await TelemetryTestNode.StartAsync();
        // A separate directory, so that the node's own stays intact.
        using var state = StateDirectory.Open(
            node.GetFilePath("disk"), acceptNewIdentity: false, onWriteFailed: node.Counters.RecordDiskError);
        var sink = new RecordingReservationSink();
        Directory.Delete(node.GetFilePath("disk"), recursive: true);

        state.Request(1_000_000, sink);
        await sink.Failed.WaitAsync(WaitTimeout);

        Assert.Contains("\nmembership_disk_errors_total 1\n", (await node.GetAsync("metrics")).Text, StringComparison.Ordinal);
        Assert.Contains(
            "[-] disk: n1 failed to write to its state directory within the last minute", (await node.GetAsync("healthz?verbose")).Text,
            StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(30.0, true, "no certificate expires soon")]
    [InlineData(13.5, false, "expires in 13 days")]
    [InlineData(-1.0, false, "for remote clients has expired")]
    [InlineData(null, true, "no certificate expires soon")]
    public async Task Time_to_certificate_expiry_is_exported_and_affects_the_health_check(double? days, bool isHealthy, string text)
    {
        await using var node = await TelemetryTestNode.StartAsync();
        node.CertificateTimeToExpiry = () => days is { } left ? TimeSpan.FromDays(left) + TimeSpan.FromSeconds(0.5) : null;

        var (_, page) = await node.GetAsync("metrics");
        var check = HealthChecks.Evaluate(node.Source.LastSnapshot, "keys_expiring");

        Assert.Equal(days is null, !page.Contains("\nmembership_certificate_left_seconds ", StringComparison.Ordinal));
        if (days is { } whole)
            Assert.Contains(
                FormattableString.Invariant($"\nmembership_certificate_left_seconds {(whole * 86400) + 0.5}\n"), page,
                StringComparison.Ordinal);
        Assert.Equal(isHealthy, check.IsHealthy);
        Assert.Contains(text, check.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Malformed_quorum_messages_are_exported_as_a_metric()
    {
        await using var node = await TelemetryTestNode.StartAsync();
        Assert.Contains("\nmembership_quorum_malformed_total 0\n", (await node.GetAsync("metrics")).Text, StringComparison.Ordinal);

        var snapshot = node.Source.LastSnapshot!;   // the metrics request above took a snapshot
        var metric = MetricTable.All.Single(metric => metric.Name == "membership.quorum.malformed");
        Assert.Equal(7, Assert.Single(metric.Read(snapshot with { Ring = snapshot.Ring with { QuorumMalformed = 7 } })).Value);
    }

    // Starts a server that records call metrics and denies Multicast to every caller.
    private static Task<GrpcServer> ServeAsync(TelemetryTestNode node)
    {
        var options = new GrpcServerOptions
        {
            Authorize = context =>
                context.Method.EndsWith("/Multicast", StringComparison.Ordinal) ? new Status(StatusCode.PermissionDenied, "no") : null,
        };
        return GrpcServer.StartAsync(
            new GrpcServerSettings { SocketPath = node.GetFilePath("api.sock"), Options = node.Counters.Calls.Instrument(options) },
            map => map.MapGrpcService(new StubMembershipService()), CancellationToken.None);
    }
}
