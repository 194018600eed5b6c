using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>
/// Tests <c>mbr config reload</c> and <c>mbr config diff</c>: the active configuration, pending changes and the advice to the operator.
/// </summary>
public class ClusterConfigurationTests
{
    private static readonly ConfigurationDifference TokenDifference = new() { What = "timing.token", Running = "1s", File = "2s" };
    private static readonly ConfigurationDifference WindowDifference =
        new() { What = "ring.window", Running = "512KiB", File = "1MiB", NeedsRestart = true };

    private static GetConfigurationResponse SettledConfiguration => new()
    {
        Digest = "00000000000000bb",
        Settled = true,
        State = "the configuration 00000000000000bb is in force on all 3 nodes",
        Files =
        {
            CreateNodeFile(1, NodeFileState.InForce),
            CreateNodeFile(2, NodeFileState.InForce),
            CreateNodeFile(3, NodeFileState.InForce),
        },
    };

    private static GetConfigurationResponse PendingConfiguration => new()
    {
        Digest = "00000000000000aa",
        State = "waits for n3, whose file is another: copy the file to n3, then mbr config reload",
        Files =
        {
            CreateNodeFile(1, NodeFileState.Differs, TokenDifference, WindowDifference),
            CreateNodeFile(2, NodeFileState.Differs, TokenDifference, WindowDifference),
            CreateNodeFile(3, NodeFileState.InForce),
        },
    };

    private static NodeFile CreateNodeFile(uint node, NodeFileState state, params ConfigurationDifference[] differences) =>
        new()
        {
            Node = node,
            Name = $"n{node}",
            State = state,
            Digest = state == NodeFileState.InForce ? "00000000000000aa" : "",
            Differences = { differences },
        };

    private static Task<MbrRun> Run(FakeDaemon daemon, string line) =>
        MbrRun.RunWithSetupAsync(
            new MbrSetup(FakeConnector.ForDaemon(daemon)) { ErrorIsTerminal = true, Time = TimeProvider.System }, line.Split(' '));

    private static FakeDaemon CreateDaemon(ReloadResponse reload, params GetConfigurationResponse[] configurations)
    {
        var daemon = new FakeDaemon { Status = SampleClusterStatuses.Healthy(), ReloadResult = reload };
        foreach (var response in configurations)
            daemon.ConfigurationResponses.Enqueue(response);
        return daemon;
    }

    [Fact]
    public async Task Reload_applies_to_all_members_and_waits_until_the_new_configuration_is_active()
    {
        var daemon = CreateDaemon(
            new ReloadResponse { Applied = true, Differences = { TokenDifference, WindowDifference }, Cluster = PendingConfiguration },
            PendingConfiguration, SettledConfiguration);

        var run = await Run(daemon, "config reload");

        Assert.Equal(0, run.ExitCode);
        // A dry run comes first, to find the effects of the change.
        Assert.Equal([new ReloadRequest(), new ReloadRequest { Apply = true, Everywhere = true }], daemon.RecordedRequests);
        Assert.Equal("""
            changes (active -> file):
              timing.token: 1s -> 2s
              ring.window: 512KiB -> 1MiB  (needs a restart of all nodes at the same time)
            the configuration 00000000000000bb is in force on all 3 nodes.
            to apply ring.window, restart membershipd on all nodes at the same time, once mbr config reload has run with all nodes up: nodes with different values cannot communicate.

            """, run.Output);
        Assert.Equal($"{PendingConfiguration.State}\n", run.Error);   // The progress line is printed only once.
    }

