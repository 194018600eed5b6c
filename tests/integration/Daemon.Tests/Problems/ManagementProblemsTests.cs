using Membership.Daemon.Configuration;
using Membership.Daemon.Problems;
using Membership.Daemon.Reports;
using Membership.Daemon.Views;
using Membership.Distribution;
using Membership.Links;
using static Membership.Daemon.Tests.Problems.ProblemFactsBuilder;
using ManagedNodeReport = Membership.V1.ManagedNodeReport;
using ProblemLevel = Membership.V1.ProblemLevel;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Tests the problems of nodes that have not been set up alike.</summary>
public sealed class ManagementProblemsTests
{
    private const long Day = 86_400_000;

    private readonly ProblemFactsBuilder _cluster = new(3);

    [Fact]
    public void Node_without_its_marker_names_itself_and_the_way_out()
    {
        var problem = Assert.Single(Detect(null, 0, 0));

        Assert.Equal(
            ("not-installed:n1", "mbr cluster manage", "n1", true),
            (problem.Id, problem.SuggestedCommand, problem.NodeToRunCommandOn, problem.IsObservedLocally));
    }

    [Theory]
    [InlineData(null, null, null)]
    [InlineData(0L, 0L, null)]
    [InlineData(Day, Day, 0L)]
    public void Nodes_that_are_not_known_to_differ_are_no_problem(long? first, long? second, long? third) =>
        Assert.Empty(Detect(first, second, third));

    [Fact]
    public void Different_backups_are_a_warning_that_points_to_the_latest()
    {
        var problem = Assert.Single(Detect(Day, 2 * Day, 2 * Day));

        Assert.Equal(
            "The nodes were restored from different backups: n2 and n3 as of 1970-01-03 00:00:00 UTC; n1 as of 1970-01-02 00:00:00 UTC.",
            problem.Text);
        Assert.Equal((ProblemLevel.Warning, "n2"), (problem.Level, problem.NodeToRunCommandOn));
    }

    [Fact]
    public void Different_backups_replace_the_problem_of_different_resources()
    {
        _cluster.Resources = CreateFailoverState() with { NodesWithOtherConfiguration = [NodeIdAt(0), NodeIdAt(1), NodeIdAt(2)] };

        var problem = Assert.Single(
            new ReportingMember(NodeIdAt(0), TimeProvider.System).Registry.RebuildProblemList(Detect(Day, 2 * Day, Day)));

        Assert.Equal(("backups-differ:lab", ProblemLevel.Critical), (problem.Id, problem.Level));
        Assert.StartsWith("No services are running, because the nodes were restored", problem.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void First_version_ends_the_problem_of_different_backups()
    {
        var facts = WithBackups(_cluster.Facts, [Day, 2 * Day]);
        var applied = new DistributionSnapshot(new(1, "", ""), new Dictionary<NodeId, DistributionMessage.Progress>(), false);

        Assert.Empty(ManagementProblems.Detect(facts with { Ring = facts.Ring! with { Distribution = applied } }));   // the builder sets it
    }

    [Fact]
    public void Members_learn_when_a_node_opts_in_or_out()
    {
        MemberReports sender = new(NodeIdAt(0), TimeProvider.System), receiver = new(NodeIdAt(1), TimeProvider.System);
        ManagedMembers local = new(NodeIdAt(0), sender), remote = new(NodeIdAt(1), receiver);

        foreach (var managed in (ManagedNodeReport?[])[null, new(), new() { BackupUnixMs = Day }, null])
        {
            local.Update(managed);
            receiver.Receive(NodeIdAt(0), Assert.IsType<byte[]>(sender.Build()));
            Assert.Equal(managed, remote.Update(null).GetValueOrDefault(NodeIdAt(0)));
        }
    }

    /// <param name="backups">For each node, the date of its backup, 0 for none, or null if it is not known to be managed.</param>
    private IReadOnlyList<Problem> Detect(params long?[] backups) => _cluster.DetectProblems(facts => WithBackups(facts, backups));

    private static ProblemFacts WithBackups(ProblemFacts facts, long?[] backups) => facts with
    {
        ConfigurationState = facts.ConfigurationState with
        {
            HowToApply = backups[0] is null ? V1.ApplyMethod.Reload : V1.ApplyMethod.Apply,
        },
        ManagedMembers = backups.Index().Where(static each => each.Item is not null)
            .ToDictionary(static each => NodeIdAt(each.Index), static each => new ManagedNodeReport { BackupUnixMs = each.Item ?? 0 }),
    };
}
