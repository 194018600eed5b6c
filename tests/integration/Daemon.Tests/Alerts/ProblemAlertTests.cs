using Membership.Daemon.Alerts.Incidents;
using Membership.Text;
using Membership.V1;

namespace Membership.Daemon.Tests.Alerts;

/// <summary>Tests when a problem begins and ends for the receivers of alerts.</summary>
public sealed class ProblemAlertTests
{
    private const string Began = "the disk of n3 is almost full (warning)";
    private const string Ended = "resolved: the disk of n3 is almost full";

    private readonly AlertCluster _cluster = new(1, 2, 3);
    private readonly Problem _problem = new() { Id = "disk-low:n3", Level = ProblemLevel.Warning, Text = "The disk is almost full." };

    [Fact]
    public void Each_occurrence_begins_and_ends_once_under_its_own_ids()
    {
        for (var i = 0; i < 2; i++) ListFor(seconds: 100, thenUnlistedFor: 100);

        Assert.Equal([$"n1: {Began}", $"n1: {Ended}", $"n1: {Began}", $"n1: {Ended}"], _cluster.Delivered);
        Assert.Equal(4, ListIds().Distinct().Count());
    }

    [Fact]
    public void Brief_problem_and_note_are_not_sent()
    {
        ListFor(seconds: 25, thenUnlistedFor: 40);
        ListFor(seconds: 25, thenUnlistedFor: 40);
        _problem.Level = ProblemLevel.Note;
        ListFor(seconds: 100, thenUnlistedFor: 100);

        Assert.Empty(_cluster.Attempts);
    }

    [Fact]
    public void Flapping_problem_is_one_occurrence()
    {
        for (var i = 0; i < 50; i++) ListFor(seconds: 5, thenUnlistedFor: 20);
        _cluster.Run(seconds: 60);

        Assert.Equal([$"n1: {Began}", $"n1: {Ended}"], _cluster.Delivered);
    }

    [Fact]
    public void Problem_that_becomes_critical_is_sent_again()
    {
        _cluster.Problems.Add(_problem);
        foreach (var level in new[] { ProblemLevel.Warning, ProblemLevel.Critical, ProblemLevel.Warning, ProblemLevel.Critical })
        {
            _problem.Level = level;
            _cluster.Run(seconds: 60);
        }

        Assert.Equal([$"n1: {Began}", "n1: the disk of n3 is almost full (critical)"], _cluster.Delivered);
    }

    [Fact]
    public void Hidden_problem_neither_begins_nor_ends()
    {
        _cluster.Problems.Add(_problem);
        _problem.HiddenMs = 1;
        _cluster.Run(seconds: 100);
        Assert.Empty(_cluster.Attempts);

        _problem.HiddenMs = 0;
        _cluster.Run(seconds: 10);
        _problem.HiddenMs = 1;
        _cluster.Run(seconds: 100);

        Assert.Equal([$"n1: {Began}"], _cluster.Delivered);
    }

    [Fact]
    public void Without_quorum_a_problem_begins_but_does_not_end()
    {
        _cluster.IsQuorate = false;
        ListFor(seconds: 40, thenUnlistedFor: 200);
        Assert.Equal([$"n1: {Began}"], _cluster.Delivered);

        _cluster.IsQuorate = true;
        _cluster.Run(seconds: 40);

        Assert.Equal([$"n1: {Began}", $"n1: {Ended}"], _cluster.Delivered);
    }

    [Fact]
    public void Successor_sends_a_problem_under_the_id_that_the_lost_sender_used()
    {
        _cluster.Answer = static (node, _) => node == 1 ? null : true;
        _cluster.Problems.Add(_problem);
        _cluster.Run(seconds: 40);

        _cluster.Stop(1);
        _cluster.Run(seconds: 200);

        Assert.Equal([1, 2], _cluster.Attempts.Select(static attempt => attempt.Node));
        Assert.Single(ListIds().Distinct());
    }

    [Fact]
    public void Rolling_restart_repeats_nothing_and_still_reports_the_end()
    {
        _cluster.Problems.Add(_problem);
        _cluster.Run(seconds: 1000);

        foreach (var node in new[] { 3, 2, 1 })
        {
            _cluster.Start(node);
            _cluster.MoveToSide(0, node);
            _cluster.Run(seconds: 5);
        }

        _cluster.Run(seconds: 300);
        _cluster.Problems.Clear();
        _cluster.Run(seconds: 300);

        Assert.Equal([$"n1: {Began}", $"n3: {Ended}"], _cluster.Delivered);
    }

    [Fact]
    public void Outdated_declaration_does_not_revive_a_problem_that_has_ended()
    {
        var episodes = new ProblemEpisodes();
        var open = new ProblemEpisode { Problem = _problem.Id, BeganUnixMs = 1, Level = ProblemLevel.Warning };

        var events = episodes.Merge([open, new ProblemEpisode(open) { EndedUnixMs = 2 }, open]);

        Assert.Equal([Began, Ended], events.Select(static each => each.Text));
        Assert.Equal(2, Assert.Single(episodes.All).EndedUnixMs);
    }

    [Fact]
    public void Failure_to_send_the_delivery_problem_does_not_raise_it_again()
    {
        _cluster.Answer = static (node, _) => node != 1;
        _cluster.Problems.Add(new Problem { Id = "alert-failing:ops", Level = ProblemLevel.Warning });

        _cluster.Run(seconds: 60);

        Assert.NotEmpty(_cluster.Attempts);
        Assert.Empty(_cluster[1].Planner.Failures);
    }

    [Fact]
    public void Every_kind_that_can_be_announced_has_a_title_without_placeholders()
    {
        var kinds = ProblemKind.All.Where(static kind => kind.Levels.Any(static level => level != ProblemSeverity.Note));

        Assert.All(kinds, static kind => Assert.All((string[])["db", "db:n2"], subject =>
            Assert.Matches(@"\A(?!problem )[A-Za-z0-9 ,.()]+ \(warning\)\z", Describe(kind.FormatId(subject)))));
        Assert.Equal("the copy of db on n2 has failed (warning)", Describe("copy-failed:db@n2"));
        Assert.Equal("problem of-a-newer-release:db (warning)", Describe("of-a-newer-release:db"));

        static string Describe(string id) => ProblemEvents.Create(new ProblemEpisode { Problem = id }, null, IncidentFacts.None).Text;
    }

    private IEnumerable<string> ListIds() =>
        _cluster.Attempts.SelectMany(static each => each.Events).Select(static each => each.GetId("c"));

    private void ListFor(int seconds, int thenUnlistedFor)
    {
        _cluster.Problems.Add(_problem);
        _cluster.Run(seconds);
        _cluster.Problems.Clear();
        _cluster.Run(thenUnlistedFor);
    }
}
