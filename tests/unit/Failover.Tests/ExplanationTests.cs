using Membership.Failover.Activity;
using Membership.Failover.Explanation;
using Membership.Failover.Lifecycle;
using Membership.Failover.Planner;
using Membership.Failover.Table;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Tests;

/// <summary>Tests the states, codes and sentences that users see. Nodes 1 and 2 are members, and node 3 is absent.</summary>
public sealed class ExplanationTests
{
    private readonly InstanceCatalog _catalog = TestTable.CreateCatalog("db type=script exclusive");

    public ExplanationTests() => Db.Activity.EndDoubts(static _ => true);

    private InstanceEntry Db => _catalog.Entries[0];

    [Fact]
    public void Every_placement_cause_has_its_own_code_and_sentence()
    {
        Obstacle[] obstacles = [new(new NodeId(1), ObstacleKind.Standby, "db")];

        var sentences = Enum.GetValues<PlacementCause>()
            .Select(cause => PlacementSentences.Describe(Db.Instance, new Wish(new NodeId(1), cause, obstacles)))
            .ToList();

        Assert.Distinct(sentences.Select(static sentence => sentence.Code));
        Assert.Distinct(sentences.Select(static sentence => sentence.Text));
    }

    [Fact]
    public void Reason_of_a_placement_is_in_the_past_because_it_outlasts_the_facts()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "web");
        cluster.FormViews([2, 3]);
        cluster.RunForSeconds(10);
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(10);

        Assert.Equal("when it was placed, node 2 had the fewest resources", cluster.StatusOf("web").Reason.ToString());
    }

    [Fact]
    public void Every_obstacle_has_its_own_code_and_names_its_node()
    {
        var obstacles = Enum.GetValues<ObstacleKind>()
            .Select(static kind => new Obstacle(new NodeId(7), kind, "db", kind switch
            {
                ObstacleKind.NotReady => NotReadyCause.NoCarrier,
                ObstacleKind.NoCapacity => new CapacityShortage("memory", 4, 2, 8),
                ObstacleKind.NotPromotable => new PromotionRefusal(PromotionObstacle.NotInSync, []),
                _ => new ResourceFailure(1, 1, "exit status 1"),
            }))
            .ToList();

        Assert.Distinct(obstacles.Select(static obstacle => obstacle.Code));
        Assert.All(obstacles, static obstacle => Assert.Contains("node 7", obstacle.Reason.ToString(), StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(nameof(DoubtCause.LostGrant), 3, ReasonCodes.LostGrant, true, RemedyKind.ConfirmDown)]
    [InlineData(nameof(DoubtCause.Unmanaged), 3, ReasonCodes.Unmanaged, true, RemedyKind.ConfirmDown)]
    [InlineData(nameof(DoubtCause.MayHaveActed), 3, ReasonCodes.MayHaveActed, true, RemedyKind.ConfirmDown)]
    [InlineData(nameof(DoubtCause.NotProbed), 3, ReasonCodes.NotProbed, true, RemedyKind.SkipProbe)]
    [InlineData(nameof(DoubtCause.NotProbed), 2, ReasonCodes.NotProbed, false, RemedyKind.SkipProbe)]
    public void Blocked_resource_names_the_node_in_doubt_and_a_way_out(
        string cause, ushort node, string code, bool needsOperator, RemedyKind wayOut)
    {
        AddDoubt(Enum.Parse<DoubtCause>(cause), node);

        var status = Describe();

        Assert.Equal((ResourceState.Blocked, code, needsOperator), (status.State, status.Code, status.NeedsOperator));
        Assert.Contains($"node {node}", status.Reason.ToString(), StringComparison.Ordinal);
        Assert.Contains(status.Outlook.Remedies, remedy => (remedy.Kind, remedy.Node?.Value) == (wayOut, node));
    }

    [Theory]
    [InlineData(nameof(DoubtCause.Unmanaged), 2, false, ResourceState.Running)]
    [InlineData(nameof(DoubtCause.Unmanaged), 3, false, ResourceState.Unknown)]
    [InlineData(nameof(DoubtCause.LostGrant), 3, false, ResourceState.Unknown)]
    [InlineData(nameof(DoubtCause.NotProbed), 3, false, ResourceState.Stopped)]
    [InlineData(nameof(DoubtCause.NotProbed), 3, true, ResourceState.Unknown)]
    [InlineData(nameof(DoubtCause.NotProbed), 2, true, ResourceState.Stopped)]
    public void Stopped_or_held_resource_is_shown_as_stopped_only_if_nothing_suggests_otherwise(
        string cause, ushort node, bool isHeld, ResourceState expected)
    {
        (Db.Activity.IsHeld, Db.Record.IsStopped) = (isHeld, !isHeld);

        AddDoubt(Enum.Parse<DoubtCause>(cause), node);

        Assert.Equal(expected, Describe().State);
    }

    [Theory]
    [InlineData(Trouble.Unknown, ResourceState.Unknown, ReasonCodes.StatusUnknown)]
    [InlineData(Trouble.Starting, ResourceState.Starting, ReasonCodes.ExternalRestart)]
    [InlineData(Trouble.Stopping, ResourceState.Stopping, ReasonCodes.FailedAndStopping)]
    [InlineData(Trouble.Stuck, ResourceState.Stopping, ReasonCodes.StopFailed)]
    [InlineData(Trouble.CheckFailsOnHold, ResourceState.Unknown, ReasonCodes.HeldCheckFails)]
    [InlineData(Trouble.StoppedOnHold, ResourceState.Stopped, ReasonCodes.HeldNotRunning)]
    public void Keeper_report_overrides_the_phase_of_the_grant(Trouble trouble, ResourceState state, string code)
    {
        Db.Activity.SetGrant(new Grant(new NodeId(1), 1, GrantPhase.Running, true));
        Db.Record.Trouble = new Operation.Troubled("db", 1, trouble, "details");

        var status = Describe();

        Assert.Equal((state, code), (status.State, status.Code));
    }

    private void AddDoubt(DoubtCause cause, ushort node) => Db.Activity.SetDoubt(new Doubt(new NodeId(node), cause, default));

    private ResourceStatus Describe()
    {
        Transitions.Plan(_catalog, TestTable.CreateCandidates(2));
        var fencing = new TableState(_catalog, new(new())).CreateFencingPolicy(quorum: null);
        return new StatusBuilder(_catalog, fencing, quorum: null, new()) { IsLive = true }.Build().Resources[0];
    }
}
