using System.Text.Json;
using Grpc.Core;
using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>Tests the <c>mbr quorum</c> commands, which show the quorum state and change votes, and <c>mbr node stop</c>.</summary>
public sealed class QuorumTests
{
    private static Quorum QuorumState(bool quorate, ulong revision = 1) => new()
    {
        Quorate = quorate,
        Votes = quorate ? 2UL : 1UL,
        VotesNeeded = 2,
        VotesExpected = 3,
        Reason = quorate ? "2 of 3 votes, need 2; n3 is missing" : "1 of 3 votes, need 2; n2 and n3 are missing",
        Mode = "majority",
        View = SampleClusterStatuses.CreateView(1, quorate ? [1, 2] : [1]),
        Members =
        {
            new QuorumMember { Node = 1, Name = "n1", Votes = 1, Present = true },
            new QuorumMember { Node = 2, Name = "n2", Votes = 1, Present = quorate },
            new QuorumMember { Node = 3, Name = "n3", Votes = 1 },
        },
        Epoch = 7,
        Revision = revision,
        TNs = 5,
    };

    private static FakeDaemon CreateDaemon(params Quorum[] quorumStates)
    {
        var daemon = new FakeDaemon { Status = SampleClusterStatuses.Healthy() };
        daemon.QuorumStates.AddRange(quorumStates);
        return daemon;
    }

