using Membership.Daemon.Problems;
using Membership.Failover;
using Membership.Failover.Tests;
using Microsoft.Extensions.Time.Testing;
using ProblemLevel = Membership.V1.ProblemLevel;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Tests how the outages of the real resource table are shown.</summary>
public sealed class OutageProblemsTests
{
    private const string Group = "data exclusive device=/dev/a:/a prefer=1; db exclusive unit=db with=data; ip type=ip with=db";

    [Fact]
    public void Group_that_waits_for_a_lost_node_is_shown_once_and_keeps_each_id()
    {
        var lab = FailoverTestCluster.CreateFormed(3, Group);
        lab.FormViews([2, 3]);
        lab.RunForSeconds(30);

        var problems = List(lab);

        var shown = Assert.Single(problems, static problem => problem.ShownWith.Length == 0);
        Assert.Equal(["resource-down:data", "resource-down:db", "resource-down:ip"], problems.Select(static problem => problem.Id));
        Assert.StartsWith("db is not serving. data is blocked: ", shown.Text, StringComparison.Ordinal);
        Assert.EndsWith("This also affects ip.", shown.Text, StringComparison.Ordinal);
        Assert.Equal(["bring-back", "confirm-down"], shown.Outlook.Remedies.Select(static remedy => remedy.Code));
        Assert.Equal("mbr node confirm-down n1", shown.Command);
    }

    [Fact]
    public void Groups_that_need_the_same_remedy_are_shown_once()
    {
        var lab = FailoverTestCluster.CreateFormed(3, $"{Group}; web");
        for (var node = 1; node <= 3; node++) lab.SetStandby(node);
        lab.RunForSeconds(5);

        Assert.Equal(4, Assert.Single(List(lab), static problem => problem.ShownWith.Length == 0).MergedIds.Count);
    }

    [Fact]
    public void Hiding_an_outage_hides_its_dependents_but_no_service_that_only_needs_the_same_remedy()
    {
        var lab = FailoverTestCluster.CreateFormed(3, $"{Group}; shop");
        for (var node = 1; node <= 3; node++) lab.SetStandby(node);
        lab.RunForSeconds(5);
        var registry = CreateRegistry(lab);

        var hidden = registry.Hide("resource-down:data", TimeSpan.FromHours(1));

        Assert.Equal(["resource-down:data", "resource-down:db", "resource-down:ip"], hidden?.MergedIds);
        Assert.Equal("resource-down:shop", Assert.Single(registry.Problems, static problem => problem.HiddenMs == 0).Id);
    }

    [Fact]
    public void Hiding_a_slow_start_does_not_hide_the_outages_of_its_dependents()
    {
        var lab = FailoverTestCluster.CreateFormed(3, "idle only=2");
        lab[1].ResourcesThatHangOnStart.Add("db");
        lab.ReloadResources("idle only=2; db prefer=1; ip with=db");
        lab.RunForSeconds(10);
        var registry = CreateRegistry(lab);

        registry.Hide("resource-moving:db", TimeSpan.FromHours(1));

        Assert.Equal("resource-down:ip", Assert.Single(registry.Problems, static problem => problem.HiddenMs == 0).Id);
    }

    [Fact]
    public void Retry_of_a_resource_that_has_failed_everywhere_does_not_end_its_outage()
    {
        var (lab, observer) = (FailoverTestCluster.CreateFormed(3, "db only=1 restarts=0"), new ServiceObserver());
        lab[1].ResourcesThatHangOnStart.Add("db");
        lab[1].FailResource("db");
        lab.Settle();
        observer.Add(lab[2].Failover.State, lab.Now);

        lab[1].FailingResources.Clear();
        lab.RunForSeconds(5);
        observer.Add(lab[2].Failover.State, lab.Now);

        Assert.Equal(ResourceState.Starting, lab.StatusOf("db").State);
        var problem = Assert.Single(OutageProblems.Detect(observer.GetFacts(lab.Now)));
        Assert.Equal(("resource-down:db", ProblemLevel.Critical), (problem.Id, problem.Level));
        Assert.Equal("mbr resource clear db", problem.SuggestedCommand);
    }

