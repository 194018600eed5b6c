using System.Security.Cryptography;
using Google.Protobuf;
using Membership.Namespaces;
using Membership.Tests;
using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>Tests the output of <c>mbr ring</c> byte for byte, because test oracles and scripts parse it.</summary>
public sealed class RingTests
{
    private const string HelloHashPrefix = "2cf24dba5fb0a30e"; // The first 16 hex digits of sha256("hello").

    private static RingEvent CreateMessageEvent(ulong seq, uint sender, string payload, string ringId = "", string incarnation = "") =>
        new()
        {
            Position = seq,
            TNs = (long)seq * 10,
            Message = new RingMessage
            {
                RingId = ringId,
                Seq = seq,
                Index = 1,
                Sender = sender,
                Boot = incarnation,
                Counter = seq + 48,
                Level = seq % 2 == 0 ? DeliveryLevel.Safe : DeliveryLevel.Agreed,
                Payload = ByteString.CopyFromUtf8(payload),
                Size = (uint)payload.Length,
            },
        };

    private static SubscribeResponse CreateSubscribeResponse(params RingEvent[] events) => new() { Events = { events } };

    private static FakeDaemon CreateStreamingDaemon(params RingEvent[] events) => new()
    {
        SubscribeResponses =
        {
            CreateSubscribeResponse(new RingEvent { Position = 1, TNs = 5, View = SampleClusterStatuses.CreateView(1, [1, 2]) }),
            CreateSubscribeResponse(events),
        },
        EndsStreamsAfterLastItem = true,
    };

