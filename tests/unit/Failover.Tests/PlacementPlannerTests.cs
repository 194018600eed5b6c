using Membership.Failover.Planner;
using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests placement alone, as a function from resources, facts and three members to wishes.</summary>
public sealed class PlacementPlannerTests
{
    private static readonly NodeId One = new(1), Two = new(2), Three = new(3);
    private static readonly PlacementFacts Idle = new();

    private readonly Candidate[] _members = TestTable.CreateCandidates(3);

    [Theory]
    [InlineData("a; b; c; d", "1 LeastLoaded; 2 LeastLoaded; 3 LeastLoaded; 1 LeastLoaded")]
    [InlineData("a prefer=9,3,1", "3 Preferred")]
    [InlineData("a prefer=1; b with=a only=2", "2 OnlyCandidate; 2 Colocated")]
    [InlineData("a only=1; b with=a only=2; c with=b", "1 OnlyCandidate; - CannotFollow; - LeaderNotPlaced")]
    [InlineData("a only=1 apart=b; b only=1", "1 OnlyCandidate; - NoEligibleNode")]
    public void Idle_instances_are_placed_by_their_constraints(string resources, string expected) =>
        Assert.Equal(expected, Format(Place(resources)));

    [Fact]
    public void Load_includes_the_running_instances_that_are_placed_later()
    {
        var wishes = Place("a; b; c", Idle, new PlacementFacts { Holder = One }, new PlacementFacts { Holder = Two });

        Assert.Equal([Three, One, Two], wishes.Select(static wish => wish.Target));
    }

    [Fact]
    public void Move_ranks_above_adoption_and_adoption_above_preference()
    {
        var adoptable = new PlacementFacts { AdoptableOn = Two };

        Assert.Equal("2 Adopted; 3 Moved", Format(Place("a prefer=1; b prefer=1", adoptable, adoptable with { MovedTo = Three })));
    }

    [Fact]
    public void Group_is_placed_where_a_follower_already_runs() =>
        Assert.Equal("3 Adopted; 3 Colocated", Format(Place("a prefer=1; b with=a", Idle, new PlacementFacts { AdoptableOn = Three })));

    [Theory]
    [InlineData("", false, 2)]
    [InlineData(" failback=always", false, 1)]
    [InlineData(" failback=10s", false, 2)]
    [InlineData(" failback=10s", true, 1)]
    public void Running_instance_returns_to_a_preferred_node_only_by_failback(string option, bool isDue, ushort target) =>
        Assert.Equal(new NodeId(target),
            Place($"a prefer=1{option}", new PlacementFacts { Holder = Two, IsFailbackDue = isDue })[0].Target);

    [Fact]
    public void Pinned_follower_defers_the_move_of_its_group()
    {
        var running = new PlacementFacts { Holder = One };

        var wishes = Place("a; b with=a", running with { MovedTo = Two }, running with { IsPinned = true });

        Assert.Equal((One, Two, One), (wishes[0].Target, wishes[0].DeferredTarget, wishes[1].Target));
    }

    [Fact]
    public void Pinned_instance_moves_to_the_one_node_on_which_it_could_start() =>
        Assert.Equal("2 Moved",
            Format(Place("a", new PlacementFacts { Holder = One, MovedTo = Two, IsPinned = true, OnlyMovableTo = Two })));

    [Fact]
    public void Pinned_instance_still_leaves_a_node_in_standby()
    {
        _members[0] = _members[0] with { Obstacle = ObstacleKind.Standby };

        Assert.Equal(Two, Place("a", new PlacementFacts { Holder = One, IsPinned = true })[0].Target);
    }

    [Theory]
    [InlineData(true, 1)]
    [InlineData(false, 2)]
    public void Instance_evicts_another_only_if_it_can_start(bool isBlocked, ushort target)
    {
        var wishes = Place("a only=1 apart=b; b", new PlacementFacts { IsBlocked = isBlocked }, new PlacementFacts { Holder = One });

        Assert.Equal(new NodeId(target), wishes[1].Target);
    }

    [Fact]
    public void Held_instance_keeps_its_node_against_an_earlier_one() =>
        Assert.Equal("2 LeastLoaded; 1 Held",
            Format(Place("a prefer=1 apart=b; b", Idle, new PlacementFacts { IsHeld = true, Holder = One })));

    [Fact]
    public void Each_excluded_member_has_an_obstacle_with_a_code()
    {
        _members[0] = _members[0] with { FailedProbes = ["ping"] };
        var failed = new PlacementFacts { Failures = new Dictionary<NodeId, ResourceFailure> { [Two] = new(1, 2, "exit status 1") } };

        var wish = Place("a restarts=1 probes=ping", failed)[0];

        Assert.Equal(Three, wish.Target);
        Assert.Equal(
            [(Two, ReasonCodes.TooManyFailures), (One, ReasonCodes.WorseConnected)],
            wish.Obstacles.Select(static obstacle => (obstacle.Node, obstacle.Code)));
    }

    [Theory]
    [InlineData("a; a", true)]
    [InlineData("a with=b; b with=a", true)]
    [InlineData("a with=b; b with=unknown", false)]
    public void Duplicate_names_and_colocation_cycles_are_malformed(string resources, bool isMalformed) =>
        Assert.Equal(isMalformed, ResourceRelations.AreMalformed(ResourceSpecParser.Parse(resources)));

    private static string Format(Wish[] wishes) =>
        string.Join("; ", wishes.Select(static wish => $"{wish.Target?.ToString() ?? "-"} {wish.Cause}"));

    private Wish[] Place(string resources, params PlacementFacts[] facts)
    {
        var instances = ResourceRelations.Build(ResourceSpecParser.Parse(resources));
        return PlacementPlanner.Place(instances, [.. instances.Select(each => facts.ElementAtOrDefault(each.Index) ?? Idle)], _members)
            .Wishes;
    }
}
