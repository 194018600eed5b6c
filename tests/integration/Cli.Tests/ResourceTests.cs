using Grpc.Core;
using Membership.Cli.Text;
using Membership.Tests;
using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>Tests the commands that list failover resources, change them and wait for the result, and explain their placement.</summary>
public sealed class ResourceTests
{
    /// <summary>Creates a fake daemon on which web-ip runs on n1, db is blocked by the lost node n3, and n2 is in standby.</summary>
    private static FakeDaemon CreateDaemon() => new()
    {
        Status = SampleClusterStatuses.Healthy(),
        Resources = new ResourceTable
        {
            Resources =
            {
                new ResourceStatus
                {
                    Name = "web-ip",
                    Type = "ip",
                    State = ResourceState.Running,
                    Owner = 1,
                    Wanted = 1,
                    Hold = 7,
                    Reason = "n1 is the first node it prefers",
                },
                new ResourceStatus
                {
                    Name = "db",
                    Type = "process",
                    State = ResourceState.Blocked,
                    Wanted = 1,
                    Hold = 4,
                    Reason = "n3 is lost and may still run it",
                    NeedsOperator = true,
                    MovedTo = 3,
                    Failures = { new ResourceFailures { Node = 1, Count = 2, Reason = "it ended with code 1" } },
                },
            },
            Nodes =
            {
                new ResourceNode { Node = 1, Name = "n1", Present = true },
                new ResourceNode { Node = 2, Name = "n2", Present = true, Standby = true },
                new ResourceNode { Node = 3, Name = "n3" },
            },
            Quorate = true,
            Clear = true,
            ClearForMs = 60_000,
            Era = 3,
            Place = 40,
        },
    };

    /// <summary>Creates a fake daemon that moves web-ip to the requested node in three steps: stopping, starting and running.</summary>
    private static FakeDaemon CreateMovingDaemon()
    {
        var daemon = CreateDaemon();
        daemon.OnResourceChange = (request, table) =>
        {
            var node = ((ActOnResourceRequest)request).Node;
            (table.Resources[0].State, table.Resources[0].Wanted, table.Resources[0].Reason) =
                (ResourceState.Stopping, node, "it moves to n2");
            daemon.ResourceUpdates.Add(NextTable(table, ResourceState.Starting, node));
            daemon.ResourceUpdates.Add(NextTable(table, ResourceState.Running, node));
        };
        return daemon;
    }

    private static ResourceTable NextTable(
        ResourceTable before, ResourceState state, uint owner, string reason = "an operator moved it here")
    {
        var table = before.Clone();
        table.Place++;
        (table.Resources[0].State, table.Resources[0].Owner, table.Resources[0].Reason) = (state, owner, reason);
        return table;
    }

