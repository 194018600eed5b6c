using System.Diagnostics;
using System.Runtime.InteropServices;
using Grpc.Core;
using Membership.Cli.Run;
using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>
/// Tests the heartbeat compatibility commands (hb_standby, hb_takeover, cl_status): their output, exit codes and effect on resources.
/// </summary>
public sealed class HeartbeatCommandTests
{
    /// <summary>
    /// Creates n1's daemon in a two-node cluster. The group of web-ip and web prefers n1, mail prefers n2, and batch has no preference. All
    /// resources run on <paramref name="owner"/>.
    /// </summary>
    private static FakeDaemon CreateDaemon(uint owner, uint movedTo = 0, bool failsBack = false)
    {
        var status = SampleClusterStatuses.OneWayLinkFailure();
        status.Nodes.RemoveAt(2);
        status.Nodes[1].State = NodeState.Member;
        status.Nodes[1].Links.Add(new LinkStatus { Name = "B", State = LinkState.Up });
        return new FakeDaemon
        {
            Status = status,
            Resources = new ResourceTable
            {
                Resources =
                {
                    Resource("web-ip", owner, movedTo, 1, 2),
                    Resource("web", owner, 0),
                    Resource("mail", owner, movedTo, 2),
                    Resource("batch", owner, movedTo),
                },
                Nodes =
                {
                    new ResourceNode { Node = 1, Name = "n1", Present = true },
                    new ResourceNode { Node = 2, Name = "n2", Present = true },
                },
                Quorate = true,
            },
            ExplainResourceResult = new ExplainResourceResponse
            {
                Nodes = { new NodeChoice { Node = 1, Possible = true }, new NodeChoice { Node = 2, Possible = true } },
            },
            OnResourceChange = (request, table) =>
            {
                var move = (ActOnResourceRequest)request;
                var resource = table.Resources.Single(each => each.Name == move.Name);
                resource.MovedTo = move.Node;
                resource.Wanted = move.Node != 0 ? move.Node : failsBack ? resource.Prefer.FirstOrDefault(resource.Owner) : resource.Owner;
            },
        };
    }

    private static ResourceStatus Resource(string name, uint owner, uint movedTo, params uint[] prefer) =>
        new()
        {
            Name = name,
            State = ResourceState.Running,
            Owner = owner,
            Wanted = owner,
            MovedTo = movedTo,
            Prefer = { prefer },
            With = name == "web" ? "web-ip" : "",
        };

    private static Task<MbrRun> Run(FakeDaemon daemon, string commandLine) => Run(FakeConnector.ForDaemon(daemon), commandLine);

    private static Task<MbrRun> Run(IDaemonConnector daemons, string commandLine)
    {
        var arguments = commandLine.Split(' ');
        return MbrRun.RunWithSetupAsync(new MbrSetup(daemons) { ProgramName = $"/usr/sbin/{arguments[0]}" }, arguments[1..]);
    }

    private static string FormatMoves(FakeDaemon daemon) =>
        string.Join(' ', daemon.RecordedRequests.Cast<ActOnResourceRequest>().Select(static move => $"{move.Name}:{move.Node}"));

    [Theory]
    [InlineData("hb_standby", "all", "web-ip:2 mail:0 mail:2 batch:2")]
    [InlineData("hb_standby all", "all", "web-ip:2 mail:0 mail:2 batch:2")]
    [InlineData("hb_standby local", "local", "web-ip:2")]
    [InlineData("hb_standby foreign", "foreign", "mail:0 mail:2 batch:2")]
    [InlineData("hb_standby failback", "foreign", "mail:0 mail:2 batch:2")]
    public async Task Hb_standby_moves_the_selected_resource_groups_away(string commandLine, string reportedKind, string moves)
    {
        var daemon = CreateDaemon(owner: 1);

        var run = await Run(daemon, commandLine);

        Assert.Equal(new MbrRun(0, "", $"Going standby [{reportedKind}].\n"), run);
        Assert.Equal(moves, FormatMoves(daemon));
    }

