using Membership.Daemon.Problems;
using Membership.Links;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Tests that equal notes of several nodes are shown as one.</summary>
public sealed class NoteMergerTests
{
    private readonly ReportingMember _local = new(new NodeId(1), TimeProvider.System);

    [Fact]
    public void Equal_notes_of_several_members_become_one_note_that_names_them_all()
    {
        foreach (var node in (ushort[])[10, 2])
            _local.Reports.Receive(new(node), new ReportingMember(new(node), TimeProvider.System).BuildReport(Detect(node))!);

        var note = Assert.Single(NoteMerger.Merge(_local.Registry.RebuildProblemList(Detect(1))));

        Assert.Equal(
            ("stalls:n1", "The daemon on n1 stalled within the last minute because it got no CPU time. The same applies to n2 and n10."),
            (note.Id, note.Text));
        Assert.Equal(["stalls:n1", "stalls:n2", "stalls:n10"], note.MergedIds);
        Assert.Equal([1u, 2u, 10u], note.ToldBy);
    }

    [Fact]
    public void Warnings_and_notes_that_differ_in_more_than_the_node_stay_separate()
    {
        var problems = _local.Registry.RebuildProblemList(
        [
            new Problem(ProblemKind.DiskFull, "n1", "The disk of n1 is full.", "") { MergeKey = "" },
            new Problem(ProblemKind.DiskFull, "n2", "The disk of n2 is full.", "") { MergeKey = "" },
            new Problem(ProblemKind.KeeperVersion, "n1", "The keeper on n1 runs version 1.", "") { MergeKey = "1" },
            new Problem(ProblemKind.KeeperVersion, "n2", "The keeper on n2 runs version 2.", "") { MergeKey = "2" },
            new Problem(ProblemKind.RestartNeeded, "n1", "The file of n1 has changed.", "") { SuggestedCommand = "one", MergeKey = "" },
            new Problem(ProblemKind.RestartNeeded, "n2", "The file of n2 has changed.", "") { SuggestedCommand = "two", MergeKey = "" },
            new Problem(ProblemKind.ServiceStartsAutomatically, "web:n1", "It starts on n1.", "") { MergeKey = "" },
            new Problem(ProblemKind.ServiceStartsAutomatically, "db:n2", "It starts on n2.", "") { MergeKey = "" },
        ]);

        Assert.Equal(problems, NoteMerger.Merge(problems));
    }

    [Fact]
    public void Note_of_a_member_that_sends_no_merge_key_is_shown_unchanged()
    {
        var older = Assert.Single(Detect(2)) with { MergeKey = null };
        _local.Reports.Receive(new(2), new ReportingMember(new(2), TimeProvider.System).BuildReport([older])!);

        var notes = NoteMerger.Merge(_local.Registry.RebuildProblemList(Detect(1)));

        Assert.Equal([Detect(1)[0].Text, older.Text], notes.Select(static note => note.Text).Order());
    }

    [Theory]
    [InlineData("stalls:n1", "stalls:n1 stalls:n2 stalls:n3")]
    [InlineData("stalls:n2", "stalls:n2")]
    public void Hiding_a_merged_note_hides_all_its_notes_and_each_can_still_be_hidden_alone(string id, string hidden)
    {
        Problem[] notes = [.. Detect(1), .. Detect(2), .. Detect(3)];
        IEnumerable<string> ListHidden() =>
            _local.Registry.RebuildProblemList(notes).Where(static note => note.HiddenMs > 0).Select(static note => note.Id).Order();
        Assert.Empty(ListHidden());

        _local.Registry.Hide(id, TimeSpan.FromHours(1));
        Assert.Equal(hidden.Split(' '), ListHidden());

        _local.Registry.Hide(id, TimeSpan.Zero);
        Assert.Empty(ListHidden());
    }

    private static IReadOnlyList<Problem> Detect(int node) =>
        new ProblemFactsBuilder(10, self: node)
            .DetectProblems(static facts => facts with { Ring = facts.Ring! with { TimeSinceLastStall = TimeSpan.Zero } });
}
