using System.Text;
using Grpc.Core;
using Membership.Cli.Text;
using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>Tests <c>mbr fence</c>: the output for nodes and fence devices, and the confirmation before a node is powered off.</summary>
public sealed class FenceTests
{
    // n2 has two PDU outlets (redundant power supplies) and a BMC as fallback. No node can reach the fence device of n3.
    private static FakeDaemon CreateDaemon()
    {
        var daemon = new FakeDaemon
        {
            Status = SampleClusterStatuses.Healthy(),
            Resources = new ResourceTable
            {
                Quorate = true,
                Resources = { new ResourceStatus { Name = "db", State = ResourceState.Running, Owner = 2 } },
                Nodes = { new ResourceNode { Node = 2, Name = "n2" } },
            },
            Machines = new MachineTable
            {
                Quorate = true,
                Era = 3,
                Place = 7,
                Machines =
                {
                    new Machine { Node = 1, Name = "n1", State = MachineState.On, WatchdogMs = 10_000, AnsweredMsAgo = -1 },
                    new Machine
                    {
                        Node = 2, Name = "n2", State = MachineState.On, AnsweredMsAgo = 62_000,
                        Devices =
                        {
                            Device(1, "fence_apc", "10.0.9.1 plug 3"),
                            Device(1, "fence_apc", "10.0.9.2 plug 3"),
                            Device(2, "fence_ipmilan", "10.0.9.12"),
                        },
                        Reach =
                        {
                            new PowerReach { Node = 1, MaySwitchOff = true, Asked = true, Answers = true, Reason = "it is on" },
                            new PowerReach { Node = 3 },
                        },
                    },
                    new Machine
                    {
                        Node = 3,
                        Name = "n3",
                        State = MachineState.On,
                        AnsweredMsAgo = -1,
                        Devices = { Device(1, "fence_ipmilan", "10.0.9.13") },
                        Reach = { new PowerReach { Node = 1, MaySwitchOff = true, Asked = true, Reason = "no route to 10.0.9.13." } },
                    },
                },
            },
        };
        daemon.QuorumStates.Add(new Quorum
        {
            Quorate = true,
            Votes = 3,
            VotesNeeded = 2,
            Members = { new QuorumMember { Node = 2, Votes = 1, Present = true } },
        });
        return daemon;

        static PowerDevice Device(uint level, string agent, string address) => new() { Level = level, Agent = agent, Address = address };
    }

    /// <summary>Creates a daemon that carries out a power request for n2, reporting two further state changes.</summary>
    private static FakeDaemon CreateDaemonWithWorkingDevices()
    {
        var daemon = CreateDaemon();
        daemon.OnPowerRequest = (request, table) =>
        {
            (table.Machines[1].WantedOff, table.Machines[1].State, table.Machines[1].Text) =
                (!request.On, request.On ? MachineState.ComingBack : MachineState.GoingOff,
                    request.On ? "" : "what runs there moves away first");
            daemon.MachineUpdates.AddRange(
                [
                    NextTable(table, request.On ? MachineState.ComingBack : MachineState.SwitchingOff, 1),
                    NextTable(table, request.On ? MachineState.Starting : MachineState.Off, 2),
                ]);
        };
        return daemon;

        static MachineTable NextTable(MachineTable table, MachineState state, uint positionOffset)
        {
            var next = table.Clone();
            next.Place += positionOffset;
            (next.Machines[1].State, next.Machines[1].Text) = (state, "");
            return next;
        }
    }