    [Theory]
    [InlineData("hb_takeover", "web-ip:0 web-ip:1 mail:1 batch:1")]
    [InlineData("hb_takeover local", "web-ip:0 web-ip:1")]
    [InlineData("hb_takeover foreign", "mail:1 batch:1")]
    [InlineData("hb_takeover failback", "web-ip:0 web-ip:1 mail:1 batch:1")]
    public async Task Hb_takeover_moves_the_selected_resource_groups_to_this_node(string commandLine, string moves)
    {
        var daemon = CreateDaemon(owner: 2);

        var run = await Run(daemon, commandLine);

        Assert.Equal(new MbrRun(0, "", ""), run);
        Assert.Equal(moves, FormatMoves(daemon));
    }

    [Fact]
    public async Task Hb_takeover_only_clears_the_earlier_move_if_the_group_then_fails_back()
    {
        var daemon = CreateDaemon(owner: 2, movedTo: 2, failsBack: true);

        await Run(daemon, "hb_takeover local");

        Assert.Equal("web-ip:0", FormatMoves(daemon));
    }

    [Fact]
    public async Task Hb_takeover_only_clears_moves_of_groups_already_on_their_preferred_node()
    {
        var moved = CreateDaemon(owner: 1, movedTo: 1);
        var unmoved = CreateDaemon(owner: 1);

        await Run(moved, "hb_takeover");
        await Run(unmoved, "hb_takeover");

        Assert.Equal("web-ip:0", FormatMoves(moved));
        Assert.Empty(unmoved.RecordedRequests);
    }

    [Fact]
    public async Task Hb_standby_reports_each_group_that_cannot_move_with_the_reason()
    {
        var daemon = CreateDaemon(owner: 1);
        daemon.Resources.Resources[2].Held = true;
        (daemon.ExplainResourceResult.Nodes[1].Possible, daemon.ExplainResourceResult.Nodes[1].Reason) = (false, "n2 is in standby");

        var run = await Run(daemon, "hb_standby");

        Assert.Equal((1, ""), (run.ExitCode, run.Output));
        Assert.StartsWith(
            "MB1316 could not move: web-ip (n2 is in standby); mail (an operator put it on hold; "
            + "undo that with mbr resource release mail); batch (n2 is in standby)\n",
            run.Error, StringComparison.Ordinal);
        Assert.Empty(daemon.RecordedRequests);
    }

    [Fact]
    public async Task Group_without_a_preference_moves_to_the_node_with_the_fewest_groups()
    {
        var daemon = CreateDaemon(owner: 1);
        daemon.ExplainResourceResult.Nodes.Add(new NodeChoice { Node = 3, Possible = true });

        await Run(daemon, "hb_standby");

        Assert.Equal("web-ip:2 mail:0 mail:2 batch:3", FormatMoves(daemon));
    }

