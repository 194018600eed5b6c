using Google.Protobuf;
using Membership.Daemon.Problems;
using Membership.Links;
using Membership.Tests;
using Membership.V1;
using Microsoft.Extensions.Time.Testing;
using Problem = Membership.Daemon.Problems.Problem;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Tests how the problems reported by all members are merged into one list.</summary>
public sealed class ProblemRegistryTests
{
    private static readonly NodeId N1 = new(1);
    private static readonly NodeId N2 = new(2);

    private readonly FakeTimeProvider _time = new();

    [Fact]
    public void Problem_keeps_its_age_when_a_number_in_its_text_changes()
    {
        var local = new ReportingMember(N1, _time);
        local.Registry.RebuildProblemList([DiskFullProblem("n1", "5 MiB are left")]);
        _time.Advance(TimeSpan.FromSeconds(10));

        var problem = Assert.Single(local.Registry.RebuildProblemList([DiskFullProblem("n1", "4 MiB are left")]));

        Assert.Equal(("disk-full:n1", 10_000, "4 MiB are left"), (problem.Id, problem.SinceMs, problem.Text));
    }

    [Fact]
    public void Problem_with_a_delay_is_listed_once_it_has_lasted_that_long_without_interruption()
    {
        var local = new ReportingMember(N1, _time);
        var problem = new Problem(ProblemKind.ResourceDown, "db", "blocked", "wait") { ListedAfter = TimeSpan.FromSeconds(5) };

        Assert.Empty(local.Registry.RebuildProblemList([problem]));
        Assert.True(local.Registry.ConsumeChangeFlag());
        _time.Advance(TimeSpan.FromSeconds(5));
        Assert.Equal(5_000, Assert.Single(local.Registry.RebuildProblemList([problem])).SinceMs);
        Assert.False(local.Registry.ConsumeChangeFlag());

        local.Registry.RebuildProblemList([]);
        Assert.Empty(local.Registry.RebuildProblemList([problem]));
    }

    [Fact]
    public void Problem_reported_by_another_member_is_listed_until_that_member_leaves()
    {
        var (local, other) = (new ReportingMember(N1, _time), new ReportingMember(N2, _time));
        var failing = new Problem(ProblemKind.ResourceChecksFail, "web", "It fails.", "Look.") { IsObservedLocally = true };
        local.Reports.Receive(N2, other.BuildReport([failing])!);

        Assert.Equal("resource-checks-fail:web", Assert.Single(local.Registry.RebuildProblemList([])).Id);

        local.Reports.SetMembers([N1]);

        Assert.Empty(local.Registry.RebuildProblemList([]));
    }

    [Fact]
    public void Full_disk_of_a_member_that_has_gone_stays_listed_as_the_likely_cause()
    {
        var (local, other) = (new ReportingMember(N1, _time), new ReportingMember(N2, _time));
        local.Reports.Receive(N2, other.BuildReport([DiskFullProblem("n2", "full")])!);

        local.Reports.SetMembers([N1]);

        Assert.Equal("Last report before n2 went away: full", Assert.Single(local.Registry.RebuildProblemList([])).Text);
    }

    [Fact]
    public void Report_is_sent_again_only_if_the_problems_change_or_a_member_joins()
    {
        var local = new ReportingMember(N1, _time);

        Assert.NotNull(local.BuildReport([DiskFullProblem("n1", "5 MiB are left")]));
        Assert.Null(local.BuildReport([DiskFullProblem("n1", "4 MiB are left")]));
        local.Reports.SetMembers([N1, N2]);
        Assert.NotNull(local.BuildReport([DiskFullProblem("n1", "4 MiB are left")]));
        Assert.NotNull(local.BuildReport([]));
    }

    [Fact]
    public void Hidden_problem_reappears_on_every_member_when_the_time_expires()
    {
        var (local, other) = (new ReportingMember(N1, _time), new ReportingMember(N2, _time));
        local.Registry.RebuildProblemList([DiskFullProblem("n1", "full")]);

        Assert.Null(local.Registry.Hide("disk-full:n9", TimeSpan.FromHours(8)));
        Assert.NotNull(local.Registry.Hide("disk-full:n1", TimeSpan.FromHours(8)));
        other.Reports.Receive(N1, local.BuildReport([DiskFullProblem("n1", "full")])!);

        Assert.True(Assert.Single(other.Registry.RebuildProblemList([])).HiddenMs > 0);
        _time.Advance(TimeSpan.FromHours(9));
        Assert.Equal(0, Assert.Single(other.Registry.RebuildProblemList([])).HiddenMs);
        Assert.Equal(0, Assert.Single(local.Registry.RebuildProblemList([DiskFullProblem("n1", "full")])).HiddenMs);
    }

    [Fact]
    public void Problem_reported_by_two_members_is_listed_once()
    {
        var (local, other) = (new ReportingMember(N1, _time), new ReportingMember(N2, _time));
        local.Reports.Receive(N2, other.BuildReport([DiskFullProblem("n1", "the others say so")])!);

        var problem = Assert.Single(local.Registry.RebuildProblemList([DiskFullProblem("n1", "I say so")]));

        Assert.Equal(("I say so", 2), (problem.Text, problem.ToldBy.Count));
    }

