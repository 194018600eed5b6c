using Google.Protobuf;
using Membership.Grpc.Messages;
using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>Tests <c>mbr bench cpg</c>, the process group benchmark: protobuf parsing, measurements and error detection.</summary>
public sealed class CpgBenchTests
{
    [Fact]
    public void Wire_reader_reads_fields_in_place_and_steps_over_unknown_fields()
    {
        var message = new GroupMessage { Handle = 1, Counter = ulong.MaxValue, Payload = ByteString.CopyFromUtf8("text"), RingId = "r" };
        // Appends a fixed64 and a fixed32 field, as a later version might.
        var reader = new WireReader([.. message.ToByteArray(), 0xa9, 1, 1, 2, 3, 4, 5, 6, 7, 8, 0xa5, 1, 1, 2, 3, 4]);
        List<int> fields = [];
        while (reader.Next())
        {
            fields.Add(reader.Field);
            if (reader.Field == GroupMessage.CounterFieldNumber) Assert.Equal(ulong.MaxValue, reader.Number);
            if (reader.Field == GroupMessage.PayloadFieldNumber) Assert.Equal("text"u8.ToArray(), reader.Bytes.ToArray());
        }

        Assert.Equal([1, 3, 5, 6, 21, 20], fields);
    }

    [Theory]
    [InlineData(new byte[] { 0x0a, 5, 1 })]
    [InlineData(new byte[] { 0x08 })]
    [InlineData(new byte[] { 0x08, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1 })]
    [InlineData(new byte[] { 0x0b })]
    [InlineData(new byte[] { 0x0a, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1 })]
    public void Wire_reader_rejects_malformed_protobuf(byte[] bytes)
    {
        Assert.Throws<InvalidDataException>(() =>
        {
            var reader = new WireReader(bytes);
            while (reader.Next())
            {
            }
        });
    }

    [Fact]
    public async Task Benchmark_measures_the_messages_delivered_to_its_group()
    {
        var group = new LoopbackGroup();

        var run = await MbrRun.RunWithSetupAsync(
            group.CreateSetup(), "bench", "cpg", "--group", "orders", "--seconds", "200ms", "--warmup", "20ms", "--outstanding", "8",
            "--json");

        Assert.Equal("", run.Error);
        Assert.Equal(0, run.ExitCode);
        Assert.Equal("orders", run.Json.GetProperty("group").GetString());
        Assert.Equal(1, run.Json.GetProperty("members").GetInt32());
        Assert.True(run.Json.GetProperty("delivered_per_s").GetDouble() > 0);
        Assert.True(run.Json.GetProperty("latency_us").GetProperty("self").GetProperty("count").GetInt64() > 0);
        Assert.Equal(System.Text.Json.JsonValueKind.Null, run.Json.GetProperty("latency_us").GetProperty("other").ValueKind);
        Assert.Equal(0, run.Json.GetProperty("order_errors").GetInt64());
        Assert.InRange(group.MaxBatchSize, 1, 8);
        Assert.Equal("mbr bench cpg", group.ClientName);
    }

    [Fact]
    public async Task Slow_paced_run_that_ends_between_sends_leaves_no_message_outstanding()
    {
        var group = new LoopbackGroup { Clock = new(TimeSpan.FromMilliseconds(210)) };

        var run = await MbrRun.RunWithSetupAsync(
            group.CreateSetup(), "bench", "cpg", "--rate", "5", "--outstanding", "1", "--seconds", "500ms", "--warmup", "0s", "--json");

        Assert.Equal("", run.Error);
        Assert.InRange((long)group.OrderedCount, 1, 1 + (group.Clock.GetTimestamp() / 200_000_000));
    }

