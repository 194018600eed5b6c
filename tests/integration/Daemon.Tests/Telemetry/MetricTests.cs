using System.Diagnostics.Metrics;
using System.Text.RegularExpressions;
using Membership.Cpg;
using Membership.Daemon.Metrics;
using Membership.Daemon.Ring;
using Membership.Daemon.Telemetry;
using Membership.Links;
using Membership.Totem;

namespace Membership.Daemon.Tests.Telemetry;

/// <summary>Tests the table of metrics and its two export formats: Prometheus text and a .NET meter.</summary>
[Collection(NonParallelCollection.Name)]   // listens to all instruments of the process
public sealed partial class MetricTests
{
    // Dashboards depend on these metrics, so their names, kinds and units must not change.
    private static readonly (string Name, MetricKind Kind, string Unit)[] StableMetrics =
    [
        ("membership.members", MetricKind.Gauge, "{node}"),
        ("membership.view.changes", MetricKind.Counter, "{change}"),
        ("membership.view.duration", MetricKind.Histogram, "s"),
        ("membership.quorate", MetricKind.Gauge, ""),
        ("membership.quorum.votes", MetricKind.Gauge, "{vote}"),
        ("membership.ring.rotation.duration", MetricKind.Histogram, "s"),
        ("membership.ring.token.losses", MetricKind.Counter, "{loss}"),
        ("membership.ring.hold.duration", MetricKind.Histogram, "s"),
        ("membership.ring.input.slowest", MetricKind.Gauge, "s"),
        ("membership.message.sent", MetricKind.Counter, "{message}"),
        ("membership.message.delivered", MetricKind.Counter, "{message}"),
        ("membership.message.delivery.duration", MetricKind.Histogram, "s"),
        ("membership.message.retransmits", MetricKind.Counter, "{message}"),
        ("membership.packet.io", MetricKind.Counter, "By"),
        ("membership.packet.dropped", MetricKind.Counter, "{packet}"),
        ("membership.link.up", MetricKind.Gauge, ""),
        ("membership.link.rtt", MetricKind.Histogram, "s"),
        ("membership.flow.backlog", MetricKind.UpDown, "{message}"),
        ("membership.group.count", MetricKind.Gauge, "{group}"),
        ("membership.group.members", MetricKind.Gauge, "{member}"),
        ("membership.client.connected", MetricKind.UpDown, "{client}"),
        ("membership.client.queue", MetricKind.UpDown, "By"),
        ("membership.client.disconnects", MetricKind.Counter, "{client}"),
        ("membership.process.stall", MetricKind.Histogram, "s"),
        ("membership.health.score", MetricKind.Gauge, ""),
        ("membership.key.age", MetricKind.Gauge, "s"),
        ("membership.auth.denied", MetricKind.Counter, "{call}"),
        ("membership.audit.dropped", MetricKind.Counter, "{line}"),
        ("membership.disk.errors", MetricKind.Counter, "{error}"),
        ("membership.disk.free", MetricKind.Gauge, "By"),
        ("membership.certificate.left", MetricKind.Gauge, "s"),
        ("membership.quorum.malformed", MetricKind.Counter, "{message}"),
        ("membership.witness.granted", MetricKind.Gauge, ""),
        ("membership.resource.state", MetricKind.Gauge, ""),
        ("membership.resource.owner", MetricKind.Gauge, ""),
        ("membership.resource.owner.age", MetricKind.Gauge, "s"),
        ("membership.resource.failures", MetricKind.Gauge, "{failure}"),
        ("membership.resource.section.differs", MetricKind.Gauge, ""),
        ("membership.keeper.answering", MetricKind.Gauge, ""),
        ("membership.fencing.devices.answering", MetricKind.Gauge, ""),
        ("membership.fencing.switched.off", MetricKind.Gauge, "{time}"),
        ("membership.watchdog.time", MetricKind.Gauge, "s"),
        ("rpc.server.call.duration", MetricKind.Histogram, "s"),
        ("rpc.server.call.active", MetricKind.UpDown, "{call}"),
    ];

    [Fact]
    public void Every_stable_metric_keeps_its_name_kind_and_unit()
    {
        Assert.All(
            StableMetrics, expected => Assert.Contains(MetricTable.All, metric => (metric.Name, metric.Kind, metric.Unit) == expected));
        Assert.Equal(MetricTable.All.Count, MetricTable.All.Select(PrometheusText.GetPrometheusName).Distinct().Count());
        Assert.All(MetricTable.All, metric => Assert.Matches("^[a-z]+(\\.[a-z_]+)+$", metric.Name));
    }

    [Fact]
    public async Task Every_sample_on_the_metrics_page_follows_its_type_line()
    {
        await using var node = await TelemetryTestNode.StartAsync(nodes: 3);

        var (_, page) = await node.GetAsync("metrics");

        var described = new HashSet<string>();
        foreach (var line in page.Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            if (TypeLineRegex().Match(line) is { Success: true } type) Assert.True(described.Add(type.Groups["name"].Value), line);
            else if (!line.StartsWith("# HELP ", StringComparison.Ordinal))
                Assert.Contains(
                    HistogramSuffixRegex().Replace(SampleLineRegex().Match(line).Groups["name"].Value, ""),
                    described.Select(name => HistogramSuffixRegex().Replace(name, "")));
        }
        Assert.Contains("membership_packet_io_bytes_total", described);
        Assert.Contains("membership_groups", described);
    }

