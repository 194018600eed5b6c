using Google.Protobuf;
using Grpc.Core;
using Membership.Grpc.Errors;
using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>Tests <c>mbr group</c>: listing groups, the exact format of event lines, and sending with delivery receipts.</summary>
public sealed class GroupTests
{
    private const string HelloHashPrefix = "2cf24dba5fb0a30e"; // sha256("hello"), first 16 digits

    private static GroupMember Member(uint node, uint pid, uint session = 1) => new() { Node = node, Pid = pid, Session = session };

    private static Group Group(string name, params GroupMember[] members) =>
        new() { Name = name, MemberCount = (uint)members.Length, Members = { members } };

    private static FakeDaemon CreateDaemon(params Group[] groups)
    {
        var daemon = new FakeDaemon { Status = SampleClusterStatuses.Healthy(), EndsStreamsAfterLastItem = true };
        daemon.GroupList.AddRange(groups);
        return daemon;
    }

    private static Task<MbrRun> Run(FakeDaemon daemon, params string[] arguments) =>
        MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), arguments);

    private static GroupEvent CreateMembershipEvent(
        GroupReason reason, GroupMember[] members, GroupMember[]? joined = null, GroupMember[]? left = null) => new()
        {
            TNs = 1,
            Membership = new GroupMembership
            {
                Group = "chat",
                View = SampleClusterStatuses.CreateView(1, [1, 2]),
                Reason = reason,
                Members = { members },
                Joined = { joined ?? [] },
                Left = { left ?? [] },
            },
        };

    private static GroupEvent CreateMessageEvent(ulong seq, GroupMember sender, string payload = "", string ringId = "") => new()
    {
        TNs = 2,
        Message = new GroupMessage
        {
            Sender = sender,
            Counter = 3,
            Level = seq % 2 == 0 ? DeliveryLevel.Safe : DeliveryLevel.Agreed,
            Payload = ByteString.CopyFromUtf8(payload),
            RingId = ringId,
            Seq = seq,
            Index = 1,
            Size = 5,
            ViewNumber = 42,
        },
    };

    private static WatchGroupResponse CreateResponseWithHashes(params GroupEvent[] events) => new()
    {
        Events = { events },
        Sha256 =
        {
            events.Where(static each => each.Message is not null)
                .Select(static _ => ByteString.CopyFrom(Convert.FromHexString(HelloHashPrefix))),
        },
    };

    [Fact]
    public async Task List_pages_through_all_groups()
    {
        var daemon = CreateDaemon(Group("a", Member(1, 9)), Group("b", Member(1, 9), Member(2, 11)), Group("c", Member(9, 0, 4)));

        var run = await Run(daemon, "group", "list", "--members");
        var json = await Run(daemon, "group", "list", "--json");

        Assert.Equal("""
             GROUP  COUNT  MEMBERS
             a      1      n1/9
             b      2      n1/9 n2/11
             c      1      #9/session-4

            """, run.Output);
        Assert.Equal(
            """{"groups":[{"name":"a","member_count":1},{"name":"b","member_count":2},{"name":"c","member_count":1}]}""" + "\n",
            json.Output);
    }

    [Fact]
    public async Task Members_lists_a_group_and_exits_4_for_an_empty_group()
    {
        var daemon = CreateDaemon(Group("chat", Member(1, 9), Member(2, 0, 7)));

        var run = await Run(daemon, "group", "members", "chat");
        var json = await Run(daemon, "group", "members", "chat", "--json");
        var empty = await Run(daemon, "group", "members", "nobody");

        Assert.Equal("""
             NODE  PID     SESSION  PROCESS
             n1    9       1        -
             n2    remote  7        -

            """, run.Output);
        Assert.Equal(
            """{"group":"chat","view":42,"members":[{"node":1,"pid":9,"session":1},{"node":2,"pid":0,"session":7}]}""" + "\n", json.Output);
        Assert.Equal(4, empty.ExitCode);
    }

    [Fact]
    public async Task Watch_writes_the_documented_lines()
    {
        var daemon = CreateDaemon();
        daemon.GroupEvents.Add(CreateResponseWithHashes(CreateMembershipEvent(GroupReason.Unspecified, [Member(1, 9)])));
        daemon.GroupEvents.Add(CreateResponseWithHashes(
            CreateMembershipEvent(GroupReason.NodeUp, [Member(1, 9), Member(2, 11)], joined: [Member(2, 11)]),
            CreateMessageEvent(7, Member(2, 11), ringId: "1.2a.9f3c51d0"), CreateMessageEvent(8, Member(1, 9)),
            CreateMembershipEvent(GroupReason.ProcessDown, [Member(1, 9)], left: [Member(2, 11)])));

        var run = await Run(daemon, "group", "watch", "chat", "--json");

        Assert.Equal($$"""
            {"event":"membership","group":"chat","view":42,"members":[{"node":1,"pid":9,"session":1}],"joined":[],"left":[],"reason":"current","t_ns":1}
            {"event":"membership","group":"chat","view":42,"members":[{"node":1,"pid":9,"session":1},{"node":2,"pid":11,"session":1}],"joined":[{"node":2,"pid":11,"session":1}],"left":[],"reason":"node-up","t_ns":1}
            {"event":"message","group":"chat","view":42,"seq":7,"sender":{"node":2,"pid":11,"session":1},"counter":3,"level":"agreed","size":5,"sha256":"{{HelloHashPrefix}}","t_ns":2,"ring_id":"1.2a.9f3c51d0","index":1}
            {"event":"message","group":"chat","view":42,"seq":8,"sender":{"node":1,"pid":9,"session":1},"counter":3,"level":"safe","size":5,"sha256":"{{HelloHashPrefix}}","t_ns":2,"ring_id":"1.2a.9f3c51d0","index":1}
            {"event":"membership","group":"chat","view":42,"members":[{"node":1,"pid":9,"session":1}],"joined":[],"left":[{"node":2,"pid":11,"session":1}],"reason":"process-down","t_ns":1}

            """, run.Output);
        Assert.Equal(1, run.ExitCode); // The daemon closed the stream.
        Assert.Contains("MB1503", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Watch_stops_after_count_messages_and_shows_node_names_in_text_output()
    {
        var daemon = CreateDaemon();
        daemon.GroupEvents.Add(CreateResponseWithHashes(
            CreateMembershipEvent(GroupReason.Join, [Member(1, 9), Member(2, 11)], joined: [Member(2, 11)]),
            CreateMessageEvent(7, Member(2, 11)), CreateMessageEvent(8, Member(1, 9))));

        var run = await Run(daemon, "group", "watch", "chat", "--count", "1");

        Assert.Equal(0, run.ExitCode);
        Assert.Equal($"-- 42 join: members n1/9 n2/11, joined n2/11\n7.1  n2/11 #3  agreed  5 B  sha256 {HelloHashPrefix}\n", run.Output);
    }

    [Fact]
    public async Task Watch_hashes_the_payload_locally_if_the_daemon_sends_it()
    {
        var daemon = CreateDaemon();
        daemon.GroupEvents.Add(new WatchGroupResponse { Events = { CreateMessageEvent(7, Member(2, 11), "hello") } });

        var run = await Run(daemon, "group", "watch", "chat", "--json", "--count", "1");

        Assert.Equal(HelloHashPrefix, run.Json.GetProperty("sha256").GetString());
        Assert.Equal(5, run.Json.GetProperty("size").GetInt32());
    }

    [Fact]
    public async Task Watch_prints_payloads_with_the_payload_option()
    {
        var daemon = CreateDaemon();
        daemon.GroupEvents.Add(new WatchGroupResponse { Events = { CreateMessageEvent(7, Member(2, 11), "hello\e[2J") } });

        var text = await Run(daemon, "group", "watch", "chat", "--payload", "--count", "1");
        var json = await Run(daemon, "group", "watch", "chat", "--payload", "--json", "--count", "1");

        Assert.EndsWith("  hello\\x1b[2J\n", text.Output, StringComparison.Ordinal);
        Assert.Equal("hello\e[2J"u8.ToArray(), json.Json.GetProperty("payload").GetBytesFromBase64());
    }

    [Fact]
    public async Task Disconnected_watch_prints_a_cut_event_and_exits_1()
    {
        var daemon = CreateDaemon();
        daemon.GroupEvents.Add(
            new WatchGroupResponse { Events = { new GroupEvent { Cut = new Cut { Resume = 17, Reason = "too slow" } } } });

        var run = await Run(daemon, "group", "watch", "chat", "--json");

        Assert.Equal(1, run.ExitCode);
        Assert.Equal("""{"event":"cut","resume":17}""" + "\n", run.Output);
        Assert.Contains("MB1505", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Watch_resumes_after_a_position_and_prints_resume_arguments_on_disconnect()
    {
        var daemon = CreateDaemon();
        daemon.GroupEvents.Add(new WatchGroupResponse { Boot = "9f3c51d000000001" });
        daemon.GroupEvents.Add(
            new WatchGroupResponse { Events = { new GroupEvent { Cut = new Cut { Resume = 17, Reason = "too slow" } } } });

        var run = await Run(daemon, "group", "watch", "chat", "--json", "--after", "12", "--boot", "9f3c51d000000001");

        Assert.Equal(
            new WatchGroupRequest { Group = "chat", AfterPosition = 12, Boot = "9f3c51d000000001" },
            Assert.Single(daemon.RecordedRequests.OfType<WatchGroupRequest>()));
        Assert.Equal("""{"event":"cut","resume":17,"boot":"9f3c51d000000001"}""" + "\n", run.Output);
        Assert.Contains("--after 17 --boot 9f3c51d000000001", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Watch_disconnected_without_a_cut_event_reports_its_last_position_for_resuming()
    {
        var daemon = CreateDaemon();
        var lastEvent = CreateMessageEvent(7, Member(2, 11), "hello");
        lastEvent.Position = 23;
        daemon.GroupEvents.Add(new WatchGroupResponse { Boot = "9f3c51d000000001", Events = { lastEvent } });
        daemon.GroupWatchError = RichError.Of(StatusCode.ResourceExhausted, "WATCH_CUT", "the client did not read.").ToException();

        var run = await Run(daemon, "group", "watch", "chat", "--json");

        Assert.Equal(1, run.ExitCode);
        Assert.EndsWith("""{"event":"cut","resume":23,"boot":"9f3c51d000000001"}""" + "\n", run.Output, StringComparison.Ordinal);
        Assert.Contains("MB1505", run.Error, StringComparison.Ordinal);
    }

    /// <summary>Creates a daemon that accepts a group session and returns a receipt for each message.</summary>
    private static FakeDaemon CreateOrderingDaemon(Func<ulong, Receipt>? receipt = null)
    {
        var daemon = CreateDaemon();
        ulong counter = 0;
        receipt ??= static number => new Receipt { Counter = number, RingId = "1.2a.9f3c51d0", Seq = number + 6, Index = 2, TNs = 30 };
        daemon.OnGroupRequest = (_, request) => request.RequestCase switch
        {
            GroupRequest.RequestOneofCase.Open =>
                new GroupResponse { Events = { new GroupEvent { Opened = new SessionOpened { Self = Member(2, 11) } } } },
            GroupRequest.RequestOneofCase.Join => new GroupResponse
            {
                Events =
                {
                    new GroupEvent
                    {
                        Membership = new GroupMembership
                        {
                            Handle = request.Join.Handle,
                            Group = request.Join.Group,
                            Members = { Member(2, 11) },
                            Joined = { Member(2, 11) },
                        },
                    },
                    CreateMessageEvent(3, Member(1, 9)), // a message from another member
                },
            },
            GroupRequest.RequestOneofCase.Send => new GroupResponse
            {
                Events =
                {
                    new GroupEvent { Receipts = new SendReceipts { Receipts = { request.Send.Payloads.Select(_ => receipt(++counter)) } } },
                },
            },
            GroupRequest.RequestOneofCase.Leave => new GroupResponse
            {
                Events =
                {
                    new GroupEvent
                    {
                        Membership = new GroupMembership { Handle = request.Leave.Handle, Group = "chat", Left = { Member(2, 11) } },
                    },
                },
            },
            _ => null,
        };
        return daemon;
    }

    [Fact]
    public async Task Send_joins_sends_leaves_and_writes_a_line_for_each_receipt()
    {
        var daemon = CreateOrderingDaemon();

        var run = await MbrRun.RunWithSetupAsync(
            new MbrSetup(FakeConnector.ForDaemon(daemon)) { RedirectedInput = "hello"u8.ToArray() }, "group", "send", "chat", "--level",
            "safe", "--json");

        Assert.Equal("", run.Error);
        Assert.Equal(
            $$"""{"event":"sent","counter":1,"ring_id":"1.2a.9f3c51d0","seq":7,"index":2,"size":5,"sha256":"{{HelloHashPrefix}}","t_ns":30}"""
            + "\n",
            run.Output);
        var requests = daemon.RecordedRequests.Cast<GroupRequest>().ToList();
        Assert.Equal(
            [
                GroupRequest.RequestOneofCase.Open, GroupRequest.RequestOneofCase.Join, GroupRequest.RequestOneofCase.Send,
                GroupRequest.RequestOneofCase.Leave,
            ],
            requests.Select(static request => request.RequestCase));
        Assert.Equal("chat", requests[1].Join.Group);
        Assert.Equal(DeliveryLevel.Safe, requests[2].Send.Level);
    }

    [Fact]
    public async Task Send_without_quorum_succeeds_and_says_once_that_only_a_minority_got_the_messages()
    {
        var daemon = CreateOrderingDaemon();
        daemon.QuorumStates.Add(new() { Members = { new QuorumMember { Name = "n1", Present = true }, new QuorumMember { Name = "n2" } } });

        var text = await Run(daemon, "group", "send", "chat", "--count", "2");
        var json = await Run(daemon, "group", "send", "chat", "--count", "1", "--json");

        Assert.Equal((0, "warning: this partition has no quorum, so only a minority got the message: n1\n"), (text.ExitCode, text.Error));
        Assert.Equal((0, true), (json.ExitCode, json.Json.GetProperty("minority").GetBoolean()));
    }

    [Fact]
    public async Task Group_send_generates_the_same_payloads_as_ring_send()
    {
        var (group, ring) = (CreateOrderingDaemon(), new FakeDaemon());
        string[] options = ["--count", "300", "--size", "40", "--seed", "7", "--json"];

        var sent = await Run(group, ["group", "send", "chat", .. options]);
        await Run(ring, ["ring", "send", .. options]);

        Assert.Equal(300, sent.JsonLines.Count);
        Assert.Equal(
            ring.ReceivedMulticasts.Select(static each => Convert.ToHexString(each.Payload)),
            group.RecordedRequests.Cast<GroupRequest>()
                .Where(static request => request.Send is not null)
                .SelectMany(static request => request.Send.Payloads)
                .Select(static payload => Convert.ToHexString(payload.Span)));
    }

    [Fact]
    public async Task Undelivered_message_prints_a_failed_event_and_exits_1()
    {
        var daemon = CreateOrderingDaemon(
            static number => number == 2 ? new Receipt { Counter = 2, Failure = "left the ring" } : new Receipt { Counter = number });

        var run = await Run(daemon, "group", "send", "chat", "--count", "3", "--json");

        Assert.Equal(1, run.ExitCode);
        Assert.Equal(["sent", "failed", "sent"], run.JsonLines.Select(static line => line.GetProperty("event").GetString()));
        Assert.Equal("left the ring", run.JsonLines[1].GetProperty("reason").GetString());
        Assert.Contains("1 of 3 messages were not delivered: left the ring", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Rejected_join_exits_75_and_disconnected_session_exits_1()
    {
        var refusing = CreateDaemon();
        var open = CreateOrderingDaemon().OnGroupRequest;
        refusing.OnGroupRequest = (clientName, request) => request.Join is null ? open(clientName, request)
            : new GroupResponse
            {
                Events =
                    { new GroupEvent { Refused = new GroupRefused { Handle = 1, Reason = "GROUPS_LIMIT", Message = "too many groups." } } },
            };
        var disconnecting = CreateOrderingDaemon();
        var order = disconnecting.OnGroupRequest;
        disconnecting.OnGroupRequest = (clientName, request) =>
            request.Send is null
                ? order(clientName, request)
                : new GroupResponse { Events = { new GroupEvent { Cut = new Cut { Reason = "did not read" } } } };

        var refused = await Run(refusing, "group", "send", "chat", "--count", "1");
        var disconnected = await Run(disconnecting, "group", "send", "chat", "--count", "1");

        Assert.Equal(75, refused.ExitCode);
        Assert.Contains("MB1506 cannot join the group chat: too many groups (GROUPS_LIMIT)", refused.Error, StringComparison.Ordinal);
        Assert.Equal(1, disconnected.ExitCode);
        Assert.Contains("MB1505", disconnected.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("")]
    [InlineData("a\nb")]
    [InlineData("a\e[2J")]
    public async Task Invalid_group_name_is_a_usage_error_and_control_characters_are_escaped(string name)
    {
        foreach (var verb in (string[])["members", "watch", "send"])
        {
            var run = await Run(CreateDaemon(), "group", verb, name);

            Assert.Equal(64, run.ExitCode);
            Assert.Contains("MB1014", run.Error, StringComparison.Ordinal);
            Assert.DoesNotContain(run.Error, static character => char.IsControl(character) && character != '\n');
        }
        Assert.Equal(64, (await Run(CreateDaemon(), "group", "members", new string('ä', 128))).ExitCode);
    }

    [Fact]
    public async Task Control_characters_in_names_from_the_daemon_are_escaped()
    {
        var daemon = CreateDaemon(Group("x\e[2J\u202e", Member(1, 9)));
        daemon.Status!.Nodes[0].Name = "n\e[2J";

        var run = await Run(daemon, "group", "list", "--members");

        Assert.Contains("x\\x1b[2J\\u202e", run.Output, StringComparison.Ordinal);
        Assert.DoesNotContain('\e', run.Output);
    }
}