    [Fact]
    public async Task Reload_timeout_exits_6_and_reports_the_lagging_node_and_the_fix()
    {
        var run = await Run(
            CreateDaemon(
                new ReloadResponse { Applied = true, Differences = { TokenDifference }, Cluster = PendingConfiguration },
                PendingConfiguration),
            "config reload --wait 1ms --json");

        Assert.Equal(6, run.ExitCode);
        Assert.False(run.Json.GetProperty("cluster").GetProperty("settled").GetBoolean());
        Assert.Equal("2s", run.Json.GetProperty("differences")[0].GetProperty("file").GetString());
        Assert.Contains("\"MB1312\"", run.Error, StringComparison.Ordinal);
        Assert.Contains(
            "is not active after 1ms: waits for n3, whose file is another: copy the file to n3", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Reload_of_an_invalid_file_exits_78_with_line_and_column()
    {
        var invalidFile = new ReloadResponse
        {
            Mistakes =
            {
                new ConfigurationMistake { Line = 3, Column = 5, Message = "m.yaml: quorom is no option." },
                new ConfigurationMistake { Line = 7, Column = 1, Message = "m.yaml: x is no option." },
            },
        };

        var run = await Run(CreateDaemon(invalidFile), "config reload");

        Assert.Equal(78, run.ExitCode);
        Assert.Equal("in line 3, column 5: m.yaml: quorom is no option.\nin line 7, column 1: m.yaml: x is no option.\n", run.Output);
        Assert.StartsWith(
            "MB1313 the daemon's configuration file has 2 errors, the first in line 3, column 5: m.yaml: quorom is no option\n", run.Error,
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task Reload_fails_if_the_daemon_does_not_report_the_state_of_the_cluster()
    {
        var run = await Run(CreateDaemon(new ReloadResponse { Applied = true }), "config reload");

        Assert.StartsWith("MB1307 ", run.Error, StringComparison.Ordinal);
        Assert.Contains("a reload without the cluster's state", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Reload_is_refused_if_key_file_has_changed()
    {
        var run = await Run(
            CreateDaemon(new ReloadResponse
            {
                Differences = { new ConfigurationDifference { What = "key_file", Running = "a", File = "b", NeedsRestart = true } },
            }), "config reload");

        Assert.Equal(1, run.ExitCode);
        Assert.Contains("MB1315", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Diff_groups_nodes_with_identical_files_and_lists_nodes_whose_file_is_unknown()
    {
        var cluster = PendingConfiguration;
        cluster.Files.Add([CreateNodeFile(4, NodeFileState.Absent), CreateNodeFile(5, NodeFileState.Old)]);
        cluster.Files.Add(new NodeFile(CreateNodeFile(6, NodeFileState.Unreadable)) { Problem = "line 3: quorom is no option" });

        var run = await Run(CreateDaemon(new ReloadResponse(), cluster), "config diff");

        Assert.Equal((1, ""), (run.ExitCode, run.Error));
        Assert.Equal("""
            n1 n2: differs from the active configuration (active -> file)
              timing.token: 1s -> 2s
              ring.window: 512KiB -> 1MiB  (needs a restart of all nodes at the same time)
            n3: matches the active configuration
            n4: unknown, the node is not in the current view
            n5: unknown, the node runs an older version of membershipd
            n6: unreadable, line 3: quorom is no option
            waits for n3, whose file is another: copy the file to n3, then mbr config reload.

            """, run.Output);
    }

    [Fact]
    public async Task Diff_exits_0_if_all_files_match_the_active_configuration()
    {
        var text = await Run(CreateDaemon(new ReloadResponse(), SettledConfiguration), "config diff");
        var json = await Run(CreateDaemon(new ReloadResponse(), SettledConfiguration), "config diff --json");

        Assert.Equal((0, 0), (text.ExitCode, json.ExitCode));
        Assert.StartsWith("n1 n2 n3: matches the active configuration\n", text.Output, StringComparison.Ordinal);
        Assert.Equal("in-force", json.Json.GetProperty("files")[2].GetProperty("state").GetString());
    }

    [Fact]
    public async Task Reload_prints_the_caution_from_the_dry_run()
    {
        var run = await Run(
            CreateDaemon(new ReloadResponse
            {
                Applied = true,
                Cluster = SettledConfiguration,
                Caution = "n4 does not run yet and will count.",
            }), "config reload");

        Assert.Equal((0, "caution: n4 does not run yet and will count.\n"), (run.ExitCode, run.Error));
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Pending_restart_is_reported_by_both_diff_and_reload()
    {
        var daemon = CreateDaemon(new ReloadResponse { Applied = true, Cluster = SettledConfiguration }, SettledConfiguration);
        // CreateDaemon sets Status.
        daemon.Status!.Problems.Add(new Problem
        {
            Id = "restart-needed:n3",
            About = "n3",
            Text = "nodes.n3.links waits.",
            Next = "Restart n3.",
            Command = "systemctl restart membershipd",
            On = "n3",
        });

        var diff = await Run(daemon, "config diff");
        var reload = await Run(daemon, "config reload");

        Assert.Equal(
            (1, "n1 n2 n3: matches the active configuration\nnodes.n3.links waits. Restart n3. (on n3: systemctl restart membershipd)\n"),
            (diff.ExitCode, diff.Output));
        Assert.Equal(0, reload.ExitCode);
        Assert.EndsWith(
            "on all 3 nodes.\nnodes.n3.links waits. Restart n3. (on n3: systemctl restart membershipd)\n", reload.Output,
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task Diff_fails_with_MB1303_against_an_older_daemon()
    {
        var run = await Run(CreateDaemon(new ReloadResponse()), "config diff");

        Assert.Equal(1, run.ExitCode);
        Assert.Contains("MB1303", run.Error, StringComparison.Ordinal);
    }
}
