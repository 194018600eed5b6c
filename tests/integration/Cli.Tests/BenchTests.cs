using System.Threading.Channels;
using Google.Protobuf;
using Membership.Cli.Bench;
using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>Tests <c>mbr bench ring</c>: the latency histogram, the message header, pacing and the detection of ordering errors.</summary>
public sealed class BenchTests
{
    [Fact]
    public void A_percentile_is_never_understated_and_at_most_1_6_percent_too_high()
    {
        var histogram = new LatencyHistogram();
        for (long value = 1; value <= 100_000; value++)
            histogram.Add(value * 37);

        foreach (var (quantile, exact) in (ReadOnlySpan<(double, double)>)[(0.5, 50_000 * 37), (0.99, 99_000 * 37), (0.999, 99_900 * 37)])
        {
            Assert.InRange(histogram.Percentile(quantile), exact, exact * 1.016);
        }
        Assert.Equal(100_000 * 37, histogram.Percentile(1));
        Assert.Equal(100_000 * 37, histogram.MaxNs);
    }

    [Fact]
    public void Histogram_records_small_values_exactly_and_accepts_extreme_values()
    {
        var histogram = new LatencyHistogram();
        histogram.Add(3);
        histogram.Add(-5);
        histogram.Add(long.MaxValue);

        Assert.Equal(0, histogram.Percentile(0.3));
        Assert.Equal(3, histogram.Percentile(0.6));
        Assert.Equal(long.MaxValue, histogram.Percentile(1));
        Assert.Equal(0, new LatencyHistogram().Percentile(0.5));
    }

    [Fact]
    public async Task Paced_sender_never_sends_early_and_batches_messages_due_in_the_same_millisecond()
    {
        const int Messages = 5000;
        using var window =
            new SendWindow(new BenchOptions([], false, 64, TimeSpan.Zero, TimeSpan.Zero, Messages, 100_000, DeliveryLevel.Agreed, false));
        var started = TimeProvider.System.GetTimestamp();
        window.StartSchedule();
        var requests = 0;
        while (window.SentCount < Messages)
        {
            var count = await window.WaitForNextBatchAsync(CancellationToken.None);
            Assert.True(window.GetSendTimestampNs((uint)count - 1) <= TimeProvider.System.GetTimestamp());
            window.Reserve(count);
            requests++;
        }

        var ticks = (TimeProvider.System.GetTimestamp() - started) / 1_000_000;
        Assert.InRange(requests, 1, ticks + 1 + (Messages / SendWindow.BatchMax));
    }

    [Fact]
    public void Bench_header_round_trips_and_other_bytes_are_rejected()
    {
        var payload = new byte[BenchHeader.Bytes];
        var header = new BenchHeader(7, 3, 9, true, 123_456_789_012);

        header.Write(payload);

        Assert.True(BenchHeader.TryRead(payload, out var read));
        Assert.Equal(header, read);
        Assert.False(BenchHeader.TryRead(payload.AsSpan(1), out _));
        Assert.False(BenchHeader.TryRead(new byte[64], out _));
    }

