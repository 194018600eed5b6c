using System.Text.RegularExpressions;
using Membership.Cli.Run;
using Membership.Cli.Text;
using Membership.Namespaces;
using Membership.Tests;
using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>Tests the human-readable status screens, character by character.</summary>
public sealed class StatusScreenTests
{
    private static Task<MbrRun> Run(GetStatusResponse status, Terminal terminal, params string[] arguments) =>
        MbrRun.RunWithSetupAsync(
            new MbrSetup(FakeConnector.ForDaemon(new FakeDaemon { Status = status })) { Terminal = terminal }, arguments);

    [Fact]
    public async Task Healthy_status_shows_a_headline_and_one_row_per_node()
    {
        var run = await Run(SampleClusterStatuses.Healthy(), Terminal.Plain, "status");

        Assert.Equal(0, run.ExitCode);
        Assert.Equal("""
             web  ● HEALTHY   quorate 5/5 votes (need 3)   as of 0.0s ago, via n2
               Any two nodes can fail, and everything goes on.

             NODE  STATE   SINCE  VOTES  VERSION  LINK A    LINK B    GROUPS  NOTE
             n1    member  3h12m  1      0.3.0    up 0.2ms  up 0.3ms  11
             n2 *  member  3h12m  1      0.3.0    -         -         12      this node
             n3    member  3h12m  1      0.3.0    up 0.2ms  up 0.3ms  13
             n4    member  3h12m  1      0.3.0    up 0.2ms  up 0.3ms  14
             n5    member  3h12m  1      0.3.0    up 0.2ms  up 0.3ms  15

            """, run.Output);
    }