    [Fact]
    public async Task Hb_standby_and_hb_takeover_fail_without_quorum_or_a_daemon()
    {
        var daemon = CreateDaemon(owner: 1);
        daemon.Resources.Quorate = false;

        var minority = await Run(daemon, "hb_standby");
        var none = await Run(new FakeConnector(), "hb_takeover");

        Assert.Equal(65, minority.ExitCode);
        Assert.StartsWith(
            "MB1304 the daemon cannot perform this operation now: this partition has no quorum", minority.Error, StringComparison.Ordinal);
        Assert.Equal(3, none.ExitCode);
        Assert.StartsWith("MB1201 cannot reach the daemon", none.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("hb_standby everything", "hb_standby: wrong resources(everything).\n")]
    [InlineData("hb_standby all local", "hb_standby: too many arguments\n")]
    [InlineData("hb_takeover --help", "")]
    public async Task Invalid_argument_prints_the_usage_and_moves_nothing(string commandLine, string problem)
    {
        var run = await Run(new FakeConnector(), commandLine);

        Assert.Equal(new MbrRun(1, "", $"{problem}usage:\n{commandLine.Split(' ')[0]} [all|foreign|local|failback]\n"), run);
    }

    [Theory]
    [InlineData("hbstatus", 0, "Heartbeat is running on this machine.\n")]
    [InlineData("listnodes", 0, "n1\nn2\n")]
    [InlineData("listnodes -n", 0, "n1\nn2\n")]
    [InlineData("listnodes -p", 0, "")]
    [InlineData("listnodes -mp", 0, "The nodes are as follow:\n")]
    [InlineData("nodestatus n2", 0, "active\n")]
    [InlineData("nodestatus n2 -m", 0, "The cluster node n2 is active\n")]
    [InlineData("nodetype n2", 0, "normal\n")]
    [InlineData("nodeweight n2", 0, "1\n")]
    [InlineData("nodesite n2", 0, "\n")]
    [InlineData("listhblinks n2", 0, "\tA\n\tB\n")]
    [InlineData("listhblinks -v n1", 0, "\tA\tdead\n\tB\tup\n")]
    [InlineData("hblinkstatus n2 A", 1, "dead\n")]
    [InlineData("hblinkstatus -m n2 B", 0, "The node n2's heartbeat link B is up\n")]
    [InlineData("clientstatus n2 ipfail 100", 1, "offline\n")]
    [InlineData("rscstatus", 0, "all\n")]
    [InlineData("rscstatus -m", 0, "This node is holding all resources.\n")]
    [InlineData("hbparameter -p cluster", 0, "web\n")]
    [InlineData("hbparameter -mphbversion", 0, "Heartbeat parameter hbversion's value: 0.3.0\n")]
    [InlineData(
        "hbstatus -v", 0,
        "version:\t0.3.0\nmanaged by:\tmembership\n\nn1\tactive\t(nodetype: normal)\n\tA\tdead\n\tB\tup\n\nn2\tactive\t(nodetype: normal)\n"
        + "\tA\tdead\n\tB\tup\n")]
    public async Task Cl_status_output_matches_heartbeat(string subcommand, int exitCode, string expectedOutput) =>
        Assert.Equal(new MbrRun(exitCode, expectedOutput, ""), await Run(CreateDaemon(owner: 1), $"cl_status {subcommand}"));

    [Theory]
    [InlineData("nodestatus", 11, "Not enough parameters")]
    [InlineData("nodestatus n7", 11, "Error. May be due to incorrect node name")]
    [InlineData("hblinkstatus n2 eth0", 13, "n2 has no link eth0")]
    [InlineData("hbparameter", 11, "parameter name required")]
    [InlineData("hbparameter -p", 11, "option requires an argument -- 'p'")]
    [InlineData("hbparameter -p deadtime", 1, "Cannot get parameter deadtime's value")]
    [InlineData("listnodes -x", 11, "invalid option -- 'x'")]
    [InlineData("nodes", 11, "nodes: invalid sub-command.")]
    public async Task Cl_status_prints_errors_on_standard_error(string subcommand, int exitCode, string problem)
    {
        var run = await Run(CreateDaemon(owner: 1), $"cl_status {subcommand}");

        Assert.Equal((exitCode, ""), (run.ExitCode, run.Output));
        Assert.Contains(problem, run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(NodeState.HeldOut, "init\n")]
    [InlineData(NodeState.Unreachable, "dead\n")]
    public async Task Nodestatus_reports_a_non_member_as_init_or_dead(NodeState state, string expectedState)
    {
        var daemon = CreateDaemon(owner: 1);
        daemon.Status!.Nodes[1].State = state;

        Assert.Equal(new MbrRun(1, expectedState, ""), await Run(daemon, "cl_status nodestatus n2"));
    }

    [Fact]
    public async Task Rscstatus_reports_none_local_foreign_all_or_transition()
    {
        Assert.Equal("none\n", await RunRscStatus(1, 2, 2, 2));
        Assert.Equal("local\n", await RunRscStatus(1, 1, 2, 2));
        Assert.Equal("foreign\n", await RunRscStatus(1, 2, 1, 2));
        Assert.Equal("all\n", await RunRscStatus(1, 1, 1, 2));   // The node holds both local and foreign groups.
        Assert.Equal("all\n", await RunRscStatus(1, 1, 0, 0));   // The node holds every group that is running.
        Assert.Equal("transition\n", await RunRscStatus(2, 1, 1, 1));

        static async Task<string> RunRscStatus(uint wanted, uint web, uint mail, uint batch)
        {
            var daemon = CreateDaemon(owner: 1);
            uint[] owners = [web, web, mail, batch];
            foreach (var (resource, owner) in daemon.Resources.Resources.Zip(owners))
                (resource.Owner, resource.Wanted, resource.State) =
                    (owner, owner, owner == 0 ? ResourceState.Stopped : ResourceState.Running);
            if (wanted != 1) daemon.Resources.Resources[1].Wanted = wanted;
            return (await Run(daemon, "cl_status rscstatus")).Output;
        }
    }

    [Fact]
    public async Task Rscstatus_reports_transition_without_quorum_and_none_without_resources()
    {
        var minority = CreateDaemon(owner: 1);
        minority.Resources.Quorate = false;
        var empty = new FakeDaemon { Status = SampleClusterStatuses.Healthy() };

        Assert.Equal("transition\n", (await Run(minority, "cl_status rscstatus")).Output);
        Assert.Equal("none\n", (await Run(empty, "cl_status rscstatus")).Output);
    }

    [Fact]
    public async Task Cl_status_distinguishes_a_stopped_daemon_from_permission_denied()
    {
        var refusing = CreateDaemon(owner: 1);
        refusing.ErrorForAllCalls = FakeDaemon.CreateRpcError(StatusCode.PermissionDenied, "uid 33 has no role");

        var stopped = await Run(new FakeConnector(), "cl_status hbstatus");
        var refused = await Run(refusing, "cl_status hbstatus");
        var other = await Run(new FakeConnector(), "cl_status listnodes");

        Assert.Equal(new MbrRun(1, "Heartbeat is stopped on this machine.\n", ""), stopped);
        Assert.Equal(new MbrRun(0, "Heartbeat is apparently running on this machine, but refuses my connection\n", ""), refused);
        Assert.Equal((1, ""), (other.ExitCode, other.Output));
        Assert.StartsWith(
            "cl_status: ERROR: Cannot signon with heartbeat\nMB1201 cannot reach the daemon", other.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Cl_status_without_arguments_prints_the_usage()
    {
        var run = await MbrRun.RunWithSetupAsync(new MbrSetup(new FakeConnector()) { ProgramName = "cl_status" });

        Assert.Equal(0, run.ExitCode);
        Assert.StartsWith("Usage: cl_status <sub-command>", run.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Mbr_acts_as_cl_status_when_started_through_a_symlink_of_that_name()
    {
        using var scratch = new ScratchDirectory();
        File.CreateSymbolicLink(scratch["cl_status"], Path.Combine(AppContext.BaseDirectory, "mbr"));
        var start = new ProcessStartInfo(scratch["cl_status"], ["nodestatus"]) { RedirectStandardError = true };
        // This runtime, wherever it is.
        start.Environment["DOTNET_ROOT"] = Path.GetFullPath(Path.Combine(RuntimeEnvironment.GetRuntimeDirectory(), "../../.."));

        using var program = Process.Start(start)!;   // null only where a shell starts it
        var error = await program.StandardError.ReadToEndAsync();
        await program.WaitForExitAsync();

        Assert.Equal((11, "cl_status: ERROR: Not enough parameters.\n"), (program.ExitCode, error));
    }
}