    [Fact]
    public async Task Stalled_members_join_the_group_and_never_read()
    {
        var group = new LoopbackGroup();

        var run = await MbrRun.RunWithSetupAsync(
            group.CreateSetup(), "bench", "cpg", "--stalled", "3", "--seconds", "200ms", "--warmup", "0s", "--json");

        Assert.Equal("", run.Error);
        Assert.Equal(3, run.Json.GetProperty("stalled").GetInt32());
        Assert.Equal(3, group.StalledMemberJoinCount);
        Assert.Equal(0, group.StalledMemberCreditCount);
        Assert.True(run.Json.GetProperty("delivered_per_s").GetDouble() > 0);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Benchmark_sends_nothing_until_the_expected_members_have_joined()
    {
        var group = new LoopbackGroup();

        var run = await MbrRun.RunWithSetupAsync(
            group.CreateSetup(), "bench", "cpg", "--members", "2", "--seconds", "100ms", "--timeout", "2s");

        Assert.Equal(6, run.ExitCode);
        Assert.Contains("waiting for the group's members", run.Error, StringComparison.Ordinal);
        Assert.Equal(0UL, group.OrderedCount);
    }

    [Fact]
    public async Task Missing_message_fails_the_benchmark()
    {
        var run = await MbrRun.RunWithSetupAsync(
            new LoopbackGroup { DeliveryCount = static number => number == 5 ? 0 : 1 }.CreateSetup(), "bench", "cpg", "--seconds", "200ms",
            "--warmup", "0s", "--outstanding", "4", "--json");

        Assert.Equal(1, run.ExitCode);
        Assert.Contains("MB1801", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Duplicate_message_fails_the_benchmark()
    {
        var run = await MbrRun.RunWithSetupAsync(
            new LoopbackGroup { DeliveryCount = static number => number == 5 ? 2 : 1 }.CreateSetup(), "bench", "cpg", "--seconds", "200ms",
            "--warmup", "0s", "--json");

        Assert.Equal(1, run.ExitCode);
        Assert.Contains("MB1801", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Disconnected_member_reports_the_reason()
    {
        var run = await MbrRun.RunWithSetupAsync(
            new LoopbackGroup { DisconnectAtSequence = 5 }.CreateSetup(), "bench", "cpg", "--seconds", "200ms", "--warmup", "0s");

        Assert.Equal(1, run.ExitCode);
        Assert.Contains("the client did not read", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Rejected_join_reports_the_group_and_the_reason()
    {
        var run = await MbrRun.RunWithSetupAsync(
            new LoopbackGroup { JoinRejectionReason = "nobody may" }.CreateSetup(), "bench", "cpg", "--group", "secret", "--seconds",
            "200ms");

        Assert.Contains("cannot join the group secret: nobody may", run.Error, StringComparison.Ordinal);
        Assert.NotEqual(0, run.ExitCode);
    }

    [Theory]
    [InlineData("--size 8", "MB1004")]
    [InlineData("--members 0", "MB1004")]
    [InlineData("--outstanding 0", "MB1004")]
    [InlineData("--stalled 1001", "MB1004")]
    [InlineData("--level maybe", "MB1001")]
    public async Task Values_outside_their_limits_are_usage_errors(string options, string code)
    {
        var run = await MbrRun.RunWithDaemonsAsync(new FakeConnector(), ["bench", "cpg", .. options.Split(' ')]);

        Assert.Equal(64, run.ExitCode);
        Assert.StartsWith(code + " ", run.Error, StringComparison.Ordinal);
    }

    /// <summary>An in-memory daemon with a single one-member group. It orders each message immediately.</summary>
    private sealed class LoopbackGroup
    {
        private ulong _ordered;
        private bool _hasLeft;

        public ThrottledClock Clock { get; init; } = new(TimeSpan.FromMicroseconds(100));

        /// <summary>Returns how many times the message with a given sequence number is delivered.</summary>
        public Func<ulong, int> DeliveryCount { get; init; } = static _ => 1;

        /// <summary>The sequence number at which the member is disconnected instead of receiving the message, or 0 for never.</summary>
        public ulong DisconnectAtSequence { get; init; }

        /// <summary>The reason with which every join is rejected, or null to accept joins.</summary>
        public string? JoinRejectionReason { get; init; }

        public ulong OrderedCount => Volatile.Read(ref _ordered);

        /// <summary>The largest number of messages in one send request.</summary>
        public int MaxBatchSize { get; private set; }

        public string ClientName { get; private set; } = "";

        /// <summary>The number of joins by the benchmark's deliberately stalled members.</summary>
        public int StalledMemberJoinCount { get; private set; }

        /// <summary>
        /// The number of flow control credits that stalled members sent during the run. A credit means that the member has read.
        /// </summary>
        public int StalledMemberCreditCount { get; private set; }

        public MbrSetup CreateSetup() => new(FakeConnector.ForDaemon(new FakeDaemon
        {
            Status = SampleClusterStatuses.Healthy(),
            OnGroupRequest = (clientName, request) => new GroupResponse { Events = { HandleRequest(clientName, request) } },
        }))
        { Time = Clock };

        private IEnumerable<GroupEvent> HandleRequest(string clientName, GroupRequest request)
        {
            var isStalled = clientName == "mbr bench stalled";
            var self = new GroupMember { Node = 1, Pid = 7, Session = isStalled ? 2U : 1U };
            switch (request.RequestCase)
            {
                case GroupRequest.RequestOneofCase.Open:
                    if (!isStalled) ClientName = clientName;
                    yield return new GroupEvent { Opened = new SessionOpened { Self = self } };
                    break;
                case GroupRequest.RequestOneofCase.Join when JoinRejectionReason is { } reason:
                    yield return new GroupEvent { Refused = new GroupRefused { Handle = request.Join.Handle, Message = reason } };
                    break;
                case GroupRequest.RequestOneofCase.Join:
                    if (isStalled) StalledMemberJoinCount++;
                    yield return new GroupEvent
                    {
                        Membership = new GroupMembership
                        {
                            Handle = request.Join.Handle,
                            Members = { self },
                            Joined = { self },
                            View = new View { Number = 4 },
                        },
                    };
                    break;
                case GroupRequest.RequestOneofCase.Credit when isStalled && !_hasLeft:
                    StalledMemberCreditCount++;
                    break;
                case GroupRequest.RequestOneofCase.Leave:
                    _hasLeft = true;
                    yield return new GroupEvent
                    {
                        Membership = new GroupMembership { Handle = request.Leave.Handle, Left = { self }, View = new View { Number = 4 } },
                    };
                    break;
                case GroupRequest.RequestOneofCase.Send:
                    MaxBatchSize = Math.Max(MaxBatchSize, request.Send.Payloads.Count);
                    var receipts = new SendReceipts();
                    foreach (var payload in request.Send.Payloads)
                    {
                        var number = ++_ordered;
                        Clock.RecordMessage();
                        receipts.Receipts.Add(new Receipt { Counter = number, Seq = number });
                        if (number == DisconnectAtSequence)
                            yield return new GroupEvent { Cut = new Cut { Reason = "the client did not read" } };
                        else
                            for (var copy = 0; copy < DeliveryCount(number); copy++)
                                yield return new GroupEvent
                                {
                                    Position = number,
                                    Message = new GroupMessage { Handle = 1, Sender = self, Seq = number, Payload = payload },
                                };
                    }
                    yield return new GroupEvent { Receipts = receipts };
                    break;
            }
        }
    }
}