    [Fact]
    public void Text_of_a_directly_observed_problem_wins_over_an_inferred_one()
    {
        var (local, other) = (new ReportingMember(N1, _time), new ReportingMember(N2, _time));
        local.Reports.Receive(N2, other.BuildReport([DiskFullProblem("n3", "at first hand")])!);

        Assert.Equal(
            "at first hand",
            Assert.Single(local.Registry.RebuildProblemList([DiskFullProblem("n3", "inferred") with { IsObservedLocally = false }])).Text);
    }

    [Fact]
    public void Problem_becomes_critical_after_its_time_limit()
    {
        var local = new ReportingMember(N1, _time);
        var slow =
            new Problem(ProblemKind.ResourceMoving, "web", "web is being started.", "Wait.") { CriticalAfter = TimeSpan.FromMinutes(1) };

        Assert.Equal(ProblemLevel.Warning, Assert.Single(local.Registry.RebuildProblemList([slow])).Level);
        _time.Advance(TimeSpan.FromMinutes(1));
        Assert.Equal(ProblemLevel.Critical, Assert.Single(local.Registry.RebuildProblemList([slow])).Level);
    }

    [Fact]
    public void Clock_offsets_of_other_members_are_tracked_and_updated_after_a_clock_step()
    {
        var ahead = new ControlledClock { WallClockOffset = TimeSpan.FromHours(1) };
        var (local, other) = (new ReportingMember(N1, _time), new ReportingMember(N2, ahead));
        local.Reports.Receive(N2, other.BuildReport([])!);
        local.Registry.RebuildProblemList([]);

        Assert.Equal(TimeSpan.FromHours(1), local.Reports.ReadLatest()[N2].ClockOffset);
        Assert.Null(other.BuildReport([]));
        ahead.WallClockOffset = TimeSpan.Zero;
        local.Reports.Receive(N2, other.BuildReport([])!);
        local.Registry.RebuildProblemList([]);
        Assert.Equal(TimeSpan.Zero, local.Reports.ReadLatest()[N2].ClockOffset);
    }

    [Fact]
    public void Text_from_other_nodes_is_sanitized_and_truncated()
    {
        var report = new ProblemReport
        {
            Problems =
            {
                new V1.Problem { Id = "x:\u001b[2J", Text = new string('a', 5000), Command = "true\nrm -r /", Level = ProblemLevel.Note },
            },
        };
        var local = new ReportingMember(N1, _time);

        local.Reports.Receive(N2, report.ToByteArray());
        var shown = Assert.Single(local.Registry.RebuildProblemList([]));

        Assert.Equal(("x:\\u{1b}[2J", "", 603), (shown.Id, shown.Command, shown.Text.Length));
    }

    [Fact]
    public void Later_unhide_wins_over_a_hide_from_a_node_whose_clock_is_ahead()
    {
        var ahead = new ControlledClock { WallClockOffset = TimeSpan.FromHours(1) };
        var (local, other) = (new ReportingMember(N1, _time), new ReportingMember(N2, ahead));
        other.Registry.RebuildProblemList([DiskFullProblem("n2", "full")]);
        other.Registry.Hide("disk-full:n2", TimeSpan.FromHours(8));
        local.Reports.Receive(N2, other.BuildReport([DiskFullProblem("n2", "full")])!);
        Assert.True(Assert.Single(local.Registry.RebuildProblemList([])).HiddenMs > 0);

        local.Registry.Hide("disk-full:n2", TimeSpan.Zero);
        other.Reports.Receive(N1, local.BuildReport([])!);

        Assert.Equal(
            (0, 0),
            (Assert.Single(local.Registry.RebuildProblemList([])).HiddenMs,
                Assert.Single(other.Registry.RebuildProblemList([DiskFullProblem("n2", "full")])).HiddenMs));
    }

    [Fact]
    public void Hidden_problems_survive_a_restart_of_all_daemons()
    {
        var directory = Directory.CreateTempSubdirectory("membership-hidden-");
        var local = new ReportingMember(N1, _time);
        local.Registry.RebuildProblemList([DiskFullProblem("n1", "full")]);
        local.Registry.Hide("disk-full:n1", TimeSpan.FromHours(8));
        new HiddenProblemsFile(directory.FullName, () => Assert.Fail("the hidden problems file cannot be written"))
            .SaveIfChanged(local.Registry.Hidden.Entries);

        var next = new ReportingMember(N1, _time);
        next.Registry.Hidden.Merge(
            new HiddenProblemsFile(directory.FullName, () => Assert.Fail("the hidden problems file cannot be read")).Read());

        Assert.True(Assert.Single(next.Registry.RebuildProblemList([DiskFullProblem("n1", "full")])).HiddenMs > 0);
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, Assert.Single(directory.GetFiles()).UnixFileMode);
        directory.Delete(true);
    }

    [Fact]
    public void Unparsable_report_is_listed_as_a_problem()
    {
        var local = new ReportingMember(N1, _time);

        local.Reports.Receive(N2, [0xff, 0xff, 0xff]);

        Assert.Equal("report-unreadable:2", Assert.Single(local.Registry.RebuildProblemList([])).Id);
    }

    private static Problem DiskFullProblem(string node, string text) =>
        new(ProblemKind.DiskFull, node, text, "Make room.") { IsObservedLocally = true };
}