    [Fact]
    public async Task Tail_prints_the_view_first_and_fills_in_fields_that_the_stream_omits()
    {
        var daemon = CreateStreamingDaemon(
            CreateMessageEvent(7, 2, "hello", "1.2a.9f3c51d0", "9f3c000000000002"), CreateMessageEvent(8, 2, "hello"),
            CreateMessageEvent(9, 1, "", incarnation: "9f3c000000000001"));

        var run = await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), "ring", "tail", "--json", "--count", "3");

        Assert.Equal(0, run.ExitCode);
        Assert.Equal($$"""
            {"event":"view","kind":"regular","id":"1.2a.9f3c51d0","number":42,"members":[{"node":1,"boot":"9f3c000000000001"},{"node":2,"boot":"9f3c000000000002"}],"previous":"","t_ns":1000000000}
            {"event":"message","ring_id":"1.2a.9f3c51d0","seq":7,"index":1,"view":"1.2a.9f3c51d0","sender":2,"boot":"9f3c000000000002","counter":55,"level":"agreed","size":5,"sha256":"{{HelloHashPrefix}}","t_ns":70}
            {"event":"message","ring_id":"1.2a.9f3c51d0","seq":8,"index":1,"view":"1.2a.9f3c51d0","sender":2,"boot":"9f3c000000000002","counter":56,"level":"safe","size":5,"sha256":"{{HelloHashPrefix}}","t_ns":80}
            {"event":"message","ring_id":"1.2a.9f3c51d0","seq":9,"index":1,"view":"1.2a.9f3c51d0","sender":1,"boot":"9f3c000000000001","counter":57,"level":"agreed","size":0,"sha256":"e3b0c44298fc1c14","t_ns":90}

            """, run.Output);
    }

    [Fact]
    public async Task Tail_distinguishes_the_ring_that_ordered_a_message_from_the_view_that_delivered_it()
    {
        var daemon = CreateStreamingDaemon(
            new RingEvent { View = SampleClusterStatuses.CreateView(2, [1], transitional: true, left: [2]) },
            CreateMessageEvent(8, 1, "x", "1.2a.9f3c51d0", "b1"));

        var run = await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), "ring", "tail", "--json", "--count", "1");

        Assert.Equal("transitional", run.JsonLines[1].GetProperty("kind").GetString());
        Assert.Equal("t:1.2b.9f3c51d0/1.29.9f3c51d0", run.JsonLines[2].GetProperty("view").GetString());
        Assert.Equal("1.2a.9f3c51d0", run.JsonLines[2].GetProperty("ring_id").GetString());
    }

    [Fact]
    public async Task Disconnected_slow_reader_prints_the_resume_position_last_and_exits_1()
    {
        var daemon = CreateStreamingDaemon(
            CreateMessageEvent(7, 2, "x", "r", "b"),
            new RingEvent { Cut = new Cut { Resume = 991, Reason = "queue of 4096 events is full" } });

        var run = await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), "ring", "tail", "--json");

        Assert.Equal(1, run.ExitCode);
        Assert.EndsWith("\n{\"event\":\"cut\",\"resume\":991}\n", run.Output, StringComparison.Ordinal);
        Assert.Contains("MB1501", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Tail_resumes_after_the_requested_position()
    {
        var daemon = CreateStreamingDaemon(CreateMessageEvent(7, 2, "x", "r", "b"));

        await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), "ring", "tail", "--after", "991", "--count", "1");

        Assert.Equal(991ul, Assert.Single(daemon.RecordedRequests.OfType<SubscribeRequest>()).AfterPosition);
    }

    [Fact]
    public async Task Tail_exits_1_if_the_daemon_ends_the_stream()
    {
        var run = await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(CreateStreamingDaemon()), "ring", "tail", "--json");

        Assert.Equal(1, run.ExitCode);
        Assert.Contains("MB1503", run.Error, StringComparison.Ordinal);
        Assert.Single(run.JsonLines);
    }

    [Fact]
    public async Task Interrupted_tail_exits_0()
    {
        var daemon = CreateStreamingDaemon(CreateMessageEvent(7, 2, "x", "r", "b"));
        daemon.EndsStreamsAfterLastItem = false;

        var run = await MbrRun.RunWithSetupAsync(
            new MbrSetup(FakeConnector.ForDaemon(daemon)) { InterruptAfterLines = 2 }, "ring", "tail", "--json");

        Assert.Equal(0, run.ExitCode);
        Assert.Equal(2, run.JsonLines.Count);
    }

    [Fact]
    public async Task Tail_text_output_contains_no_control_characters()
    {
        var run = await MbrRun.RunWithDaemonsAsync(
            FakeConnector.ForDaemon(CreateStreamingDaemon(CreateMessageEvent(7, 2, "hello", "r\e", "b"))), "ring", "tail", "--count", "1");

        Assert.Equal($"-- view 42 (1.2a.9f3c51d0) members n1 n2\n7.1  n2 #55  agreed  5 B  sha256 {HelloHashPrefix}\n", run.Output);
    }

    [Fact]
    public async Task Tail_prints_the_payload_when_requested()
    {
        var text = await MbrRun.RunWithDaemonsAsync(
            FakeConnector.ForDaemon(CreateStreamingDaemon(CreateMessageEvent(7, 2, "hello", "r", "b"))), "ring", "tail", "--count", "1",
            "--payload");
        var json = await MbrRun.RunWithDaemonsAsync(
            FakeConnector.ForDaemon(CreateStreamingDaemon(CreateMessageEvent(7, 2, "hello", "r", "b"))), "ring", "tail", "--count", "1",
            "--payload", "--json");

        Assert.EndsWith($"sha256 {HelloHashPrefix}  hello\n", text.Output, StringComparison.Ordinal);
        Assert.Equal("hello"u8.ToArray(), json.JsonLines[^1].GetProperty("payload").GetBytesFromBase64());
    }

    [Fact]
    public async Task Send_writes_a_line_for_each_receipt_in_order()
    {
        var daemon = new FakeDaemon();

        var run = await MbrRun.RunWithSetupAsync(
            new MbrSetup(FakeConnector.ForDaemon(daemon)) { RedirectedInput = "hello"u8.ToArray() }, "ring", "send", "--json");

        Assert.Equal(0, run.ExitCode);
        Assert.Equal(
            $"{{\"event\":\"sent\",\"counter\":1,\"ring_id\":\"1.2a.9f3c51d0\",\"seq\":2,\"index\":0,\"size\":5,\"sha256\":\"{HelloHashPrefix}\",\"t_ns\":1000}}\n",
            run.Output);
        Assert.Equal("hello"u8.ToArray(), Assert.Single(daemon.ReceivedMulticasts).Payload);
    }

    [Fact]
    public async Task Send_prints_a_failed_event_and_exits_1_for_an_undelivered_message()
    {
        var daemon = new FakeDaemon
        {
            ReceiptFactory = static (counter, _, _) => counter == 2
                ? new Receipt { Counter = 2, Failure = "view changed \"now\"", TNs = 9 }
                : new Receipt { Counter = counter, RingId = "r", Seq = counter, TNs = 9 },
        };

        var run = await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), "ring", "send", "--json", "--count", "3");

        Assert.Equal(1, run.ExitCode);
        Assert.Equal("{\"event\":\"failed\",\"counter\":2,\"reason\":\"view changed \\\"now\\\"\",\"t_ns\":9}", run.Output.Split('\n')[1]);
        var error = System.Text.Json.JsonDocument.Parse(run.Error).RootElement.GetProperty("error");
        Assert.Equal("1 of 3 messages were not delivered: view changed \"now\"", error.GetProperty("message").GetString());
    }

    [Fact]
    public async Task Generated_payloads_depend_only_on_the_seed_and_the_message_number()
    {
        var first = new FakeDaemon();
        var sameSeed = new FakeDaemon();
        var otherSeed = new FakeDaemon();

        await MbrRun.RunWithDaemonsAsync(
            FakeConnector.ForDaemon(first), "ring", "send", "--count", "1000", "--size", "13", "--seed", "5", "--level", "safe");
        await MbrRun.RunWithDaemonsAsync(
            FakeConnector.ForDaemon(sameSeed), "ring", "send", "--count", "1000", "--size", "13", "--seed", "5");
        await MbrRun.RunWithDaemonsAsync(
            FakeConnector.ForDaemon(otherSeed), "ring", "send", "--count", "1000", "--size", "13", "--seed", "6");

        Assert.Equal(1000, first.ReceivedMulticasts.Select(static sent => Convert.ToHexString(sent.Payload)).Distinct().Count());
        Assert.Equal(
            first.ReceivedMulticasts.Select(static sent => sent.Payload), sameSeed.ReceivedMulticasts.Select(static sent => sent.Payload));
        Assert.NotEqual(first.ReceivedMulticasts.First().Payload, otherSeed.ReceivedMulticasts.First().Payload);
        Assert.All(first.ReceivedMulticasts, static sent => Assert.Equal(13, sent.Payload.Length));
        Assert.All(first.ReceivedMulticasts, static sent => Assert.Equal(DeliveryLevel.Safe, sent.Level));
        Assert.All(sameSeed.ReceivedMulticasts, static sent => Assert.Equal(DeliveryLevel.Agreed, sent.Level));
    }

    [Fact]
    public async Task Send_times_out_if_no_receipt_arrives()
    {
        var daemon = new FakeDaemon { ReceiptFactory = null };
        var clock = new ControlledClock();
        var running = MbrRun.RunWithSetupAsync(
            new MbrSetup(FakeConnector.ForDaemon(daemon)) { Time = clock }, "ring", "send", "--count", "3", "--timeout", "50ms");
        await Eventually.HoldsAsync("a message at the daemon", () => !daemon.ReceivedMulticasts.IsEmpty);

        var run = await clock.AdvanceUntilCompletedAsync(running, TimeSpan.FromMilliseconds(50));

        Assert.Equal(6, run.ExitCode);
        Assert.Contains("MB1206", run.Error, StringComparison.Ordinal);
        Assert.Contains("waiting for a receipt", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Send_without_a_payload_is_a_usage_error()
    {
        var run = await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(new FakeDaemon()), "ring", "send");

        Assert.Equal(64, run.ExitCode);
        Assert.Contains("MB1008", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Tail_prints_all_of_200000_messages()
    {
        var batch = CreateSubscribeResponse(
            [
                .. Enumerable.Range(0, 1000).Select(static number =>
                    CreateMessageEvent(
                        (ulong)number, 2, new string('x', 64), number == 0 ? "1.2a.9f3c51d0" : "", number == 0 ? "9f3c000000000002" : "")),
            ]);
        var daemon = new FakeDaemon { EndsStreamsAfterLastItem = true };
        daemon.SubscribeResponses.Add(CreateSubscribeResponse(new RingEvent { View = SampleClusterStatuses.CreateView(1, [1, 2]) }));
        daemon.SubscribeResponses.AddRange(Enumerable.Repeat(batch, 200));

        var run = await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), "ring", "tail", "--json", "--count", "200000");

        Assert.Equal(0, run.ExitCode);
        Assert.Equal(200_001, run.Output.Count(static character => character == '\n'));
    }

    [Fact]
    public void Generated_payloads_of_different_lengths_share_a_prefix()
    {
        Span<byte> shorter = stackalloc byte[9];
        Span<byte> longer = stackalloc byte[32];

        Ring.PayloadGenerator.Fill(shorter, 1, 2);
        Ring.PayloadGenerator.Fill(longer, 1, 2);

        Assert.True(longer.StartsWith(shorter));
        Assert.Equal("9e080957", Convert.ToHexStringLower(SHA256.HashData(longer))[..8]);
    }
}
