using Membership.Cli.Problems;
using Membership.Cli.Text;
using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>Tests how <c>mbr</c> presents the daemon's problem list to operators and scripts.</summary>
public sealed class ProblemTests
{
    private static Task<MbrRun> Run(GetStatusResponse status, params string[] arguments) =>
        MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(new FakeDaemon { Status = status }), arguments);

    private static Task<MbrRun> Run(GetStatusResponse status, Terminal terminal, params string[] arguments) =>
        MbrRun.RunWithSetupAsync(
            new MbrSetup(FakeConnector.ForDaemon(new FakeDaemon { Status = status })) { Terminal = terminal }, arguments);

    private static Problem Problem(int number) =>
        new()
        {
            Id = $"node-lost:n{number}",
            SinceMs = 1000,
            Level = ProblemLevel.Warning,
            About = $"n{number}",
            Text = $"n{number} is gone.",
        };

    [Fact]
    public async Task Problem_list_shows_each_problem_with_its_id_and_next_step()
    {
        var run = await Run(SampleClusterStatuses.Degraded(), "problem", "list");

        Assert.Equal((0, ""), (run.ExitCode, run.Error));
        Assert.Equal("""
             ▲ n3 was stopped and left the cluster. (for 14s)  node-lost:n3
               └ next: Start it · on n3: systemctl start membershipd
             ▲ Link B between n2 and n4 is down. (for 5.0s)  link-down:B:n2-n4
               └ next: Look at the cable, the switch and the interface
               Any one node can fail, and everything goes on.

            """, run.Output);
    }

    [Fact]
    public async Task Outage_is_shown_once_with_its_deadline_and_remedies_and_keeps_each_id_in_JSON()
    {
        var status = SampleClusterStatuses.Degraded();
        var remedy = new Remedy { Code = "confirm-down", Text = "Confirm it", Command = "mbr node confirm-down n1", Precondition = "off" };
        var outlook = new Outlook { Kind = OutlookKind.Until, Step = "grace", LeftMs = 9000, Text = "It ends", Remedies = { remedy } };
        status.Problems.Clear();
        status.Problems.Add(new Problem { Id = "resource-down:db", Level = ProblemLevel.Critical, Text = "db waits.", Outlook = outlook });
        status.Problems.Add(new Problem(status.Problems[0]) { Id = "resource-down:ip", ShownWith = "resource-down:db" });

        var (text, json) = (await Run(status, "problem", "list"), await Run(status, "problem", "list", "--json"));

        Assert.Equal("""
             ✖ db waits.  resource-down:db
               └ next: It ends
                   or: Confirm it · mbr node confirm-down n1
               Any one node can fail, and everything goes on.

            """, text.Output);
        Assert.Contains(
            """
            "shown_with":"resource-down:db","outlook":{"kind":"until","step":"grace","left_ms":9000,"text":"It ends","remedies":[{"code":"confirm-down","text":"Confirm it","command":"mbr node confirm-down n1","on":"","precondition":"off","cost":""}]}
            """, json.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Problem_list_and_status_print_the_same_problem_fields_in_JSON()
    {
        var list = await Run(SampleClusterStatuses.Degraded(), "problem", "list", "--json");
        var status = await Run(SampleClusterStatuses.Degraded(), "status", "--json");

        Assert.Equal(
            """{"id":"node-lost:n3","since_ms":14000,"level":"warning","about":"n3","text":"n3 was stopped and left the cluster.","next":"Start it.","command":"systemctl start membershipd","on":"n3","hidden_ms":0,"told_by":[1,2],"merged_ids":[]}""",
            list.Json.GetProperty("problems")[0].GetRawText());
        Assert.Equal(list.Json.GetProperty("problems").GetRawText(), status.Json.GetProperty("problems").GetRawText());
        Assert.Equal("Any one node can fail, and everything goes on.", list.Json.GetProperty("next_failure").GetString());
    }

    [Fact]
    public async Task Hidden_problems_share_one_line_that_shows_until_when_they_are_hidden()
    {
        var status = SampleClusterStatuses.Degraded();
        status.Problems[0].HiddenMs = 2 * 3600_000;
        status.Problems[1].HiddenMs = 30 * 3600_000;

        var run = await Run(status, "status");
        var list = await Run(status, "problem", "list");

        Assert.Contains(
            "\n   hidden: node-lost:n3 until 14:03, link-down:B:n2-n4 until 2026-01-03 18:03\n\n", run.Output, StringComparison.Ordinal);
        Assert.DoesNotContain("was stopped", run.Output, StringComparison.Ordinal);
        Assert.StartsWith(" ● no problems except hidden ones\n", list.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Note_takes_one_line_in_status_and_shows_its_next_step_in_problem_list()
    {
        var status = SampleClusterStatuses.Healthy();
        status.Problems.Add(new Problem { Id = "stalls:n1", Level = ProblemLevel.Note, Text = "n1 was busy.", Next = "Look for load." });

        Assert.Contains("goes on.\n ● n1 was busy.\n\n", (await Run(status, "status")).Output, StringComparison.Ordinal);
        Assert.StartsWith(
            " ● n1 was busy.  stalls:n1\n   └ next: Look for load\n", (await Run(status, "problem", "list")).Output,
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task Status_truncates_a_long_problem_list_to_keep_the_node_table_visible()
    {
        var status = SampleClusterStatuses.Healthy();
        status.Problems.Add(Enumerable.Range(1, 9).Select(Problem));

        var run = await Run(status, "status");
        var list = await Run(status, "problem", "list");

        Assert.Contains("\n   3 more: mbr problem list\n\n NODE", run.Output, StringComparison.Ordinal);
        Assert.Contains("n9 is gone.", list.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Suggested_command_that_does_not_fit_moves_unbroken_to_the_next_line()
    {
        var run = await Run(SampleClusterStatuses.Degraded(), Terminal.Plain with { Width = 45 }, "status");

        Assert.Contains("""

             ▲ n3 was stopped and left the cluster.
               (for 14s)
               └ next: Start it ·
                 on n3: systemctl start membershipd
             ▲ Link B between n2 and n4 is down.
               (for 5.0s)

            """, run.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Why_shows_resource_problems_but_not_those_of_a_cluster_with_the_same_name()
    {
        var status = SampleClusterStatuses.NoQuorum();
        status.Problems.Add(new Problem
        {
            Id = "resource-elsewhere:web",
            About = "web",
            Level = ProblemLevel.Critical,
            Text = "Another machine answers for web.",
        });
        var resources = new ResourceTable
        {
            Resources = { new ResourceStatus { Name = "web", Type = "ip", State = ResourceState.Running, Owner = 1 } },
            Nodes = { new ResourceNode { Node = 1, Name = "n1" } },
            Quorate = true,
        };
        var daemon = new FakeDaemon
        {
            Status = status,
            Resources = resources,
            ExplainResourceResult = new ExplainResourceResponse { Resource = resources.Resources[0] },
        };

        var run = await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), "why", "web");
        var json = await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), "why", "web", "--json");

        Assert.EndsWith(" ✖ Another machine answers for web.\n", run.Output, StringComparison.Ordinal);
        Assert.DoesNotContain("may not act", run.Output, StringComparison.Ordinal);
        Assert.Equal(1, json.Json.GetProperty("problems").GetArrayLength());
    }

    [Fact]
    public async Task Hide_and_show_send_the_hide_duration_to_the_daemon()
    {
        var daemon = new FakeDaemon { Status = SampleClusterStatuses.Degraded() };
        var hidden = await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), "problem", "hide", "node-lost:n3", "--for", "2h");
        var json = await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), "problem", "hide", "node-lost:n3", "--json");
        var shown = await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), "problem", "show", "node-lost:n3");

        Assert.Equal("node-lost:n3 is hidden until 14:03 (undo with mbr problem show node-lost:n3)\n", hidden.Output);
        Assert.Equal(8 * 3600_000, json.Json.GetProperty("hidden_ms").GetInt64());
        Assert.Equal("node-lost:n3 is not hidden\n", shown.Output);
        Assert.Equal(
            [2 * 3600_000, 8 * 3600_000, 0], daemon.RecordedRequests.Cast<HideProblemRequest>().Select(static request => request.ForMs));
    }

    [Fact]
    public async Task Hiding_an_unknown_problem_exits_4_and_an_invalid_duration_exits_64()
    {
        var missing = await Run(SampleClusterStatuses.Degraded(), "problem", "hide", "node-lost:n9\e[2J");
        var tooLong = await Run(SampleClusterStatuses.Degraded(), "problem", "hide", "node-lost:n3", "--for", "9999h");
        var negative = await Run(SampleClusterStatuses.Degraded(), "problem", "hide", "node-lost:n3", "--for", "-1s");

        Assert.Equal((4, 64, 64), (missing.ExitCode, tooLong.ExitCode, negative.ExitCode));
        Assert.DoesNotContain('\e', missing.Error);
    }

    [Theory]
    [InlineData("status", "MB1303")]
    [InlineData("status --json", "MB1303")]
    [InlineData("problem list", "MB1303")]
    [InlineData("check problems", "PROBLEMS UNKNOWN")]
    public async Task Unsupported_daemon_is_refused_instead_of_being_shown_as_healthy(string line, string expected)
    {
        var status = SampleClusterStatuses.Healthy();
        status.Version = "0.2.0";

        var run = await Run(status, line.Split(' '));

        Assert.NotEqual(0, run.ExitCode);
        Assert.Contains(expected, run.Output + run.Error, StringComparison.Ordinal);
        Assert.Contains("n2 runs membershipd 0.2.0, and this mbr needs 0.3.0 or later", run.Output + run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("healthy", run.Output, StringComparison.OrdinalIgnoreCase);
    }

    [Theory]
    [InlineData("", 7, "PROBLEMS WARNING - n3 was stopped and left the cluster. Link B between n2 and n4 is down. / ")]
    [InlineData("--warn 3", 0, "PROBLEMS OK")]
    [InlineData("--crit 2", 2, "PROBLEMS CRITICAL")]
    public async Task Check_problems_reports_the_status_problems_and_applies_the_thresholds(string options, int exitCode, string expected)
    {
        var status = SampleClusterStatuses.Degraded();
        status.Problems.Add(new Problem { Id = "upgrade:web", Level = ProblemLevel.Note, Text = "worth knowing" });

        var run = await Run(status, ["check", "problems", .. options.Split(' ', StringSplitOptions.RemoveEmptyEntries)]);

        Assert.Equal(exitCode, run.ExitCode);
        Assert.StartsWith(expected.Replace(" / ", " | ", StringComparison.Ordinal), run.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Check_problems_exports_a_metric_for_each_of_the_merged_notes()
    {
        var status = SampleClusterStatuses.Healthy();
        status.Problems.Add(new Problem { Id = "stalls:n1", Level = ProblemLevel.Note, MergedIds = { "stalls:n1", "stalls:n2" } });

        var run = await Run(status, "check", "problems", "--format", "prometheus");

        Assert.Equal(2, run.Output.Split('\n').Count(static line => line.Contains("id=\"stalls:n", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task Check_problems_exports_each_part_of_an_outage_once()
    {
        var status = SampleClusterStatuses.Healthy();
        string[] ids = ["resource-down:db", "resource-down:ip"];
        status.Problems.Add(new Problem { Id = ids[0], Level = ProblemLevel.Critical, MergedIds = { ids } });
        status.Problems.Add(new Problem { Id = ids[1], Level = ProblemLevel.Critical, ShownWith = ids[0] });

        var run = await Run(status, "check", "problems", "--format", "prometheus");

        Assert.All(ids, id => Assert.Single(run.Output.Split('\n'), line => line.Contains($"id=\"{id}\"", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task Check_problems_is_critical_for_a_critical_problem_unless_it_is_hidden()
    {
        var minority = await Run(SampleClusterStatuses.NoQuorum(), "check", "problems");
        var status = SampleClusterStatuses.NoQuorum();
        status.Problems[0].HiddenMs = 1;
        var hidden = await Run(status, "check", "problems");

        Assert.Equal((2, 0), (minority.ExitCode, hidden.ExitCode));
        Assert.Equal("PROBLEMS OK - no problems (1 hidden) | problems=0 critical=0 hidden=1\n", hidden.Output);
    }

    [Fact]
    public async Task Watch_prints_problems_between_views_and_its_count_limit_applies_to_views()
    {
        var daemon = new FakeDaemon
        {
            Status = SampleClusterStatuses.Degraded(),
            ViewsToStream = { SampleClusterStatuses.CreateView(1, [1, 2]), SampleClusterStatuses.CreateView(2, [1]) },
            EndsStreamsAfterLastItem = true,
        };

        var run = await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), "watch", "--count", "2");
        var one = await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), "watch", "--count", "1");

        Assert.Equal(
            ["view", "problem:", "problem:", "view"],
            run.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(static line => line.Split(' ')[2]));
        Assert.Single(one.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries));
    }

    [Fact]
    public void Resolved_problem_is_reported_once()
    {
        var (changes, status) = (new ProblemChangeTracker(), SampleClusterStatuses.Degraded());
        changes.Update(ProblemList.FromStatus(status));
        status.Problems[0].Text = "n3 was stopped 5 s ago.";
        status.Problems.RemoveAt(1);

        Assert.Equal(["resolved: Link B between n2 and n4 is down."], changes.Update(ProblemList.FromStatus(status)));
        Assert.Empty(changes.Update(ProblemList.FromStatus(status)));
    }

    [Theory]
    [InlineData("gone\e[2J\e]0;x\a | up=9\r\n ● HEALTHY")]
    [InlineData("\u202egone\u0000\u009b2J")]
    public async Task Control_characters_in_problem_text_are_escaped_on_screen_and_preserved_in_JSON(string hostileText)
    {
        var status = SampleClusterStatuses.Degraded();
        (status.Problems[0].Id, status.Problems[0].Text, status.Problems[0].Next, status.Problems[0].Command, status.Problems[0].On,
            status.NextFailure) = (hostileText, hostileText, hostileText, hostileText, hostileText, hostileText);
        status.Problems[1].Text = new string('x', 100_000);

        foreach (var command in (string[])["status", "problem list"])
        {
            var run = await Run(status, Terminal.Plain with { Width = 80 }, command.Split(' '));
            var json = await Run(status, [.. command.Split(' '), "--json"]);

            Assert.DoesNotContain(
                run.Output, static character => (char.IsControl(character) && character != '\n') || character == '\u202e');
            Assert.DoesNotContain("\n ● HEALTHY", run.Output, StringComparison.Ordinal);
            Assert.Single(json.Output.TrimEnd().Split('\n'));
            Assert.Equal(hostileText, json.Json.GetProperty("problems")[0].GetProperty("text").GetString());
        }
    }
}