    [Theory]
    [InlineData("12 (mbr) S 1 1 1 0 -1 4 1 1 1 1 250 50 0 0", 3_000_000.0)]
    [InlineData("12 (a) b) (c) S 1 1 1 0 -1 4 1 1 1 1 1 0 0 0", 10_000.0)]
    [InlineData("12 (mbr) S 1", null)]
    [InlineData("", null)]
    public void Cpu_time_is_parsed_after_the_last_parenthesis_of_proc_stat(string stat, double? microseconds)
    {
        Assert.Equal(microseconds, DaemonUsageSample.ParseCpuMicroseconds(stat));
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Benchmark_with_two_daemons_reports_local_and_remote_latency()
    {
        var ring = new LoopbackRing(2);

        var run = await MbrRun.RunWithSetupAsync(
            ring.CreateSetup(), "bench", "ring", "--senders", "0.sock,1.sock", "--seconds", "200ms", "--warmup", "20ms", "--json",
            "--idle-first", "--outstanding", "4");

        Assert.Equal("", run.Error);
        Assert.Equal(0, run.ExitCode);
        var json = run.Json;
        Assert.Equal(2, json.GetProperty("senders").GetInt32());
        Assert.True(json.GetProperty("delivered_per_s").GetDouble() > 0);
        Assert.True(json.GetProperty("mb_per_s").GetDouble() > 0);
        foreach (var kind in (string[])["self", "other"])
        {
            var latency = json.GetProperty("latency_us").GetProperty(kind);
            Assert.True(latency.GetProperty("p50").GetDouble() <= latency.GetProperty("p99").GetDouble());
            Assert.True(latency.GetProperty("p99").GetDouble() <= latency.GetProperty("p99_9").GetDouble());
        }
        Assert.Equal(2 * 2 * MessagingBenchmark.IdleMessagesPerSender, json.GetProperty("idle_first_us").GetProperty("count").GetInt64());
        Assert.Equal(0, json.GetProperty("order_errors").GetInt64());
        Assert.True(json.GetProperty("cpu_us_per_message").GetDouble() >= 0);
    }

    [Fact]
    public async Task Open_loop_benchmark_sends_at_the_requested_rate()
    {
        var ring = new LoopbackRing(1) { Clock = new(TimeSpan.FromMilliseconds(4)) };

        var run = await MbrRun.RunWithSetupAsync(
            ring.CreateSetup(), "bench", "ring", "--socket", "0.sock", "--rate", "500", "--outstanding", "100", "--seconds", "1s",
            "--warmup", "0s", "--json");

        Assert.Equal("", run.Error);
        var due = 1 + (ring.Clock.GetTimestamp() / 2_000_000);
        Assert.InRange(run.Json.GetProperty("sent").GetInt64(), 250, due);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Missing_message_fails_the_benchmark()
    {
        var ring = new LoopbackRing(1) { ShouldDrop = static number => number == 5 };

        var run = await MbrRun.RunWithSetupAsync(
            ring.CreateSetup(), "bench", "ring", "--socket", "0.sock", "--seconds", "200ms", "--warmup", "10ms", "--timeout", "2s",
            "--json");

        Assert.NotEqual(0, run.ExitCode);
        Assert.Matches("MB1801|waiting for the last messages", run.Error);
    }

    [Fact]
    public async Task Disconnected_reader_resumes_and_the_disconnect_is_reported()
    {
        var ring = new LoopbackRing(1) { ShouldDisconnect = static number => number == 5 };

        var run = await MbrRun.RunWithSetupAsync(
            ring.CreateSetup(), "bench", "ring", "--socket", "0.sock", "--seconds", "200ms", "--warmup", "10ms", "--outstanding", "4",
            "--json");

        Assert.Equal("", run.Error);
        Assert.Equal(0, run.ExitCode);
        Assert.Equal(1, run.Json.GetProperty("cuts").GetInt32());
        Assert.Equal(0, run.Json.GetProperty("order_errors").GetInt64());
        Assert.Equal(0, run.Json.GetProperty("view_changes").GetInt32());
        Assert.True(run.Json.GetProperty("delivered_per_s").GetDouble() > 0);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Sender_stays_within_one_window_of_its_own_reader()
    {
        var ring = new LoopbackRing(1) { ShouldWithhold = static number => number > 10 };

        var run = await MbrRun.RunWithSetupAsync(
            ring.CreateSetup(), "bench", "ring", "--socket", "0.sock", "--seconds", "200ms", "--warmup", "0s", "--outstanding", "4",
            "--timeout", "2s", "--json");

        Assert.Contains("waiting for the last messages", run.Error, StringComparison.Ordinal);
        Assert.InRange(ring.OrderedCount, 10UL, 14UL);
    }

    [Fact]
    public async Task Duplicate_message_fails_the_benchmark()
    {
        var ring = new LoopbackRing(1) { ShouldDuplicate = static number => number == 5 };

        var run = await MbrRun.RunWithSetupAsync(
            ring.CreateSetup(), "bench", "ring", "--socket", "0.sock", "--seconds", "200ms", "--warmup", "10ms", "--json");

        Assert.Equal(1, run.ExitCode);
        Assert.Contains("MB1801", run.Error, StringComparison.Ordinal);
        Assert.True(run.Json.GetProperty("order_errors").GetInt64() > 0);
    }

    [Fact]
    public async Task Receive_only_benchmark_fails_if_no_message_arrives()
    {
        var ring = new LoopbackRing(1);
        ring.Clock.StopThrottling();

        var run = await MbrRun.RunWithSetupAsync(
            ring.CreateSetup(), "bench", "ring", "--socket", "0.sock", "--receive-only", "--seconds", "100ms", "--warmup", "0s");

        Assert.Equal(1, run.ExitCode);
        Assert.Contains("MB1802", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--size 8", "MB1004")]
    [InlineData("--size many", "MB1003")]
    [InlineData("--seconds soon", "MB1002")]
    [InlineData("--senders a.sock --socket b.sock", "MB1005")]
    [InlineData("--receive-only --idle-first", "MB1005")]
    [InlineData("--outstanding 0", "MB1004")]
    [InlineData("--level maybe", "MB1001")]
    public async Task Values_outside_their_limits_are_usage_errors(string options, string code)
    {
        var run = await MbrRun.RunWithDaemonsAsync(new FakeConnector(), ["bench", "ring", .. options.Split(' ')]);

        Assert.Equal(64, run.ExitCode);
        Assert.StartsWith(code + " ", run.Error, StringComparison.Ordinal);
    }

    /// <summary>
    /// In-memory daemons whose ring orders each message immediately. A message is written to every daemon's stream before its receipt is
    /// returned.
    /// </summary>
    private sealed class LoopbackRing
    {
        private readonly Lock _gate = new();
        private readonly List<Channel<SubscribeResponse>> _streams = [];
        private ulong _seq;

        public LoopbackRing(int daemons)
        {
            for (var index = 0; index < daemons; index++)
                _streams.Add(Channel.CreateUnbounded<SubscribeResponse>());
        }

        public ThrottledClock Clock { get; init; } = new(TimeSpan.FromMicroseconds(100));

        public Func<ulong, bool> ShouldDrop { get; init; } = static _ => false;

        public Func<ulong, bool> ShouldDuplicate { get; init; } = static _ => false;

        /// <summary>
        /// Selects, by sequence number, the messages at which every reader is disconnected instead of receiving the message.
        /// </summary>
        public Func<ulong, bool> ShouldDisconnect { get; init; } = static _ => false;

        /// <summary>Selects, by sequence number, the messages that get a receipt but are never delivered to readers.</summary>
        public Func<ulong, bool> ShouldWithhold { get; init; } = static _ => false;

        /// <summary>The number of messages ordered so far.</summary>
        public ulong OrderedCount => Volatile.Read(ref _seq);

        public MbrSetup CreateSetup()
        {
            var daemons = new FakeConnector();
            for (var index = 0; index < _streams.Count; index++)
            {
                var stream = _streams[index].Reader;
                daemons.Add($"{index}.sock", new FakeDaemon
                {
                    Status = SampleClusterStatuses.Healthy(),
                    SubscribeResponses = { ToResponse(new RingEvent { View = SampleClusterStatuses.CreateView(1, [1, 2]) }) },
                    LiveSubscribeResponses = stream.ReadAllAsync,
                    ReceiptFactory = (_, payload, _) => Order(payload),
                });
            }
            return new MbrSetup(daemons) { Time = Clock };
        }

        private Receipt Order(byte[] payload)
        {
            lock (_gate)
            {
                _seq++;
                Clock.RecordMessage();
                if (ShouldWithhold(_seq)) Clock.StopThrottling();
                var copies = ShouldDrop(_seq) || ShouldWithhold(_seq) || ShouldDisconnect(_seq) ? 0 : ShouldDuplicate(_seq) ? 2 : 1;
                foreach (var stream in _streams)
                {
                    for (var copy = 0; copy < copies; copy++)
                        stream.Writer.TryWrite(ToResponse(new RingEvent
                        {
                            Message = new RingMessage { Seq = _seq, Sender = 1, Payload = ByteString.CopyFrom(payload) },
                        }));
                    if (ShouldDisconnect(_seq))
                        stream.Writer.TryWrite(ToResponse(new RingEvent { Cut = new Cut { Resume = _seq, Reason = "too slow" } }));
                }
                return new Receipt { Counter = _seq, Seq = _seq, RingId = "r" };
            }
        }

        private static SubscribeResponse ToResponse(RingEvent item) => new() { Events = { item } };
    }
}
