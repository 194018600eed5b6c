using Google.Protobuf;
using Membership.Daemon.Problems;
using Membership.Links;
using Membership.V1;
using Problem = Membership.Daemon.Problems.Problem;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Tests how the problems reported by all members are merged into one list.</summary>
public sealed class ProblemBookTests
{
    private static readonly NodeId N1 = new(1);
    private static readonly NodeId N2 = new(2);

    private readonly HandTime _time = new();

    [Fact]
    public void A_problem_lasts_since_it_was_first_seen_whatever_number_its_sentence_has()
    {
        var book = new ProblemRegistry(N1, _time);
        book.Update([Disk("n1", "5 MiB are left")]);
        _time.Pass(TimeSpan.FromSeconds(10));

        var problem = Assert.Single(book.Update([Disk("n1", "4 MiB are left")]));

        Assert.Equal(("disk-full:n1", 10_000, "4 MiB are left"), (problem.Id, problem.SinceMs, problem.Text));
    }

    [Fact]
    public void What_one_member_notices_all_know_until_it_is_gone()
    {
        var (book, other) = (new ProblemRegistry(N1, _time), new ProblemRegistry(N2, _time));
        book.ReceiveReport(N2, other.BuildReport([Disk("n2", "full")])!);

        Assert.Equal("disk-full:n2", Assert.Single(book.Update([])).Id);

        book.SetMembers([N1]);

        Assert.Empty(book.Update([]));
    }

    [Fact]
    public void A_member_tells_again_only_what_has_changed_or_whom_has_come()
    {
        var book = new ProblemRegistry(N1, _time);

        Assert.NotNull(book.BuildReport([Disk("n1", "5 MiB are left")]));
        Assert.Null(book.BuildReport([Disk("n1", "4 MiB are left")]));
        book.SetMembers([N1, N2]);
        Assert.NotNull(book.BuildReport([Disk("n1", "4 MiB are left")]));
        Assert.NotNull(book.BuildReport([]));
    }

    [Fact]
    public void What_an_operator_hides_counts_again_after_that_time_at_every_member()
    {
        var (book, other) = (new ProblemRegistry(N1, _time), new ProblemRegistry(N2, _time));
        book.Update([Disk("n1", "full")]);

        Assert.Null(book.Hide("disk-full:n9", TimeSpan.FromHours(8)));
        Assert.NotNull(book.Hide("disk-full:n1", TimeSpan.FromHours(8)));
        other.ReceiveReport(N1, book.BuildReport([Disk("n1", "full")])!);

        Assert.True(Assert.Single(other.Update([])).HiddenMs > 0);
        _time.Pass(TimeSpan.FromHours(9));
        Assert.Equal(0, Assert.Single(other.Update([])).HiddenMs);
        Assert.Equal(0, Assert.Single(book.Update([Disk("n1", "full")])).HiddenMs);
    }

    [Fact]
    public void A_problem_that_two_members_notice_is_one()
    {
        var (book, other) = (new ProblemRegistry(N1, _time), new ProblemRegistry(N2, _time));
        book.ReceiveReport(N2, other.BuildReport([Disk("n1", "the others say so")])!);

        var problem = Assert.Single(book.Update([Disk("n1", "I say so")]));

        Assert.Equal(("I say so", 2), (problem.Text, problem.ToldBy.Count));
    }

    [Fact]
    public void Whoever_notices_it_at_first_hand_has_the_words()
    {
        var (book, other) = (new ProblemRegistry(N1, _time), new ProblemRegistry(N2, _time));
        book.ReceiveReport(N2, other.BuildReport([Disk("n3", "at first hand")])!);

        Assert.Equal("at first hand", Assert.Single(book.Update([Disk("n3", "only concluded") with { IsObservedLocally = false }])).Text);
    }