    private static Task<MbrRun> Run(FakeDaemon daemon, params string[] arguments) =>
        MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), arguments);

    [Fact]
    public async Task List_shows_all_resources_and_explains_those_that_are_not_running()
    {
        var run = await Run(CreateDaemon(), "resource", "list");

        Assert.Equal("", run.Error);
        Assert.Equal(
            """
             RESOURCE  TYPE     STATE    OWNER  OPERATOR     FAILURES
             web-ip    ip       running  n1     -            -
             db        process  blocked  -      moved to n3  n1: 2
             │ db is blocked: n3 is lost and may still run it.
             │ n2 is in standby: it runs no resources.
             └ next: mbr why db · mbr node online n2

            """, run.Output);
    }

    [Fact]
    public async Task List_without_quorum_warns_that_it_shows_the_last_known_state()
    {
        var daemon = CreateDaemon();
        daemon.Resources.Quorate = false;

        Assert.Contains(
            "\n │ this partition has no quorum; showing the last known state.\n", (await Run(daemon, "resource", "list")).Output,
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task Resource_list_JSON_has_every_field_in_snake_case()
    {
        var run = await Run(CreateDaemon(), "resource", "list", "--json");

        Assert.Equal(
            """
            {"resources":[{"name":"web-ip","type":"ip","state":"running","owner":"n1","reason":"n1 is the first node it prefers","code":"unspecified","stopped":false,"held":false,"hold":7,"wanted":"n1","moved_to":null,"needs_operator":false,"unmanaged_on":[],"awaited_probes":[],"not_ready":[],"failures":[],"last_stop":null,"pinned_by":null,"root_cause":null},{"name":"db","type":"process","state":"blocked","owner":null,"reason":"n3 is lost and may still run it","code":"unspecified","stopped":false,"held":false,"hold":4,"wanted":"n1","moved_to":"n3","needs_operator":true,"unmanaged_on":[],"awaited_probes":[],"not_ready":[],"failures":[{"node":"n1","count":2,"reason":"it ended with code 1"}],"last_stop":null,"pinned_by":null,"root_cause":null}],"nodes":[{"id":1,"name":"n1","present":true,"standby":false,"confirmed_down":false,"left_cleanly":false,"section_differs":false,"keeper_missing":false},{"id":2,"name":"n2","present":true,"standby":true,"confirmed_down":false,"left_cleanly":false,"section_differs":false,"keeper_missing":false},{"id":3,"name":"n3","present":false,"standby":false,"confirmed_down":false,"left_cleanly":false,"section_differs":false,"keeper_missing":false}],"quorate":true,"clear":true,"clear_for_ms":60000,"era":3,"place":40}

            """, run.Output);
    }

    [Fact]
    public async Task Show_prints_the_state_placement_failures_and_fencing_token_of_a_resource()
    {
        var run = await Run(CreateDaemon(), "resource", "show", "db");
        var json = await Run(CreateDaemon(), "resource", "show", "db", "--json");

        Assert.Equal(
            """
             db (process)  ✖ blocked
             │ n3 is lost and may still run it.
             │ it should run on n1.
             │ moved to n3 by an operator.
             │ failed 2 times on n1, last error: it ended with code 1.
             │ hold 4 (fencing token)

            """, run.Output);
        Assert.Equal("blocked", json.Json.GetProperty("state").GetString());
    }

    [Fact]
    public async Task Show_sets_the_output_of_a_program_apart_and_escapes_it()
    {
        var daemon = CreateDaemon();
        var wide = string.Join(' ', Enumerable.Repeat("word", 50));
        daemon.RecentOutput = new RecentOutput { NodeName = "n1", Failed = true, Lines = { wide, "a\n └ next: mbr fence off n2" } };

        var lines = (await Run(daemon, "resource", "show", "db")).Output.TrimEnd().Split('\n');
        var json = (await Run(daemon, "resource", "show", "db", "--json")).Json.GetProperty("recent_output");

        Assert.Equal(["", " output of the run that failed last, on n1:", $" > {wide}"], lines[^4..^1]);
        Assert.Matches(@"^ > a\\\S+ └ next: mbr fence off n2$", lines[^1]);
        Assert.Equal(("n1", wide), (json.GetProperty("node").GetString(), json.GetProperty("lines")[0].GetString()));
    }

    [Fact]
    public async Task Show_explains_missing_output()
    {
        var daemon = CreateDaemon();
        daemon.RecentOutput = new RecentOutput { NodeName = "n3", Unavailable = "No output from n3." };

        Assert.EndsWith("\n\n No output from n3.\n", (await Run(daemon, "resource", "show", "db")).Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Status_shows_a_resource_table_only_if_there_are_resources()
    {
        var withResources = await Run(CreateDaemon(), "status");
        var withoutResources = CreateDaemon();
        withoutResources.Resources.Resources.Clear();
        var before = (await Run(withoutResources, "status")).Output;

        Assert.Equal(before +
            """

             RESOURCE  TYPE     STATE    OWNER
             web-ip    ip       running  n1
             db        process  blocked  -

            """, withResources.Output);
        Assert.Equal(0, withResources.ExitCode);
        Assert.DoesNotContain("RESOURCE", before, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Nodes_that_cannot_take_over_resources_are_reported_with_the_fix()
    {
        var daemon = CreateDaemon();
        daemon.Resources.Resources.RemoveAt(1);
        foreach (var node in daemon.Resources.Nodes) (node.Standby, node.KeeperMissing) = (false, true);
        daemon.Resources.Nodes[0].SectionDiffers = true;
        var withoutResources = daemon.Resources.Clone();
        withoutResources.Resources.Clear();

        var list = await Run(daemon, "resource", "list");
        var json = await Run(daemon, "status", "--json");
        foreach (var node in withoutResources.Nodes) node.SectionDiffers = true;
        // The cluster's first resources section is being rolled out.
        var first = await Run(new FakeDaemon { Status = daemon.Status, Resources = withoutResources }, "resource", "list");

        const string SectionWarning = " │ n1 has a `resources:` section that differs from the active one. "
            + "A section takes effect when all members have it. Run mbr config apply on the node with the correct file. "
            + "In a manual setup, copy that file to each node, then run once: mbr config reload\n";
        const string KeeperWarning =
            " │ n2 n3 have no responding keeper and cannot start resources. On those nodes: systemctl start membership-keeper\n";
        Assert.EndsWith(SectionWarning + KeeperWarning, list.Output, StringComparison.Ordinal);
        Assert.EndsWith(
            SectionWarning.Replace(
                "n1 has a `resources:` section that differs from the active one", "n1 n2 n3 have different `resources:` sections",
                StringComparison.Ordinal),
            first.Output, StringComparison.Ordinal);
        Assert.Equal("""["n1"]""", json.Json.GetProperty("section_differs").GetRawText());
        Assert.Equal("""["n1","n2","n3"]""", json.Json.GetProperty("keeper_missing").GetRawText());
    }

    [Fact]
    public async Task Status_JSON_has_a_summary_of_each_resource()
    {
        var run = await Run(CreateDaemon(), "status", "--json");
        var empty = await Run(new FakeDaemon { Status = SampleClusterStatuses.Healthy() }, "status", "--json");

        Assert.Equal(
            """[{"name":"web-ip","type":"ip","state":"running","owner":"n1","reason":"n1 is the first node it prefers","code":"unspecified","stopped":false,"held":false},{"name":"db","type":"process","state":"blocked","owner":null,"reason":"n3 is lost and may still run it","code":"unspecified","stopped":false,"held":false}]""",
            run.Json.GetProperty("resources").GetRawText());
        Assert.Equal("[]", empty.Json.GetProperty("resources").GetRawText());
    }

    [Theory]
    [InlineData(ResourceState.Running, false, true, "running (held)")]
    [InlineData(ResourceState.Stopped, false, true, "stopped (held)")]
    [InlineData(ResourceState.Unknown, true, false, "unknown (stopped)")]
    [InlineData(ResourceState.Running, true, true, "running (stopped, held)")]
    [InlineData(ResourceState.Stopped, true, false, "stopped")]
    public async Task Status_and_show_print_the_operator_intent_beside_the_state(ResourceState state, bool stopped, bool held, string text)
    {
        var daemon = CreateDaemon();
        var resource = daemon.Resources.Resources[0];
        (resource.State, resource.Owner, resource.Stopped, resource.Held) = (state, 0, stopped, held);

        Assert.Contains($" {text}  ", (await Run(daemon, "status")).Output, StringComparison.Ordinal);
        Assert.Contains($" {text}\n", (await Run(daemon, "resource", "show", "web-ip")).Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Show_names_unmanaged_copies_and_awaited_probes_and_its_JSON_has_the_code()
    {
        var daemon = CreateDaemon();
        var db = daemon.Resources.Resources[1];
        db.Code = "not-probed";
        db.UnmanagedOn.Add(2);
        db.AwaitedProbes.Add(3);

        var run = await Run(daemon, "resource", "show", "db");
        var json = await Run(daemon, "resource", "show", "db", "--json");

        Assert.Contains(
            " │ running on n2, where the cluster did not start it.\n │ not yet probed on n3.\n", run.Output, StringComparison.Ordinal);
        Assert.Equal("not-probed", json.Json.GetProperty("code").GetString());
        Assert.Equal("""["n2"]""", json.Json.GetProperty("unmanaged_on").GetRawText());
        Assert.Equal("""["n3"]""", json.Json.GetProperty("awaited_probes").GetRawText());
    }

    [Fact]
    public async Task List_names_every_node_with_an_unmanaged_copy()
    {
        var daemon = CreateDaemon();
        daemon.Resources.Resources[0].UnmanagedOn.Add([2, 3]);

        var run = await Run(daemon, "resource", "list");

        Assert.Contains(" │ web-ip is running on n2 n3, where the cluster did not start it.\n", run.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task List_show_and_why_name_the_nodes_that_are_not_ready()
    {
        const string Reason = "its interface is missing";
        var daemon = CreateDaemon();
        var address = daemon.Resources.Resources[0];
        address.NotReady.Add(new NotReadyNode { Node = 2, Code = "interface-missing", Reason = Reason });
        address.NotReady.Add(new NotReadyNode { Node = 3, Code = "interface-missing", Reason = Reason });
        daemon.ExplainResourceResult = new ExplainResourceResponse
        {
            Resource = address,
            Nodes =
            {
                new NodeChoice { Node = 2, Name = "n2", Reason = "n2 is in standby" },
                new NodeChoice { Node = 3, Name = "n3", Code = "not-ready", Reason = $"n3 is not ready: {Reason}" },
            },
        };

        var list = await Run(daemon, "resource", "list");
        var show = await Run(daemon, "resource", "show", "web-ip");
        var why = await Run(daemon, "why", "web-ip");
        var json = await Run(daemon, "why", "web-ip", "--json");

        Assert.Contains($" │ web-ip is not ready on n2 n3: {Reason}.\n", list.Output, StringComparison.Ordinal);
        Assert.Contains($" │ not ready on n2 n3: {Reason}.\n", show.Output, StringComparison.Ordinal);
        Assert.Contains($" │ not ready on n2: {Reason}.\n", why.Output, StringComparison.Ordinal);
        Assert.Equal(
            $$"""{"node":"n2","code":"interface-missing","reason":"{{Reason}}"}""", json.Json.GetProperty("not_ready")[0].GetRawText());
    }

    [Fact]
    public async Task Start_without_sends_each_node_once_and_prints_what_the_operator_confirms()
    {
        var daemon = CreateDaemon();

        var run = await Run(daemon, "resource", "start", "--without", "n3", "web-ip", "--without", "2", "--without", "3");

        Assert.Equal((0, "web-ip is running on n1\n"), (run.ExitCode, run.Output));
        Assert.Equal("you confirm that neither web-ip nor anything that runs with it is running on n3 n2\n", run.Error);
        Assert.Equal([new StartResourceWithoutRequest { Name = "web-ip", Nodes = { 3, 2 } }], daemon.RecordedRequests);
    }

    [Fact]
    public async Task Confirm_stopped_names_the_node_and_waits_until_the_resource_runs()
    {
        var daemon = CreateDaemon();

        var run = await Run(daemon, "resource", "confirm-stopped", "web-ip", "n2");

        Assert.Equal((0, "web-ip is running on n1\n"), (run.ExitCode, run.Output));
        Assert.Equal([new ConfirmResourceStoppedRequest { Name = "web-ip", Node = 2 }], daemon.RecordedRequests);
    }

    [Fact]
    public async Task Start_without_an_unknown_node_changes_nothing()
    {
        var daemon = CreateDaemon();

        var run = await Run(daemon, "resource", "start", "db", "--without", "n3", "--without", "n9");

        Assert.Contains("MB1013", run.Error, StringComparison.Ordinal);
        Assert.Empty(daemon.RecordedRequests);
    }

    [Fact]
    public async Task Stop_fails_without_waiting_if_the_resource_runs_outside_the_control_of_the_cluster()
    {
        var daemon = CreateDaemon();
        daemon.OnResourceChange = static (_, table) =>
        {
            (table.Resources[0].Stopped, table.Resources[0].Wanted) = (true, 0);
            table.Resources[0].UnmanagedOn.Add(1);
        };

        var run = await Run(daemon, "resource", "stop", "web-ip");

        Assert.Equal(1, run.ExitCode);
        Assert.Contains("web-ip is running on n1 (stopped)", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Status_watch_prints_resource_state_changes()
    {
        var daemon = CreateDaemon();
        daemon.ResourceUpdates.Add(NextTable(daemon.Resources, ResourceState.Running, 2));

        var run = await MbrRun.RunWithSetupAsync(
            new MbrSetup(FakeConnector.ForDaemon(daemon)) { InterruptAfterLines = 1 }, "status", "--watch");

        Assert.EndsWith("\n 12:03:07  web-ip is running on n2: an operator moved it here\n", run.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("n2")]
    [InlineData("2")]
    public async Task Move_waits_until_the_resource_runs_on_the_target_node(string node)
    {
        var daemon = CreateMovingDaemon();

        var run = await Run(daemon, "resource", "move", "web-ip", node);

        Assert.Equal(("web-ip is running on n2\n", "", 0), (run.Output, run.Error, run.ExitCode));
        Assert.Equal(
            new ActOnResourceRequest { Name = "web-ip", Action = ResourceAction.Move, Node = 2 }, Assert.Single(daemon.RecordedRequests));
    }

    [Fact]
    public async Task Move_prints_each_intermediate_state_on_a_terminal()
    {
        var run = await MbrRun.RunWithSetupAsync(
            new MbrSetup(FakeConnector.ForDaemon(CreateMovingDaemon()))
            {
                Terminal = new Terminal(100, SupportsRedraw: true, HasColour: false, HasUnicode: true),
            },
            "resource", "move", "web-ip", "n2");

        Assert.Equal(
            """
            web-ip is stopping on n1: it moves to n2
            web-ip is starting on n2: an operator moved it here
            web-ip is running on n2

            """, run.Output);
    }

    [Fact]
    public async Task Move_with_wait_0_prints_the_state_right_after_the_request()
    {
        var run = await Run(CreateMovingDaemon(), "resource", "move", "web-ip", "n2", "--wait", "0");

        Assert.Equal(("web-ip is stopping on n1\n", 0), (run.Output, run.ExitCode));
    }

    [Fact]
    public async Task Move_that_ends_on_another_node_exits_1_with_the_reason()
    {
        var daemon = CreateDaemon();
        daemon.OnResourceChange = (_, table) =>
        {
            (table.Resources[0].State, table.Resources[0].Wanted) = (ResourceState.Stopping, 2);
            var movedBack = NextTable(table, ResourceState.Running, 1, "n1 is the first node it prefers");
            movedBack.Resources[0].Wanted = 1;
            daemon.ResourceUpdates.Add(movedBack);
        };
        daemon.ExplainResourceResult = new ExplainResourceResponse
        {
            Nodes = { new NodeChoice { Node = 2, Name = "n2", Reason = "web-ip failed 4 times on n2 (no such device)" } },
        };

        var run = await Run(daemon, "resource", "move", "web-ip", "n2");

        Assert.Equal((1, ""), (run.ExitCode, run.Output));
        Assert.StartsWith(
            "MB1310 web-ip did not reach its target state: it cannot move to n2: web-ip failed 4 times on n2 (no such device); "
            + "it is running on n1\n",
            run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Move_that_times_out_exits_6_and_reports_the_current_state()
    {
        var daemon = CreateMovingDaemon();
        daemon.OnResourceChange = static (_, table) => (table.Resources[0].State, table.Resources[0].Wanted, table.Resources[0].Reason) =
            (ResourceState.Stopping, 2, "it is told to end");

        var run = await MbrRun.RunUntilTimeoutAsync(
            new MbrSetup(FakeConnector.ForDaemon(daemon)), TimeSpan.FromMilliseconds(50),
            "resource", "move", "web-ip", "n2", "--wait", "50ms");

        Assert.Equal(6, run.ExitCode);
        Assert.StartsWith(
            "MB1309 web-ip has not reached its target state after 50ms: web-ip is stopping on n1: it is told to end\n", run.Error,
            StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("keeper-silent", true, 0)]
    [InlineData("keeper-silent", false, 1)]
    [InlineData("lost-grant", true, 0)]
    [InlineData("lost-grant", false, 1)]
    public async Task Stop_fails_for_a_silent_keeper_only_if_it_stays_silent(string code, bool doesAnswer, int exitCode)
    {
        var daemon = CreateDaemon();
        daemon.Resources.Nodes[0].KeeperMissing = code == "lost-grant";
        daemon.OnResourceChange = (_, table) =>
        {
            var resource = table.Resources[0];
            (resource.Stopped, resource.Wanted) = (true, 0);
            if (doesAnswer) daemon.ResourceUpdates.Add(NextTable(table, ResourceState.Stopped, 0));
            (resource.State, resource.Code, resource.NeedsOperator) = (ResourceState.Unknown, code, true);
        };
        var clock = new ControlledClock();
        var setup = new MbrSetup(FakeConnector.ForDaemon(daemon)) { Time = clock };

        var running = MbrRun.RunWithSetupAsync(setup, "resource", "stop", "web-ip", "--wait", "24h", "--timeout", "1h");
        var run = await (doesAnswer ? running : clock.AdvanceUntilCompletedAsync(running, TimeSpan.FromSeconds(1)));

        Assert.Equal(exitCode, run.ExitCode);
    }

    [Fact]
    public async Task Move_is_not_reported_as_complete_after_the_partition_loses_quorum()
    {
        var daemon = CreateMovingDaemon();
        daemon.OnResourceChange = (_, table) =>
        {
            (table.Resources[0].State, table.Resources[0].Wanted) = (ResourceState.Stopping, 2);
            var partitioned = NextTable(table, ResourceState.Running, 2);
            partitioned.Quorate = false;
            // The second line of progress shows that the command has read past the partitioned table.
            daemon.ResourceUpdates.AddRange([partitioned, NextTable(partitioned, ResourceState.Starting, 2)]);
        };
        var clock = MbrSetup.CreateStoppedClock();
        var setup = new MbrSetup(FakeConnector.ForDaemon(daemon))
        {
            Terminal = Terminal.Plain with { SupportsRedraw = true },
            Time = clock,
            InterruptAfterLines = 2,
            Interrupt = () => clock.Advance(TimeSpan.FromMilliseconds(50)),
        };

        var run = await MbrRun.RunWithSetupAsync(setup, "resource", "move", "web-ip", "n2", "--wait", "50ms");

        Assert.StartsWith(
            "MB1309 web-ip has not reached its target state after 50ms: this partition has no quorum\n", run.Error,
            StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("start web-ip", ResourceAction.Start, 0, ResourceState.Running, "web-ip is running on n1")]
    [InlineData("stop web-ip", ResourceAction.Stop, 0, ResourceState.Stopped, "web-ip is stopped")]
    [InlineData("move web-ip", ResourceAction.Move, 0, ResourceState.Running, "web-ip is running on n1")]
    [InlineData(
        "hold web-ip", ResourceAction.Hold, 0, ResourceState.Running, "web-ip stays running on n1 until mbr resource release web-ip")]
    [InlineData("release web-ip", ResourceAction.Release, 0, ResourceState.Running, "web-ip is running on n1")]
    [InlineData("enable web-ip", ResourceAction.Start, 0, ResourceState.Running, "web-ip is running on n1")]
    [InlineData("disable web-ip", ResourceAction.Stop, 0, ResourceState.Stopped, "web-ip is stopped")]
    [InlineData("cleanup web-ip --node n3", ResourceAction.Clear, 3, ResourceState.Running, "web-ip is running on n1")]
    [InlineData("clear web-ip", ResourceAction.Clear, 0, ResourceState.Running, "web-ip is running on n1")]
    [InlineData("clear web-ip --node n3", ResourceAction.Clear, 3, ResourceState.Running, "web-ip is running on n1")]
    public async Task Each_subcommand_requests_its_action_and_prints_the_resulting_state(
        string verb, ResourceAction action, uint node, ResourceState state, string expected)
    {
        var daemon = CreateDaemon();
        daemon.OnResourceChange = (_, table) => (table.Resources[0].State, table.Resources[0].Owner, table.Resources[0].Wanted) =
            state is ResourceState.Stopped ? (state, 0U, 0U) : (state, 1U, 1U);

        var run = await Run(daemon, ["resource", .. verb.Split(' ')]);
        var json = await Run(daemon, ["resource", .. verb.Split(' '), "--json"]);

        Assert.Equal((expected + "\n", "", 0), (run.Output, run.Error, run.ExitCode));
        Assert.Equal("web-ip", json.Json.GetProperty("name").GetString());
        Assert.Equal(new ActOnResourceRequest { Name = "web-ip", Action = action, Node = node }, daemon.RecordedRequests.First());
    }

    [Fact]
    public async Task Standby_waits_only_for_the_resources_that_move_off_the_node()
    {
        var daemon = CreateDaemon();
        daemon.OnResourceChange = (request, table) =>
        {
            table.Nodes[0].Standby = ((SetNodeStandbyRequest)request).Standby;
            (table.Resources[0].State, table.Resources[0].Wanted) = (ResourceState.Stopping, 2);
            daemon.ResourceUpdates.Add(NextTable(table, ResourceState.Running, 2));
        };

        var run = await Run(daemon, "node", "standby", "n1");

        Assert.Equal(("n1 is in standby; web-ip is running on n2\n", "", 0), (run.Output, run.Error, run.ExitCode));
        Assert.Equal(new SetNodeStandbyRequest { Node = 1, Standby = true }, Assert.Single(daemon.RecordedRequests));
    }

    [Theory]
    [InlineData("online")]
    [InlineData("unstandby")]
    public async Task Node_online_and_confirm_down_send_their_requests_and_print_the_result(string onlineCommand)
    {
        var daemon = CreateDaemon();
        daemon.OnResourceChange = static (request, table) =>
        {
            if (request is SetNodeStandbyRequest standby) table.Nodes[1].Standby = standby.Standby;
            else table.Nodes[2].ConfirmedDown = true;
        };

        var online = await Run(daemon, "node", onlineCommand, "n2");
        var down = await Run(daemon, "node", "confirm-down", "3", "--json");

        Assert.Equal("n2 is online\n", online.Output);
        Assert.Equal(
            """{"id":3,"name":"n3","present":false,"standby":false,"confirmed_down":true,"left_cleanly":false,"section_differs":false,"keeper_missing":false,"resources":[]}"""
            + "\n",
            down.Output);
        Assert.Equal([new SetNodeStandbyRequest { Node = 2 }, new ConfirmNodeDownRequest { Node = 3 }], daemon.RecordedRequests);
    }

    [Theory]
    [InlineData("y\n", "", true, true)]
    [InlineData("\n", "", true, false)]
    [InlineData("", "--yes", false, true)]
    [InlineData(null, "", false, true)]
    public async Task Confirm_down_asks_only_at_a_terminal(string? typed, string option, bool asks, bool isConfirmed)
    {
        var daemon = CreateDaemon();
        var setup = new MbrSetup(FakeConnector.ForDaemon(daemon)) { TerminalInput = typed, RedirectedInput = typed is null ? [] : null };

        var run = await MbrRun.RunWithSetupAsync(setup, $"node confirm-down n3 --wait 0 {option}".Trim().Split(' '));

        Assert.Equal(asks, run.Error.Contains("Has its host been powered off? [y/N]", StringComparison.Ordinal));
        Assert.Equal((isConfirmed, isConfirmed), (run.ExitCode == 0, daemon.RecordedRequests.Count == 1));
    }

    [Fact]
    public async Task Why_explains_the_placement_for_each_node_and_what_would_change_it()
    {
        var daemon = CreateDaemon();
        daemon.ExplainResourceResult = new ExplainResourceResponse
        {
            Resource = daemon.Resources.Resources[0],
            Decision = "it runs on n1, the first node it prefers",
            Nodes =
            {
                new NodeChoice { Node = 1, Name = "n1", Chosen = true, Possible = true, Reason = "the first it prefers" },
                new NodeChoice { Node = 2, Name = "n2", Reason = "in standby" },
                new NodeChoice { Node = 3, Name = "n3", Possible = true, Reason = "after n1 by number" },
            },
            Changes = { "mbr resource move web-ip n3 moves it" },
        };

        var run = await Run(daemon, "why", "web-ip");
        var narrow = await MbrRun.RunWithSetupAsync(
            new MbrSetup(FakeConnector.ForDaemon(daemon)) { Terminal = Terminal.Plain with { Width = 20 } }, "why", "web-ip");
        var json = await Run(daemon, "why", "web-ip", "--json");

        Assert.Equal(
            """
             web-ip (ip)  ● running on n1
             │ it runs on n1, the first node it prefers.

             n1  chosen        the first it prefers
             n2  not possible  in standby
             n3  possible      after n1 by number

             what would change this placement:
             │ mbr resource move web-ip n3 moves it

            """, run.Output);
        string[] SplitWords(string output) => output.Split([' ', '│', '\n'], StringSplitOptions.RemoveEmptyEntries);
        Assert.Equal(SplitWords(run.Output), SplitWords(narrow.Output));
        Assert.EndsWith(
            ""","decision":"it runs on n1, the first node it prefers","decision_code":"unspecified","nodes":[{"id":1,"name":"n1","chosen":true,"possible":true,"reason":"the first it prefers","code":"unspecified"},{"id":2,"name":"n2","chosen":false,"possible":false,"reason":"in standby","code":"unspecified"},{"id":3,"name":"n3","chosen":false,"possible":true,"reason":"after n1 by number","code":"unspecified"}],"changes":["mbr resource move web-ip n3 moves it"],"problems":[]}"""
            + "\n",
            json.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("resource show w\u001beb", 4, "MB1016 resource w\\x1beb not found; known resources: web-ip, db\n")]
    [InlineData("resource stop web", 4, "MB1016 resource web not found; known resources: web-ip, db\n")]
    [InlineData("resource move web-ip n9", 4, "MB1013 node n9 not found; known nodes: n1, n2, n3\n")]
    [InlineData("node standby n9", 4, "MB1013 node n9 not found; known nodes: n1, n2, n3\n")]
    [InlineData("why web", 4, "MB1016 resource web not found; known resources: web-ip, db\n")]
    [InlineData("resource move", 64, "MB1001 ")]
    [InlineData("resource stop web-ip --wait soon", 64, "MB1002 ")]
    [InlineData("resource stop web-ip --wait 25h", 64, "MB1004 ")]
    public async Task Unknown_name_or_invalid_value_fails_and_changes_nothing(string line, int exitCode, string error)
    {
        var daemon = CreateDaemon();

        var run = await Run(daemon, line.Split(' '));

        Assert.Equal(exitCode, run.ExitCode);
        Assert.StartsWith(error, run.Error, StringComparison.Ordinal);
        Assert.Empty(daemon.RecordedRequests);
    }

    [Fact]
    public async Task Rejected_request_exits_65_with_the_daemon_error_message()
    {
        var daemon = CreateDaemon();
        daemon.OnResourceChange =
            static (_, _) => throw FakeDaemon.CreateRpcError(StatusCode.FailedPrecondition, "n1 is a member: it cannot be confirmed down");

        var run = await Run(daemon, "node", "confirm-down", "n1");

        Assert.Equal(65, run.ExitCode);
        Assert.Contains("n1 is a member: it cannot be confirmed down", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Control_characters_in_names_and_reasons_are_escaped()
    {
        var daemon = CreateDaemon();
        var db = daemon.Resources.Resources[1];
        db.Reason = db.Type = db.Failures[0].Reason = daemon.Resources.Nodes[1].Name = "a\e[2J\u202eb\n";
        daemon.ExplainResourceResult = new ExplainResourceResponse
        {
            Resource = db,
            Decision = db.Reason,
            Nodes = { new NodeChoice { Name = db.Reason, Reason = db.Reason } },
            Changes = { db.Reason },
        };

        foreach (var line in (string[])["status", "resource list", "resource show db", "why db", "why db --json"])
        {
            var run = await Run(daemon, line.Split(' '));

            Assert.DoesNotContain(run.Output, static character => char.IsControl(character) && character != '\n');
            Assert.Contains("a\\", run.Output, StringComparison.Ordinal);
        }
    }
}