    [Fact]
    public void Node_without_which_quorum_was_forced_is_to_be_reinstalled()
    {
        var lab = FailoverTestCluster.CreateFormed(3, "db only=1");
        lab.FormViews([2, 3]);
        lab.RunForSeconds(10);
        var state = lab[2].Failover.State with { Overridden = [lab[1].Id] };

        var remedy = Assert.Single(OutageProblems.Detect(new ProblemFactsBuilder(3) { Resources = state }.Facts)).Outlook!.Remedies[0];

        Assert.Equal(("mbr cluster invite --node n1", "the old state directory has been deleted"), (remedy.Command, remedy.Precondition));
    }

    [Fact]
    public void Held_group_that_was_stopped_by_hand_is_one_warning_and_one_note()
    {
        var lab = FailoverTestCluster.CreateFormed(3, Group);
        foreach (var name in new[] { "data", "db", "ip" }) lab.ActOnResource(name, ResourceAction.Hold);
        foreach (var name in new[] { "ip", "db", "data" }) lab[1].StopByHand(name);
        lab.RunForSeconds(15);

        var shown = List(lab).Where(static problem => problem.ShownWith.Length == 0).ToList();

        Assert.Equal(["resource-held-faulty:data", "resource-held:data"], shown.Select(static problem => problem.Id));
        Assert.All(shown, static problem => Assert.Equal("mbr resource release data --group", problem.Command));
    }

    [Fact]
    public void Hold_is_listed_after_an_outage_of_its_group_and_apart_from_it()
    {
        var lab = FailoverTestCluster.CreateFormed(3, "data prefer=1; web unit=web with=data; ip with=web");
        lab.RunForSeconds(15);
        lab.ActOnResource("ip", ResourceAction.Hold);
        lab.ActOnResource("data", ResourceAction.Hold);
        lab[1].StopByHand("data");
        lab.Settle();

        var problems = List(lab);

        Assert.Equal(ProblemLevel.Warning, problems.Single(static problem => problem.Id == "resource-held:ip").Level);
        Assert.Equal("resource-held-faulty:data", problems[0].Id);
        Assert.All(problems, static problem => Assert.Empty(problem.ShownWith));
    }

    [Theory]
    [InlineData(10, "No action is needed yet: the start of db on n1 ends within ", "")]
    [InlineData(90, "Overdue: the start of db on n1 should have ended ", "journalctl -n 20 -u membership-keeper")]
    public void Start_of_a_group_is_one_warning_with_a_deadline(int seconds, string advice, string command)
    {
        var lab = FailoverTestCluster.CreateFormed(3, "idle only=2");
        lab[1].ResourcesThatHangOnStart.Add("db");
        lab.ReloadResources("idle only=2; db prefer=1; ip with=db");
        lab.RunForSeconds(seconds);

        var problems = List(lab);

        Assert.All(problems, static problem => Assert.Equal(ProblemLevel.Warning, problem.Level));
        var shown = Assert.Single(problems, static problem => problem.ShownWith.Length == 0);
        Assert.StartsWith(advice, shown.Next, StringComparison.Ordinal);
        Assert.Equal(("resource-moving:db", command), (shown.Id, shown.Command));
    }

    [Theory]
    [InlineData(true, "That is probably the other node")]
    [InlineData(false, "ip is not running on any node")]
    public void Address_conflict_in_a_pair_points_to_the_peer_only_during_a_partition(bool isPartitioned, string expected)
    {
        var lab = new FailoverTestCluster(2, "ip type=ip prefer=1 both", quorateAloneCount: 2);
        lab.FormViews([1, 2]);
        lab.RunForSeconds(2);

        lab.DuplicateAddresses.Add("ip");
        if (isPartitioned) lab.FormViews([1], [2]);
        else lab[1].CrashOnce("ip");
        lab.RunForSeconds(10);

        var outage = Assert.Single(List(lab), static problem => problem.Id == "resource-down:ip");
        Assert.Contains(expected, outage.Text, StringComparison.Ordinal);
    }

    private static IReadOnlyList<V1.Problem> List(FailoverTestCluster lab) => CreateRegistry(lab).ListMerged();

    private static ProblemRegistry CreateRegistry(FailoverTestCluster lab)
    {
        var node = lab[2];
        var facts = new ProblemFactsBuilder(3) { Resources = node.Failover.State, ResourceTime = lab.Now }.Facts;
        var registry = new ReportingMember(node.Id, new FakeTimeProvider()).Registry;
        registry.RebuildProblemList([.. OutageProblems.Detect(facts), .. ResourceProblems.Detect(facts)]);
        return registry;
    }
}