    [Fact]
    public void What_takes_too_long_becomes_critical()
    {
        var book = new ProblemRegistry(N1, _time);
        var slow = new Problem(ProblemKind.ResourceMoving, "web", "web is being started.", "Wait.") { CriticalAfter = TimeSpan.FromMinutes(1) };

        Assert.Equal(ProblemLevel.Warning, Assert.Single(book.Update([slow])).Level);
        _time.Pass(TimeSpan.FromMinutes(1));
        Assert.Equal(ProblemLevel.Critical, Assert.Single(book.Update([slow])).Level);
    }

    [Fact]
    public void Each_member_knows_how_far_the_clocks_of_the_others_are_and_hears_when_one_is_set()
    {
        var ahead = new HandTime { ClockAhead = TimeSpan.FromHours(1) };
        var (book, other) = (new ProblemRegistry(N1, _time), new ProblemRegistry(N2, ahead));
        book.ReceiveReport(N2, other.BuildReport([])!);
        book.Update([]);

        Assert.Equal(TimeSpan.FromHours(1), book.ClockOffsets[N2]);
        Assert.Null(other.BuildReport([]));
        ahead.ClockAhead = TimeSpan.Zero;
        book.ReceiveReport(N2, other.BuildReport([])!);
        book.Update([]);
        Assert.Equal(TimeSpan.Zero, book.ClockOffsets[N2]);
    }

    [Fact]
    public void Texts_of_other_machines_are_text_and_have_an_end()
    {
        var report = new ProblemReport { Problems = { new V1.Problem { Id = "x:\u001b[2J", Text = new string('a', 5000), Command = "true\nrm -r /", Level = ProblemLevel.Note } } };
        var book = new ProblemRegistry(N1, _time);

        book.ReceiveReport(N2, report.ToByteArray());
        var shown = Assert.Single(book.Update([]));

        Assert.Equal(("x:\\u{1b}[2J", "", 603), (shown.Id, shown.Command, shown.Text.Length));
    }

    [Fact]
    public void The_later_word_about_a_hidden_problem_holds_also_beside_a_clock_that_is_ahead()
    {
        var ahead = new HandTime { ClockAhead = TimeSpan.FromHours(1) };
        var (book, other) = (new ProblemRegistry(N1, _time), new ProblemRegistry(N2, ahead));
        other.Update([Disk("n2", "full")]);
        other.Hide("disk-full:n2", TimeSpan.FromHours(8));
        book.ReceiveReport(N2, other.BuildReport([Disk("n2", "full")])!);
        Assert.True(Assert.Single(book.Update([])).HiddenMs > 0);

        book.Hide("disk-full:n2", TimeSpan.Zero);
        other.ReceiveReport(N1, book.BuildReport([])!);

        Assert.Equal((0, 0), (Assert.Single(book.Update([])).HiddenMs, Assert.Single(other.Update([Disk("n2", "full")])).HiddenMs));
    }

    [Fact]
    public void What_is_hidden_outlives_a_restart_of_all_daemons()
    {
        var directory = Directory.CreateTempSubdirectory("membership-hidden-");
        var book = new ProblemRegistry(N1, _time);
        book.Update([Disk("n1", "full")]);
        book.Hide("disk-full:n1", TimeSpan.FromHours(8));
        new HiddenProblemsFile(directory.FullName, () => Assert.Fail("the hidden problems file cannot be written")).SaveIfChanged(book.Hidden);

        var next = new ProblemRegistry(N1, _time);
        next.RestoreHidden(new HiddenProblemsFile(directory.FullName, () => Assert.Fail("the hidden problems file cannot be read")).Read());

        Assert.True(Assert.Single(next.Update([Disk("n1", "full")])).HiddenMs > 0);
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, Assert.Single(directory.GetFiles()).UnixFileMode);
        directory.Delete(true);
    }

    [Fact]
    public void A_report_that_cannot_be_read_is_told()
    {
        var book = new ProblemRegistry(N1, _time);

        book.ReceiveReport(N2, [0xff, 0xff, 0xff]);

        Assert.Equal("report-unreadable:2", Assert.Single(book.Update([])).Id);
    }

    private static Problem Disk(string node, string text) => new(ProblemKind.DiskFull, node, text, "Make room.") { IsObservedLocally = true };
}