    [Fact]
    public async Task Verbose_status_adds_the_view_and_the_rotation_time()
    {
        var run = await Run(SampleClusterStatuses.Healthy(), Terminal.Plain, "status", "--verbose");

        Assert.StartsWith("""
             web  ● HEALTHY   quorate 5/5 votes (need 3)   view 42 (1.2a.9f3c51d0) for 3h12m   as of 0.0s ago, via n2
               Any two nodes can fail, and everything goes on.

             NODE  STATE   SINCE  VOTES  VERSION  LINK A    LINK B    RING us  GROUPS  NOTE
             n1    member  3h12m  1      0.3.0    up 0.2ms  up 0.3ms  -        11
             n2 *  member  3h12m  1      0.3.0    -         -         175      12      this node
            """, run.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Outage_is_named_in_the_first_line_and_changes_neither_the_state_nor_the_exit_code()
    {
        var status = SampleClusterStatuses.Degraded();
        status.DownServices.Add(["db", "shop"]);

        var (text, json) = (await Run(status, Terminal.Plain), await Run(status, Terminal.Plain, "status", "--json"));

        Assert.StartsWith(" web  ✖ DOWN: db shop   quorate 4/5 votes (need 3)   as of", text.Output, StringComparison.Ordinal);
        Assert.Equal((0, "degraded"), (text.ExitCode, json.Json.GetProperty("state").GetString()));
        Assert.Equal("""["db","shop"]""", json.Json.GetProperty("down_services").GetRawText());
    }

    [Fact]
    public async Task Advice_that_quotes_its_command_does_not_end_with_it()
    {
        var status = SampleClusterStatuses.Degraded();
        var remedy = new Remedy { Text = "Run `start` on n3. If you cannot, run `confirm`", Command = "start", On = "n3" };
        status.Problems[0].Outlook = new Outlook { Kind = OutlookKind.Needs, Remedies = { remedy } };

        Assert.Contains($"next: {remedy.Text}\n", (await Run(status, Terminal.Plain)).Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Degraded_status_shows_the_problems_and_the_next_steps()
    {
        var run = await Run(SampleClusterStatuses.Degraded(), Terminal.Plain);

        Assert.Equal(0, run.ExitCode);
        Assert.Equal("""
             web  ▲ DEGRADED   quorate 4/5 votes (need 3)   as of 0.0s ago, via n2
               Any one node can fail, and everything goes on.
             ▲ n3 was stopped and left the cluster. (for 14s)
               └ next: Start it · on n3: systemctl start membershipd
             ▲ Link B between n2 and n4 is down. (for 5.0s)
               └ next: Look at the cable, the switch and the interface

             NODE  STATE        SINCE  VOTES  VERSION  LINK A    LINK B     GROUPS  NOTE
             n1    member       14s    1      0.3.0    up 0.2ms  up 0.3ms   0
             n2 *  member       14s    1      0.3.0    -         -          0       this node
             n3    unreachable  14s    1      0.3.0    down 14s  down 14s   -
             n4    member       14s    1      0.3.0    up 0.2ms  down 5.0s  0
             n5    member       14s    1      0.3.0    up 0.2ms  up 0.3ms   0

            """, run.Output);
    }

    [Fact]
    public async Task Status_in_a_minority_partition_exits_2_and_reports_no_quorum()
    {
        var run = await Run(SampleClusterStatuses.NoQuorum(), Terminal.Plain, "status");

        Assert.Equal(2, run.ExitCode);
        Assert.Equal("""
             web  ✖ NO QUORUM   2/5 votes (need 3)   as of 0.0s ago, via n4
               Nothing is served here that could be lost.
             ✖ This side may not act: 2 of 5 votes, need 3. (for 14s)
               └ next: It goes on by itself as soon as enough nodes are back · mbr quorum status
             ● n1 cannot be reached: probably a network split, or these nodes are down. (for 14s)
               └ next: mbr link matrix

             NODE  STATE        SINCE  VOTES  VERSION  LINK A    LINK B    GROUPS  NOTE
             n1    unreachable  14s    1      0.3.0    down 14s  down 14s  -
             n2    unreachable  14s    1      0.3.0    down 14s  down 14s  -
             n3    unreachable  14s    1      0.3.0    down 14s  down 14s  -
             n4 *  member       14s    1      0.3.0    -         -         0       this node
             n5    member       14s    1      0.3.0    up 0.2ms  up 0.2ms  0

            """, run.Output);
    }

    [Fact]
    public async Task Link_matrix_shows_one_way_links_and_which_node_cannot_receive()
    {
        var run = await Run(SampleClusterStatuses.OneWayLinkFailure(), Terminal.Plain, "link", "matrix");

        Assert.Equal(0, run.ExitCode);
        Assert.Equal("""
             hears  n1   n2    n3
             n1     -    ✖12s  0.2
             n2     yes  -     yes
             n3     0.2  ✖     -
             ▲ one-way: n1 receives nothing from n2, but n2 receives packets from n1 (link A). The usual cause is a firewall or a wrong port.
             ▲ one-way: n3 receives nothing from n2, but n2 receives packets from n3. The usual cause is a firewall or a wrong port.

            """, run.Output);
    }

    [Fact]
    public async Task Narrow_terminal_drops_the_rightmost_columns_and_headline_parts()
    {
        var run = await Run(SampleClusterStatuses.Healthy(), Terminal.Plain with { Width = 50 }, "status");

        Assert.All(run.Output.Split('\n'), static line => Assert.True(line.Length <= 50, line));
        Assert.StartsWith(" web  ● HEALTHY   quorate 5/5 votes (need 3)\n", run.Output, StringComparison.Ordinal);
        Assert.Contains("VERSION  LINK A\n", run.Output, StringComparison.Ordinal);
        Assert.DoesNotContain("LINK B", run.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(80, false)]
    [InlineData(80, true)]
    [InlineData(60, true)]
    [InlineData(40, true)]
    public async Task Lines_wrap_to_the_terminal_width_without_splitting_words(int width, bool hasColour)
    {
        var unwrapped = await Run(SampleClusterStatuses.NoQuorum(), Terminal.Plain, "status");
        var run = await Run(SampleClusterStatuses.NoQuorum(), Terminal.Plain with { Width = width, HasColour = hasColour }, "status");

        var lines = Regex.Replace(run.Output, "\e\\[[0-9;]*m", "").Split('\n');
        Assert.All(lines, line => Assert.True(line.Length <= width && line == line.TrimEnd(), $"\"{line}\""));
        string Problems(IEnumerable<string> all) =>
            string.Join(
                ' ',
                string
                    .Join(
                        ' ',
                        all.SkipWhile(static line => !line.Contains('✖', StringComparison.Ordinal))
                            .Skip(1)
                            .TakeWhile(static line => line.Length > 0))
                    .Split([' ', '·'], StringSplitOptions.RemoveEmptyEntries));
        Assert.Equal(Problems(unwrapped.Output.Split('\n')), Problems(lines));
    }

    [Fact]
    public void Screen_taller_than_the_terminal_keeps_its_header_latest_lines_and_footer()
    {
        var terminal = Terminal.Plain with { Width = 20, Height = 6 };
        var (screen, footer) = (new Screen(terminal), new Screen(terminal));
        footer.AddLine(new StyledSpan("foot"));
        screen.AddLine(new StyledSpan("head"));
        screen.AddMostRecentLines(
            Enumerable.Range(1, 9).Select(
                static number => (IReadOnlyList<StyledSpan>)[new StyledSpan($" {number} happened just now, or so")]), footer.Height);
        screen.Append(footer);
        var shortScreen = new Screen(terminal with { Height = 2 });
        foreach (var line in (string[])["one", "two", "three"]) shortScreen.AddLine(new StyledSpan(line));
        shortScreen.Append(footer);

        Assert.Equal(
            "head\n 8 happened just\n now, or so\n 9 happened just\n now, or so\nfoot\n",
            screen.ToString().Replace("\n   ", "\n ", StringComparison.Ordinal));
        Assert.Equal("one\nfoot\n", shortScreen.ToString());
    }

    [Fact]
    public async Task A_terminal_without_unicode_gets_ascii_only()
    {
        var run = await Run(SampleClusterStatuses.NoQuorum(), Terminal.Plain with { HasUnicode = false }, "status");
        var matrix = await Run(SampleClusterStatuses.OneWayLinkFailure(), Terminal.Plain with { HasUnicode = false }, "link", "matrix");

        Assert.All(run.Output + matrix.Output, static character => Assert.True(char.IsAscii(character)));
        Assert.Contains("x12s", matrix.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Colour_does_not_change_the_text()
    {
        var plain = await Run(SampleClusterStatuses.Degraded(), Terminal.Plain, "status");
        var coloured = await Run(SampleClusterStatuses.Degraded(), Terminal.Plain with { HasColour = true }, "status");

        Assert.Contains("\e[", coloured.Output, StringComparison.Ordinal);
        var stripped = Regex.Replace(coloured.Output, "\e\\[[0-9;]*m", "");
        Assert.Equal(plain.Output, string.Join('\n', stripped.Split('\n').Select(static line => line.TrimEnd())));
    }

    [Fact]
    public async Task Colours_have_enough_contrast_on_white_and_black_backgrounds()
    {
        var run = await Run(SampleClusterStatuses.Degraded(), Terminal.Plain with { HasColour = true }, "status");
        var minority = await Run(SampleClusterStatuses.NoQuorum(), Terminal.Plain with { HasColour = true }, "status");

        var colours = Regex.Matches(run.Output + minority.Output, @"38;5;(\d+)")
            .Select(static match => int.Parse(match.Groups[1].Value, System.Globalization.CultureInfo.InvariantCulture))
            .Distinct()
            .ToList();
        Assert.Equal(3, colours.Count);
        Assert.All(colours, static colour =>
            Assert.True(1.05 / (Luminance(colour) + 0.05) >= 3.9 && (Luminance(colour) + 0.05) / 0.05 >= 3.9, $"colour {colour}"));
    }

    // Returns the WCAG 2 relative luminance of a color in the terminal's 6 x 6 x 6 color cube, which starts at palette index 16.
    private static double Luminance(int colour)
    {
        double[] levels = [0, 95, 135, 175, 215, 255];
        double Linear(int index) => Math.Pow(((levels[index] / 255) + 0.055) / 1.055, 2.4);
        var cubeIndex = colour - 16;
        return (0.2126 * Linear(cubeIndex / 36)) + (0.7152 * Linear(cubeIndex / 6 % 6)) + (0.0722 * Linear(cubeIndex % 6));
    }

    [Theory]
    [InlineData("xterm-256color", null, false, true, true)]
    [InlineData("xterm-256color", "1", false, true, false)]
    [InlineData("dumb", null, false, false, false)]
    [InlineData(null, null, false, false, false)]
    [InlineData("xterm-256color", null, true, false, false)]
    public void Colour_and_redrawing_depend_on_TERM_NO_COLOR_and_redirection(
        string? term, string? noColor, bool redirected, bool live, bool colour)
    {
        var terminal = Terminal.Create(
            redirected, 80, name => name switch { "TERM" => term, "NO_COLOR" => noColor, "LANG" => "C.UTF-8", _ => null });

        Assert.Equal(live, terminal.SupportsRedraw);
        Assert.Equal(colour, terminal.HasColour);
        Assert.True(terminal.HasUnicode);
    }

    [Theory]
    [InlineData("n\e[2J1", "n\\x1b[2J1")]
    [InlineData("n\r\n1", "n\\x0d\\x0a1")]
    [InlineData("n\u202e1", "n\\u202e1")]
    [InlineData("n\u009b1", "n\\x9b1")]
    [InlineData("knötchen", "knötchen")]
    public async Task Control_characters_in_names_are_escaped(string name, string shown)
    {
        var status = SampleClusterStatuses.NoQuorum();
        status.Cluster = name;
        status.Nodes[0].Name = name;
        status.Nodes[0].Version = name;
        status.QuorumReason = name;
        status.View.Id = name;

        foreach (var command in (string[])["status", "node list", "link list", "link matrix", "view list"])
        {
            var run = await Run(status, Terminal.Plain, command.Split(' '));

            Assert.Contains(shown, run.Output, StringComparison.Ordinal);
            Assert.DoesNotContain(run.Output, static character => char.IsControl(character) && character != '\n');
            Assert.DoesNotContain('\u202e', run.Output);
        }
    }

    [Fact]
    public async Task Wide_characters_keep_the_columns_aligned()
    {
        var status = SampleClusterStatuses.Healthy();
        status.Nodes[0].Name = "日本";

        var run = await Run(status, Terminal.Plain, "node", "list");

        Assert.Contains("\n 日本  member", run.Output, StringComparison.Ordinal);
        Assert.Contains("\n n3    member", run.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Fault_injection_is_shown_once_even_if_the_cluster_is_healthy()
    {
        var status = SampleClusterStatuses.Healthy();
        status.FaultInjection = true;
        status.Problems.Add(new Problem
        {
            Id = "fault-injection:n1",
            Level = ProblemLevel.Note,
            About = "n1",
            Text = "started with --allow-fault-injection",
        });

        Assert.Equal(2, (await Run(status, Terminal.Plain, "status")).Output.Split("--allow-fault-injection").Length);
    }

    [Fact]
    public async Task Each_cluster_state_has_its_own_symbol_in_Unicode_and_ASCII()
    {
        GetStatusResponse[] states = [SampleClusterStatuses.Healthy(), SampleClusterStatuses.Degraded(), SampleClusterStatuses.NoQuorum()];

        var unicode = await Task.WhenAll(states.Select(static state => Run(state, Terminal.Plain, "status")));
        var ascii = await Task.WhenAll(states.Select(static state => Run(state, Terminal.Plain with { HasUnicode = false }, "status")));

        Assert.Equal(["●", "▲", "✖"], unicode.Select(static run => run.Output[6..7]));
        Assert.Equal(["*", "!", "x"], ascii.Select(static run => run.Output[6..7]));
    }

    [Fact]
    public async Task Status_times_out_if_the_daemon_connects_but_never_responds()
    {
        var silent = new FakeDaemon(); // Accepts the connection immediately and never responds.
        var (clock, timeout) = (new ControlledClock(), TimeSpan.FromMilliseconds(200));
        var running = MbrRun.RunWithSetupAsync(
            new MbrSetup(FakeConnector.ForDaemon(silent)) { Time = clock }, "status", "--timeout", "200ms");

        await clock.WaitForTimersAsync(timeout);
        clock.Advance(timeout - TimeSpan.FromTicks(1));
        Assert.False(running.IsCompleted);
        var run = await clock.AdvanceUntilCompletedAsync(running, timeout);

        Assert.Equal(6, run.ExitCode);
    }

    [Fact]
    public async Task Status_watch_lists_the_latest_views_and_quorum_changes_below_the_status()
    {
        using var interrupt = new CancellationTokenSource();
        var daemon = new FakeDaemon { Status = SampleClusterStatuses.Healthy() };
        for (ulong revision = 1; revision <= 12; revision++)
            daemon.ViewsToStream.Add(SampleClusterStatuses.CreateView(revision, [1, 2]));
        daemon.QuorumStates.Add(
            new Quorum { Quorate = true, Votes = 5, VotesNeeded = 3, VotesExpected = 5, Reason = "all\e[2J", Revision = 1 });
        using var output = new LockedStream();
        var host = new CliHost(Stream.Null, output, Stream.Null)
        {
            Connector = FakeConnector.ForDaemon(daemon),
            Time = MbrSetup.CreateStoppedClock(),
        };
        var run = Mbr.RunAsync(["status", "--watch"], host, interrupt.Token);
        foreach (var text in new[] { "view 53 ", "quorum QUORATE 5/5" })
            await Eventually.HoldsAsync($"\"{text}\" on the screen", () => output.Text.Contains(text, StringComparison.Ordinal));
        await interrupt.CancelAsync();

        Assert.Equal(0, await run);
        var screens = output.Text.Split(" web  ");
        Assert.True(screens.Length > 13, "expected the screen to be redrawn for each event");
        Assert.All(screens, static screen =>
            Assert.InRange(screen.Split('\n').Count(static line => line.StartsWith(" 12:03:07  ", StringComparison.Ordinal)), 0, 10));
        Assert.Contains(" 12:03:07  quorum QUORATE 5/5 votes (need 3): all\\x1b[2J\n", string.Concat(screens), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Status_watch_works_without_a_quorum_stream_and_fails_when_the_view_stream_ends()
    {
        var daemon = new FakeDaemon
        {
            Status = SampleClusterStatuses.Healthy(),
            ViewsToStream = { SampleClusterStatuses.CreateView(1, [1, 2]), SampleClusterStatuses.CreateView(2, [1]) },
            EndsStreamsAfterLastItem = true,
        };

        var run = await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), "status", "--watch", "--json");

        Assert.Equal(1, run.ExitCode);
        Assert.Equal(2, run.JsonLines.Count);
        Assert.Contains("MB1503", run.Error, StringComparison.Ordinal);
    }

    /// <summary>A memory stream that a test can read while another thread writes to it.</summary>
    private sealed class LockedStream : MemoryStream
    {
        private readonly Lock _lock = new();

        public string Text => System.Text.Encoding.UTF8.GetString(ToArray());

        public override void Write(byte[] buffer, int offset, int count)
        {
            lock (_lock)
                base.Write(buffer, offset, count);
        }

        public override byte[] ToArray()
        {
            lock (_lock)
                return base.ToArray();
        }
    }
}
