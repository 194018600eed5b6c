using Membership.Daemon.Problems;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Quorum;
using static Membership.Daemon.Tests.Problems.ProblemFactsBuilder;
using ProblemLevel = Membership.V1.ProblemLevel;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Tests the problem of standby nodes that could not start a running resource.</summary>
public sealed class SuccessorProblemsTests
{
    private static readonly ResourceStatus NotInstalledOnN2 =
        CreateResourceStatus(ResourceState.Running) with { NotReady = [new NotReadyNode(NodeIdAt(1), NotReadyCause.UnitMissing)] };

    [Fact]
    public void Resource_without_a_ready_standby_is_a_warning_that_names_the_cause()
    {
        var problem = Assert.Single(Detect(
            NotInstalledOnN2 with { NotReady = [.. NotInstalledOnN2.NotReady, new NotReadyNode(NodeIdAt(2), NotReadyCause.UnitMissing)] }));

        Assert.Equal(
            (ProblemLevel.Warning, "web has no ready standby: on n2 and n3, its systemd unit is not installed."),
            (problem.Level, problem.Text));
    }

    [Theory]
    [InlineData(3, ProblemLevel.Note)]
    [InlineData(2, ProblemLevel.Warning)]
    public void One_standby_that_is_not_ready_is_a_note_while_another_is_present(int presentNodes, ProblemLevel level) =>
        Assert.Equal(level, Assert.Single(Detect(NotInstalledOnN2, presentNodes)).Level);

    [Fact]
    public void Standby_with_a_dead_service_is_a_warning_although_another_is_ready()
    {
        var problem = Assert.Single(Detect(NotInstalledOnN2 with { NotReady = [new(NodeIdAt(1), NotReadyCause.ServiceDown)] }));

        Assert.Equal(
            (ProblemLevel.Warning, "web could not fail over to every node: on n2, its health check fails."), (problem.Level, problem.Text));
    }

    [Fact]
    public void Stopped_resource_needs_no_standby() => Assert.Empty(Detect(NotInstalledOnN2 with { IsStopped = true }));

    [Fact]
    public void Owner_whose_keeper_cannot_write_its_state_is_a_warning() =>
        Assert.Equal(ProblemLevel.Warning, Assert.Single(Detect(NotInstalledOnN2 with { IsKeeperStateUnwritable = true })).Level);

    private static List<Problem> Detect(ResourceStatus resource, int presentNodes = 3)
    {
        var facts = new ProblemFactsBuilder(3) { Resources = CreateFailoverState(resource) }.Facts;
        QuorumMember[] nodes = [.. Enumerable.Range(0, 3).Select(index => new QuorumMember(NodeIdAt(index), 1, index < presentNodes))];
        return [.. SuccessorProblems.Detect(facts with { Quorum = facts.Quorum! with { Members = nodes } })];
    }
}