    private static Task<MbrRun> Run(FakeDaemon daemon, params string[] arguments) =>
        MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), arguments);

    [Fact]
    public async Task List_shows_each_nodes_fence_devices_and_which_nodes_can_reach_them()
    {
        var run = await Run(CreateDaemon(), "fence", "list");

        Assert.Equal("", run.Error);
        Assert.Equal(
            """
             NODE  STATE  ANSWERS        WATCHDOG  DEVICE
             n1    on     -              10s       -
             n2    on     n1, 1m02s ago  -         fence_apc 10.0.9.1 plug 3 + fence_apc 10.0.9.2 plug 3, else fence_ipmilan 10.0.9.12
             n3    on     none           -         fence_ipmilan 10.0.9.13
             │ n3: its fence devices do not respond to n1: no route to 10.0.9.13.

            """, run.Output);
    }

    [Fact]
    public async Task Json_has_every_field_in_snake_case()
    {
        var run = await Run(CreateDaemon(), "fence", "list", "--json");

        Assert.Equal(
            """{"id":1,"name":"n1","state":"on","text":"","devices":[],"reach":[],"answered_ms_ago":null,"watchdog_ms":10000,"switched_off_by":null,"times_off":0,"wanted_off":false,"needs_operator":false,"outcome":"","outcome_code":"","left_cleanly":false}""",
            run.Json.GetProperty("machines")[0].GetRawText());
        Assert.Equal(
            """[{"node":"n1","may_switch_off":true,"asked":true,"answers":true,"reason":"it is on"},{"node":"n3","may_switch_off":false,"asked":false,"answers":false,"reason":""}]""",
            run.Json.GetProperty("machines")[1].GetProperty("reach").GetRawText());
        Assert.Equal(
            (true, 3, 7),
            (run.Json.GetProperty("quorate").GetBoolean(), run.Json.GetProperty("era").GetInt32(),
                run.Json.GetProperty("place").GetInt32()));
    }

    [Fact]
    public async Task Fence_test_prints_the_power_state_and_fails_if_the_devices_do_not_respond()
    {
        var daemon = CreateDaemon();
        daemon.FenceTestResponse = new TestMachineResponse { Answer = PowerAnswer.On, Reason = "fence_apc 10.0.9.1 says on", TookMs = 400 };
        var on = await Run(daemon, "fence", "test", "n2");
        daemon.FenceTestResponse = new TestMachineResponse { Answer = PowerAnswer.Unknown, Reason = "no route to 10.0.9.13." };
        var unresponsive = await Run(daemon, "fence", "test", "n3");

        Assert.Equal(("n2 is on according to its fence devices (took 0.4s): fence_apc 10.0.9.1 says on\n", 0), (on.Output, on.ExitCode));
        Assert.Equal(1, unresponsive.ExitCode);
        Assert.StartsWith(
            "MB1322 the fence devices of n3 did not report its power state: no route to 10.0.9.13\n", unresponsive.Error,
            StringComparison.Ordinal);
        Assert.Equal([new TestMachineRequest { Node = 2 }, new TestMachineRequest { Node = 3 }], daemon.RecordedRequests);
    }

    [Fact]
    public async Task Fence_off_lists_affected_resources_asks_for_confirmation_and_waits_for_power_off()
    {
        var daemon = CreateDaemonWithWorkingDevices();
        var setup = new MbrSetup(FakeConnector.ForDaemon(daemon)) { Terminal = Terminal.Plain with { SupportsRedraw = true } };

        var run = await MbrRun.RunWithSetupAsync(setup with { TerminalInput = "n2\n" }, "fence", "off", "n2");

        Assert.Equal(
            "db will be moved off n2 first. Any resource that no other node can run stops when the node powers off.\n"
            + "Type n2 to power it off: ",
            run.Error);
        Assert.Equal("n2: what runs there moves away first\nn2 is switching off\nn2 is off\n", run.Output);
        Assert.Equal((0, new SwitchMachineRequest { Node = 2 }), (run.ExitCode, Assert.Single(daemon.RecordedRequests)));
    }

    [Fact]
    public async Task Fence_off_warns_if_the_remaining_nodes_would_lose_quorum()
    {
        var daemon = CreateDaemon();
        daemon.QuorumStates[0].Votes = 2;

        var run = await MbrRun.RunWithSetupAsync(
            new MbrSetup(FakeConnector.ForDaemon(daemon)) { TerminalInput = "" }, "fence", "off", "n2");

        Assert.Contains(
            "Without n2, this partition has 1 of the 2 votes it needs. It will lose quorum and all resources will stop.\n", run.Error,
            StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("n1\n", null, "MB1018 n2 was not powered off: n1 does not match the node name\n")]
    [InlineData("\n", null, "MB1018 n2 was not powered off: no name was entered\n")]
    [InlineData(null, "n1", "MB1018 n2 was not powered off: n1 does not match the node name\n")]
    [InlineData(null, null, "MB1018 n2 was not powered off: confirmation is required, but standard input is not a terminal\n")]
    public async Task Fence_off_sends_no_request_unless_the_node_name_is_confirmed(string? typed, string? yes, string error)
    {
        var daemon = CreateDaemon();
        var setup = new MbrSetup(FakeConnector.ForDaemon(daemon))
        {
            TerminalInput = typed,
            RedirectedInput = typed is null ? Encoding.UTF8.GetBytes("n2\n") : null,
        };

        var run = await MbrRun.RunWithSetupAsync(setup, ["fence", "off", "n2", .. yes is null ? Array.Empty<string>() : ["--yes", yes]]);

        Assert.Equal(64, run.ExitCode);
        Assert.Contains(error, run.Error, StringComparison.Ordinal);
        Assert.Empty(daemon.RecordedRequests);
    }

    [Fact]
    public async Task Fence_request_takes_a_number_as_an_id_and_prints_the_evidence()
    {
        var daemon = CreateDaemonWithWorkingDevices();
        daemon.Machines!.Machines[0].Name = "2";

        var run = await Run(daemon, "fence", "request", "2", "--for", "dlm", "--json");

        Assert.Equal(("node-down", 0), (run.Json.GetProperty("evidence").GetString(), run.ExitCode));
        Assert.Equal(new RequestFencingRequest { Node = 2, Resource = "dlm" }, Assert.Single(daemon.RecordedRequests));
    }

    [Fact]
    public async Task Fence_on_waits_until_the_node_has_power()
    {
        var daemon = CreateDaemonWithWorkingDevices();

        var run = await Run(daemon, "fence", "on", "n2", "--json");

        Assert.Equal(("starting", 0), (run.Json.GetProperty("state").GetString(), run.ExitCode));
        Assert.Equal(new SwitchMachineRequest { Node = 2, On = true }, Assert.Single(daemon.RecordedRequests));
    }

    [Fact]
    public async Task Fence_off_timeout_reports_the_outcome_of_the_last_attempt()
    {
        var daemon = CreateDaemon();
        daemon.OnPowerRequest = static (_, table) => (table.Machines[1].WantedOff, table.Machines[1].State, table.Machines[1].Outcome) =
            (true, MachineState.GoingOff, "fence_apc 10.0.9.1 says ok, and the machine is on.");

        var run = await MbrRun.RunUntilTimeoutAsync(
            new MbrSetup(FakeConnector.ForDaemon(daemon)), TimeSpan.FromMilliseconds(50),
            "fence", "off", "n2", "--yes", "n2", "--wait", "50ms");

        Assert.Equal(6, run.ExitCode);
        Assert.StartsWith(
            "MB1320 n2 is not powered off after 50ms: n2 is going off; last attempt: fence_apc 10.0.9.1 says ok, and the machine is on\n",
            run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Fence_off_fails_if_the_node_is_still_on()
    {
        var daemon = CreateDaemon();
        daemon.OnPowerRequest = static (_, table) => table.Machines[1].Outcome = "fence_apc 10.0.9.1 says on.";

        var run = await Run(daemon, "fence", "off", "n2", "--yes", "n2");

        Assert.Equal(1, run.ExitCode);
        Assert.StartsWith(
            "MB1321 n2 was not powered off: n2 is on; last attempt: fence_apc 10.0.9.1 says on\n", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Fencing_history_shows_executor_target_reason_and_outcome()
    {
        var daemon = CreateDaemon();
        daemon.FencingHistory.AddRange(
        [
            new SwitchedOff
            {
                UnixMs = 1_767_355_200_000,
                Machine = "n3",
                By = "n1",
                Why = "it was missing, and db could start elsewhere only when it was off",
            },
            new SwitchedOff { UnixMs = 1_767_268_800_000, Machine = "n2", Outcome = "it is off." },
        ]);

        var run = await Run(daemon, "fence", "history");
        var json = await Run(daemon, "fence", "history", "--json");
        var none = await Run(CreateDaemon(), "fence", "history");

        Assert.Equal(
            """
             2026-01-02 12:00:00  n3 by n1: it was missing, and db could start elsewhere only when it was off. In progress.
             2026-01-01 12:00:00  n2, while this node was not a member. Outcome: it is off.

            """, run.Output);
        Assert.Equal("n1", json.Json.GetProperty("events")[0].GetProperty("by").GetString());
        Assert.Equal(" this node has no record of any fencing operation\n", none.Output);
    }

    [Fact]
    public async Task Fencing_history_shows_the_end_of_an_operation_and_what_followed()
    {
        const long At = 1_767_355_200_000;
        var daemon = CreateDaemon();
        daemon.FencingHistory.Add(new SwitchedOff
        {
            UnixMs = At,
            Machine = "n3",
            By = "n1",
            Why = "requested by an operator",
            Outcome = "no answer",
            OutcomeCode = "failed",
            EndedUnixMs = At + 20_000,
            FollowUps = { new FencingFollowUp { UnixMs = At + 25_000, Code = "confirmed-off", Text = "n3 is confirmed off" } },
        });

        var run = await Run(daemon, "fence", "history");
        var operation = (await Run(daemon, "fence", "history", "--json")).Json.GetProperty("events")[0];

        Assert.Equal(
            """
             2026-01-02 12:00:00  n3 by n1: requested by an operator. Failed after 20s: no answer.
               2026-01-02 12:00:25  n3 is confirmed off.

            """, run.Output);
        Assert.Equal("failed", operation.GetProperty("outcome_code").GetString());
        Assert.Equal("confirmed-off", operation.GetProperty("follow_ups")[0].GetProperty("code").GetString());
    }

    [Fact]
    public async Task Rejected_power_request_prints_the_daemons_reason()
    {
        var daemon = CreateDaemon();
        daemon.OnPowerRequest =
            static (_, _) => throw FakeDaemon.CreateRpcError(StatusCode.FailedPrecondition, "no power device of n2 is configured");

        var run = await Run(daemon, "fence", "on", "n2");

        Assert.Equal(65, run.ExitCode);
        Assert.Contains("no power device of n2 is configured", run.Error, StringComparison.Ordinal);
    }
}