    private static Task<MbrRun> Run(FakeDaemon daemon, params string[] arguments) =>
        MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), arguments);

    [Fact]
    public async Task Quorum_status_shows_the_nodes_present_and_the_reason_for_quorum()
    {
        var run = await Run(CreateDaemon(QuorumState(true)), "quorum", "status");

        Assert.Equal(0, run.ExitCode);
        Assert.Equal("""
             ● QUORATE   2/3 votes (need 2)   mode majority   view 42 (1.2a.9f3c51d0)   epoch 7
             │ 2 of 3 votes, need 2; n3 is missing

             NODE  ID  VOTES  PRESENT
             n1    1   1      yes
             n2    2   1      yes
             n3    3   1      no

            """, run.Output);
    }

    [Theory]
    [InlineData(2100, 0, "exclusive: no node outside this view can act for another 2.1s, renewed while the ring is running")]
    [InlineData(2100, 1300, "not exclusive for another 1.3s: members of an earlier view may still hold a lease")]
    [InlineData(0, 0, "not exclusive: this daemon's lease has expired, so the other nodes may have continued without it")]
    public async Task Quorum_status_shows_whether_the_lease_is_exclusive(long forMs, long inMs, string expected)
    {
        var quorum = QuorumState(true);
        (quorum.QuorateUntilNs, quorum.ExclusiveFromNs, quorum.QuorateForMs, quorum.ExclusiveInMs) = (9, 8, forMs, inMs);

        var run = await Run(CreateDaemon(quorum), "quorum", "status");
        var json = await Run(CreateDaemon(quorum), "quorum", "status", "--json");

        Assert.Contains($"\n │ {expected}\n", run.Output, StringComparison.Ordinal);
        Assert.Equal(forMs, json.Json.GetProperty("quorate_for_ms").GetInt64());
        Assert.Equal((9, 8), (json.Json.GetProperty("quorate_until_ns").GetInt64(), json.Json.GetProperty("exclusive_from_ns").GetInt64()));
    }

    [Fact]
    public async Task Quorum_status_reports_never_exclusive_in_two_node_mode_without_lease_times()
    {
        var quorum = QuorumState(true);
        quorum.Flags.Add("two-node");

        var run = await Run(CreateDaemon(quorum), "quorum", "status");

        Assert.Contains("never exclusive", run.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Quorum_status_without_quorum_exits_2_and_suggests_next_steps()
    {
        var quorum = QuorumState(false);
        quorum.Flags.Add("waiting-for-all");
        quorum.Synchronizing = true;
        quorum.Witness = new WitnessState { Address = "192.0.2.9:5403", Algorithm = "ffsplit", Votes = 1, Reason = "connection refused" };
        quorum.Outlook = new Outlook
        {
            Kind = OutlookKind.Needs,
            Remedies =
            {
                new Remedy { Text = "Bring n2 and n3 back", Command = "systemctl start membershipd", On = "n2" },
                new Remedy { Text = "Stop waiting, only if they are off", Command = "mbr quorum cancel-wait-for-all" },
            },
        };

        var run = await Run(CreateDaemon(quorum), "quorum", "status");

        Assert.Equal(2, run.ExitCode);
        Assert.StartsWith("""
             ✖ NOT QUORATE   1/3 votes (need 2)   mode majority   view 42 (1.2a.9f3c51d0)   epoch 7
             │ 1 of 3 votes, need 2; n2 and n3 are missing
             │ still waiting for the quorum reports of this view's members.
             │ active flags: waiting-for-all
             │ witness 192.0.2.9:5403 (ffsplit, 1 vote) not connected: connection refused
             └ next: Bring n2 and n3 back · on n2: systemctl start membershipd
                 or: Stop waiting, only if they are off · mbr quorum cancel-wait-for-all

            """, run.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Quorum_status_JSON_has_every_field_in_snake_case()
    {
        var quorum = QuorumState(false);
        quorum.Flags.Add("two-node");
        quorum.Witness = new WitnessState
        {
            Address = "w:1",
            Algorithm = "lms",
            Votes = 2,
            Connected = true,
            Granted = true,
            Epoch = 3,
            LeaseMs = 900,
            Reason = "granted",
        };

        var run = await Run(CreateDaemon(quorum), "quorum", "status", "--json");

        Assert.Equal(2, run.ExitCode);
        Assert.Equal(
            """
            {"quorate":false,"votes":1,"needed":2,"expected":3,"reason":"1 of 3 votes, need 2; n2 and n3 are missing","mode":"majority","flags":["two-node"],"view":{"number":42,"ring_id":"1.2a.9f3c51d0"},"members":[{"id":1,"name":"n1","votes":1,"present":true},{"id":2,"name":"n2","votes":1,"present":false},{"id":3,"name":"n3","votes":1,"present":false}],"epoch":7,"synchronizing":false,"witness":{"address":"w:1","algorithm":"lms","votes":2,"connected":true,"granted":true,"epoch":3,"lease_ms":900,"reason":"granted"},"revision":1,"t_ns":5,"quorate_until_ns":0,"exclusive_from_ns":0,"quorate_for_ms":0,"exclusive_in_ms":0,"rules":0,"rules_await":[]}

            """, run.Output);
    }

    [Fact]
    public async Task View_and_witness_are_null_before_the_first_view_and_without_a_witness()
    {
        var quorum = QuorumState(false);
        quorum.View = null;

        var text = await Run(CreateDaemon(quorum), "quorum", "status");
        var run = await Run(CreateDaemon(quorum), "quorum", "status", "--json");

        Assert.Contains("no view yet", text.Output, StringComparison.Ordinal);
        Assert.Equal(JsonValueKind.Null, run.Json.GetProperty("view").ValueKind);
        Assert.Equal(JsonValueKind.Null, run.Json.GetProperty("witness").ValueKind);
    }

    [Fact]
    public async Task Quorum_watch_prints_each_state_and_its_exit_code_reflects_the_last_state()
    {
        var lost = await Run(CreateDaemon(QuorumState(true), QuorumState(false, 2)), "quorum", "watch", "--count", "2", "--json");
        var regained = await Run(CreateDaemon(QuorumState(false), QuorumState(true, 2)), "quorum", "watch", "--count", "2");

        Assert.Equal((2, 0), (lost.ExitCode, regained.ExitCode));
        Assert.Equal([true, false], lost.JsonLines.Select(static line => line.GetProperty("quorate").GetBoolean()));
        Assert.All(lost.JsonLines, static line => Assert.Equal("quorum", line.GetProperty("event").GetString()));
        Assert.EndsWith(
            "12:03:07.000  QUORATE 2/3 votes (need 2): 2 of 3 votes, need 2; n3 is missing\n", regained.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Quorum_watch_exits_0_on_interrupt_and_fails_if_the_daemon_ends_the_stream()
    {
        var interrupted = await MbrRun.RunWithSetupAsync(
            new MbrSetup(FakeConnector.ForDaemon(CreateDaemon(QuorumState(true)))) { InterruptAfterLines = 1 }, "quorum", "watch");
        var ended = CreateDaemon(QuorumState(true));
        ended.EndsStreamsAfterLastItem = true;

        Assert.Equal(0, interrupted.ExitCode);
        Assert.Contains("MB1503", (await Run(ended, "quorum", "watch")).Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("n2")]
    [InlineData("2")]
    public async Task Set_votes_accepts_a_node_name_or_id(string node)
    {
        var daemon = CreateDaemon(QuorumState(true));

        var run = await Run(daemon, "quorum", "set-votes", node, "3", "--json");

        Assert.Equal(0, run.ExitCode);
        Assert.Equal(new SetVotesRequest { Node = 2, Votes = 3 }, Assert.Single(daemon.RecordedRequests));
        Assert.Equal("""{"id":2,"name":"n2","votes":3,"expected":6}""" + "\n", run.Output);
    }

    [Fact]
    public async Task Set_votes_for_an_unknown_node_exits_4_and_changes_nothing()
    {
        var daemon = CreateDaemon(QuorumState(true));

        var run = await Run(daemon, "quorum", "set-votes", "n\e9", "3");

        Assert.Equal(4, run.ExitCode);
        Assert.StartsWith("MB1013 node n\\x1b9 not found; known nodes: n1, n2, n3\n", run.Error, StringComparison.Ordinal);
        Assert.Empty(daemon.RecordedRequests);
    }

    [Fact]
    public async Task Set_expected_and_cancel_wait_for_all_send_their_requests()
    {
        var daemon = CreateDaemon(QuorumState(true));

        var expected = await Run(daemon, "quorum", "set-expected", "5");
        var cancelled = await Run(daemon, "quorum", "cancel-wait-for-all", "--json");

        Assert.Equal("expected votes set to 5; quorum needs 3\n", expected.Output);
        Assert.Equal("""{"cancelled":true}""" + "\n", cancelled.Output);
        Assert.Equal([new SetExpectedVotesRequest { Votes = 5 }, new CancelWaitForAllRequest()], daemon.RecordedRequests);
    }

    [Theory]
    [InlineData("quorum set-expected 0")]
    [InlineData("quorum set-expected 64000001")]
    [InlineData("quorum set-expected many")]
    [InlineData("quorum set-votes n1 1000001")]
    [InlineData("quorum set-votes n1 -1")]
    [InlineData("quorum set-votes n1")]
    [InlineData("quorum watch --count -1")]
    [InlineData("node stop --wait soon")]
    public async Task Invalid_argument_exits_64_and_changes_nothing(string line)
    {
        var daemon = CreateDaemon(QuorumState(true));

        Assert.Equal(64, (await Run(daemon, line.Split(' '))).ExitCode);
        Assert.Empty(daemon.RecordedRequests);
    }

    [Theory]
    [InlineData("quorum status")]
    [InlineData("quorum watch")]
    [InlineData("quorum set-expected 3")]
    [InlineData("quorum set-votes n1 1")]
    [InlineData("quorum cancel-wait-for-all")]
    [InlineData("group list")]
    [InlineData("group members g")]
    [InlineData("group watch g --json")]
    [InlineData("group send g --count 1")]
    [InlineData("node stop")]
    public async Task Missing_daemon_exits_3_permission_denied_exits_5_and_timeout_exits_6(string line)
    {
        var arguments = line.Split(' ');
        var refusing = CreateDaemon();
        refusing.ErrorForAllCalls = FakeDaemon.CreateRpcError(StatusCode.PermissionDenied, "you have the role read, admin is needed");

        var missing = await MbrRun.RunWithDaemonsAsync(new FakeConnector(), arguments);
        var refused = await Run(refusing, arguments);
        var silent = await MbrRun.RunUntilTimeoutAsync(
            new MbrSetup(new UnresponsiveConnector()), TimeSpan.FromMilliseconds(50), [.. arguments, "--timeout", "50ms"]);

        Assert.Equal((3, 5, 6), (missing.ExitCode, refused.ExitCode, silent.ExitCode));
        Assert.Contains("MB1206", silent.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Control_characters_in_the_quorum_state_are_escaped()
    {
        var quorum = QuorumState(false);
        quorum.Reason = quorum.Mode = quorum.Members[0].Name = "a\e[2J\u202eb\n";
        quorum.Flags.Add("c\e[2J");
        quorum.Witness = new WitnessState { Address = "d\e[2J", Reason = "e\r" };

        foreach (var line in (string[])["quorum status", "quorum watch --count 1", "quorum status --json"])
        {
            var run = await Run(CreateDaemon(quorum), line.Split(' '));

            Assert.DoesNotContain(run.Output, static character => (char.IsControl(character) && character != '\n'));
            Assert.Contains("a\\", run.Output, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task Node_stop_waits_until_the_daemon_is_unreachable()
    {
        var daemon = CreateDaemon();
        daemon.Status!.NodeName = "n2";
        daemon.OnLeave = () => daemon.ErrorForAllCalls = FakeDaemon.CreateRpcError(StatusCode.Unavailable, "gone");

        var run = await Run(daemon, "node", "stop", "n2", "--json");

        Assert.Equal("", run.Error);
        Assert.Equal("""{"id":2,"name":"n2","stopped":true}""" + "\n", run.Output);
        Assert.Equal(new LeaveRequest(), Assert.Single(daemon.RecordedRequests));
    }

    [Fact]
    public async Task Node_stop_of_a_remote_node_waits_until_it_has_left_the_view()
    {
        var local = CreateDaemon();
        local.ViewsToStream.AddRange(
            [
                SampleClusterStatuses.CreateView(1, [1, 2, 3]), SampleClusterStatuses.CreateView(2, [1, 2], transitional: true, left: [3]),
                SampleClusterStatuses.CreateView(3, [1, 2]),
            ]);
        var remote = CreateDaemon();
        (remote.Status!.Node, remote.Status.NodeName) = (3, "n3");
        remote.OnLeave = () => remote.ErrorForAllCalls = FakeDaemon.CreateRpcError(StatusCode.Unavailable, "gone");

        var run = await MbrRun.RunWithDaemonsAsync(
            FakeConnector.ForDaemon(local).Add("/n3.sock", remote), "node", "stop", "n3", "--at", "/n3.sock");

        Assert.Equal("n3 has left the cluster and its daemon has stopped\n", run.Output);
        Assert.Empty(local.RecordedRequests);
        Assert.Single(remote.RecordedRequests);
    }

    [Fact]
    public async Task Node_stop_fails_if_the_daemon_belongs_to_a_different_node()
    {
        var daemon = CreateDaemon();

        var run = await Run(daemon, "node", "stop", "n3");

        Assert.Equal(64, run.ExitCode);
        Assert.Contains("MB1015 the daemon at /run/membership/api.sock belongs to n2, not to n3", run.Error, StringComparison.Ordinal);
        Assert.Empty(daemon.RecordedRequests);
    }

    [Fact]
    public async Task Node_stop_exits_6_if_the_daemon_keeps_running_and_0_if_it_has_restarted()
    {
        var keepsRunning = CreateDaemon();
        var restarts = CreateDaemon();
        restarts.OnLeave = () => restarts.Status = new GetStatusResponse(restarts.Status) { Boot = "another" };

        var timedOut = await MbrRun.RunUntilTimeoutAsync(
            new MbrSetup(FakeConnector.ForDaemon(keepsRunning)), TimeSpan.FromMilliseconds(50), "node", "stop", "--wait", "50ms");

        Assert.Equal(6, timedOut.ExitCode);
        Assert.Contains(
            "MB1308 n2 was asked to leave the cluster but is still running after 50ms", timedOut.Error, StringComparison.Ordinal);
        Assert.Equal(0, (await Run(restarts, "node", "stop")).ExitCode);
    }
}