    [Theory]
    [InlineData("plain", "plain")]
    [InlineData("a\"b", "a\\\"b")]
    [InlineData("a\\b", "a\\\\b")]
    [InlineData("a\nb", "a\\nb")]
    [InlineData("\"} 1\nfake{x=\"", "\\\"} 1\\nfake{x=\\\"")]
    public void Label_values_are_escaped_so_they_cannot_break_out_of_their_quotes(string value, string escaped)
    {
        Assert.Equal(escaped, PrometheusText.Escape(value));
    }

    [Fact]
    public async Task Messages_are_counted_and_timed_by_delivery_level()
    {
        await using var node = await TelemetryTestNode.StartAsync();
        var sink = new SubmitCountdownSink(3);
        Assert.True(node.Host.TrySubmit(new Submission("a"u8.ToArray(), DeliveryLevel.Agreed, 0, sink, 1)));
        Assert.True(node.Host.TrySubmit(new Submission("b"u8.ToArray(), DeliveryLevel.Agreed, 0, sink, 2)));
        Assert.True(node.Host.TrySubmit(new Submission("c"u8.ToArray(), DeliveryLevel.Safe, 0, sink, 3)));
        await sink.AllSubmitted.WaitAsync(TimeSpan.FromSeconds(30));

        var page = "";
        for (var attempt = 0; attempt < 1000 && !page.Contains("delivered_total{delivery=\"safe\"} 1", StringComparison.Ordinal); attempt++)
            page = (await node.GetAsync("metrics")).Text;

        Assert.Contains("\nmembership_message_sent_total{delivery=\"agreed\"} 2\n", page, StringComparison.Ordinal);
        Assert.Contains("\nmembership_message_delivered_total{delivery=\"agreed\"} 2\n", page, StringComparison.Ordinal);
        Assert.Contains("\nmembership_message_delivery_duration_seconds_count{delivery=\"agreed\"} 2\n", page, StringComparison.Ordinal);
        Assert.Contains("\nmembership_message_delivery_duration_seconds_count{delivery=\"safe\"} 1\n", page, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Meter_exports_every_metric_and_preserves_histogram_counts_and_sums()
    {
        await using var node = await TelemetryTestNode.StartAsync();
        var histogram = new DurationHistogram();
        foreach (var nanoseconds in (long[])[40_000, 60_000, 70_000, 3_000_000, 20_000_000_000]) histogram.Add(nanoseconds);
        MetricDefinition metric =
            new("test.duration", MetricKind.Histogram, "s", "For the test.", _ => [Sample.Create(histogram.TakeSnapshot())]);
        using var bridge = new MeterBridge([metric, .. MetricTable.All], node.Source);
        List<double> recorded = [];
        HashSet<string> seen = [];
        using var listener =
            new MeterListener { InstrumentPublished = (instrument, listening) => listening.EnableMeasurementEvents(instrument) };
        listener.SetMeasurementEventCallback<double>((instrument, value, _, _) =>
        {
            lock (seen) seen.Add(instrument.Name);
            if (instrument.Name == "test.duration") lock (recorded) recorded.Add(value);
        });
        listener.SetMeasurementEventCallback<long>((instrument, _, _, _) =>
        {
            lock (seen) seen.Add(instrument.Name);
        });
        listener.Start();

        var snapshot = await node.Source.TakeSnapshotAsync(CancellationToken.None);
        bridge.RecordNewMeasurements(snapshot!);   // not null, because the ring thread is responding
        histogram.Add(80_000);
        bridge.RecordNewMeasurements(snapshot!);
        listener.RecordObservableInstruments();
        string[] names;
        lock (seen) names = [.. seen];

        Assert.Equal([40e-6, 65e-6, 65e-6, 3e-3, 20, 80e-6], recorded.Select(value => Math.Round(value, 9)));
        Assert.Empty(
            MetricTable.All.Where(m => m is { IsProvidedByRuntime: false, Kind: not MetricKind.Histogram } && m.Read(snapshot!).Any())
                .Select(m => m.Name)
                .Except(names));
    }

    [Fact]
    public void Duration_falls_into_the_first_bucket_whose_upper_bound_it_does_not_exceed()
    {
        var histogram = new DurationHistogram();
        histogram.Add(-1);
        histogram.Add(50_000);
        histogram.Add(50_001);
        histogram.Add(TimeSpan.FromSeconds(11));

        var counts = histogram.TakeSnapshot();

        Assert.Equal(2, counts.BucketCounts[0]);
        Assert.Equal(1, counts.BucketCounts[1]);
        Assert.Equal(1, counts.BucketCounts[^1]);
        Assert.Equal(4, counts.Count);
        Assert.Equal(11_000_100_001, counts.SumNanoseconds);
    }

    [Fact]
    public void Each_view_change_is_counted_under_exactly_one_cause()
    {
        var self = new NodeId(1);
        var metrics = new RingMetrics(self);
        ViewMember one = new(self, 1), two = new(new NodeId(2), 2), three = new(new NodeId(3), 3), twoRestarted = new(new NodeId(2), 22);
        var now = new Instant(0);
        void Install(ViewMember[] members, params ViewMember[] joined) => metrics.RecordViewInstalled(
            new View(ViewId.Regular(new RingId(self, 1, 1)), members, null, joined, []), now += TimeSpan.FromSeconds(1));
        Install([one], one);
        Install([one, two], two);
        Install([one, twoRestarted], twoRestarted);
        Install([one, twoRestarted, three], three);
        metrics.RecordNodeEvent(new Membership.Node.NodeLogEvent.Peer(three.Node, default, PeerState.Dead, PeerChangeReason.Left), now);
        Install([one, twoRestarted]);
        Install([one, twoRestarted]);
        Install([one, twoRestarted, three, new(new NodeId(4), 4)], three, new ViewMember(new NodeId(4), 4));

        var views = metrics.TakeSnapshot(now, []).Views;

        Assert.Equal(2, views[(int)ViewChangeCause.Join]);
        Assert.Equal(1, views[(int)ViewChangeCause.Crash]);
        Assert.Equal(1, views[(int)ViewChangeCause.Leave]);
        Assert.Equal(1, views[(int)ViewChangeCause.Config]);
        Assert.Equal(1, views[(int)ViewChangeCause.Merge]);
    }

    [Fact]
    public void Stalls_raise_the_health_score_and_time_lowers_it()
    {
        var metrics = new RingMetrics(new NodeId(1));
        var now = new Instant(0);
        for (var stall = 0; stall < 10; stall++)
            metrics.RecordNodeEvent(
                new Membership.Node.NodeLogEvent.Ring(new TotemLogEvent.LocalNodeStalled(TimeSpan.FromMilliseconds(300), false)), now);

        Assert.Equal(RingMetrics.HealthScoreMax, metrics.TakeSnapshot(now, []).GetHealthScore);
        Assert.Equal(RingMetrics.HealthScoreMax - 2, metrics.TakeSnapshot(now + TimeSpan.FromSeconds(61), []).GetHealthScore);
        Assert.Equal(0, metrics.TakeSnapshot(now + TimeSpan.FromHours(1), []).GetHealthScore);
        Assert.Equal(10, metrics.TakeSnapshot(now, []).Stall.Count);
    }

    [Fact]
    public void All_groups_are_counted_but_only_configured_groups_are_exported_by_name()
    {
        var metrics = new RingMetrics(new NodeId(1));
        GroupMember a = new(new NodeId(1), 1, 1), b = new(new NodeId(2), 2, 1);
        void Change(string group, GroupMember[] members, GroupMember[] joined, GroupMember[] left) =>
            metrics.RecordGroupChange(new GroupChange(group, default, members, joined, left, GroupChangeReason.Join, 1));
        Change("x", [a], [a], []);
        Change("x", [a, b], [b], []);
        Change("y", [a], [a], []);
        Change("z", [a], [a], []);
        Change("z", [], [], [a]);
        Assert.Equal((2, 1), (metrics.CountGroupsOnNode(new NodeId(1)), metrics.CountGroupsOnNode(new NodeId(2))));
        GroupMember c = new(new NodeId(2), 3, 2);
        Change("x", [a, b, c], [c], []);
        Change("x", [a, c], [], [b]);
        Assert.Equal(1, metrics.CountGroupsOnNode(new NodeId(2)));
        Change("x", [a], [], [c]);
        Assert.Equal((2, 0), (metrics.CountGroupsOnNode(new NodeId(1)), metrics.CountGroupsOnNode(new NodeId(2))));
        Change("x", [a, b], [b], []);

        var reading = metrics.TakeSnapshot(default, ["x", "none"]);

        Assert.Equal((2, 3L), (reading.Groups, reading.GroupMembers));
        Assert.Equal([("x", 2), ("none", 0)], reading.ExportedGroups);
    }

    [GeneratedRegex("^# TYPE (?<name>\\S+) (counter|gauge|histogram)$")]
    private static partial Regex TypeLineRegex();

    [GeneratedRegex("^(?<name>[a-z_]+)(\\{[^ ]*\\})? \\S+$")]
    private static partial Regex SampleLineRegex();

    [GeneratedRegex("_(bucket|sum|count)$")]
    private static partial Regex HistogramSuffixRegex();

    private sealed class SubmitCountdownSink(int count) : Membership.Daemon.Ring.ISubmitResultSink
    {
        private readonly TaskCompletionSource _all = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private int _remaining = count;

        public Task AllSubmitted => _all.Task;

        public void OnSubmitResult(ulong tag, SendResult result, bool isLast)
        {
            if (--_remaining == 0) _all.SetResult();
        }
    }
}
