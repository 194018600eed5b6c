using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests when the positions of the copies justify a promotion, and when a copy that is in sync may be rebuilt.</summary>
public sealed class BranchRuleTests
{
    private static readonly NodeId First = new(1), Second = new(2);
    private static readonly CopyReport Chosen = Report(First, timeline: 2, offset: 200);

    [Theory]
    [InlineData(2, 200, null)]
    [InlineData(1, 100, null)]
    [InlineData(2, 201, BranchRefusalKind.MayBeAhead)]
    [InlineData(3, 100, BranchRefusalKind.MayBeAhead)]
    public void Without_a_record_the_copy_that_covers_the_others_is_promoted(uint timeline, ulong offset, BranchRefusalKind? expected) =>
        Assert.Equal(expected, Promote(CreateSet(Chosen, Report(Second, timeline, offset))));

    [Fact]
    public void Positions_prove_nothing_across_branches_or_after_an_interrupted_promotion()
    {
        var other = Report(Second, 2, 100);

        Assert.Equal(BranchRefusalKind.MayBeAhead, Promote(CreateSet(Chosen, other with { Branch = 2 })));
        Assert.Equal(BranchRefusalKind.MayBeAhead, Promote(CreateSet(Chosen, other with { Position = new(1, 2, 100, false) })));
        Assert.Equal(BranchRefusalKind.MayBeAhead, Promote(CreateSet(Chosen with { Position = new(1, 2, 200, false) }, other)));
    }

    [Theory]
    [InlineData("postgresql", 1, null)]
    [InlineData("postgresql", 2, BranchRefusalKind.IsNeeded)]
    [InlineData("drbd", 1, BranchRefusalKind.IsInSync)]
    public void Copy_in_sync_is_rebuilt_if_writes_continue(string type, int minInSync, BranchRefusalKind? expected)
    {
        var set = CreateSet(Chosen, Report(Second, 2, 200), minInSync, type) with
        {
            Record = new InSyncRecord(1, [new(First, 1), new(Second, 2)], [First, Second], []) { RoleStart = 5 },
            Primary = new PrimaryGrant(First, 5, IsRunning: true, IsStopping: false),
        };

        Assert.Equal(expected, BranchRule.CheckRebuild(set, Second)?.Kind);
    }

    private static BranchRefusalKind? Promote(CopySet set) => BranchRule.CheckPromotion(set, First, mayLoseWrites: false)?.Kind;

    private static CopyReport Report(NodeId node, uint timeline, ulong offset) =>
        new("db", 1, CopyState.Idle) { Identity = node.Value, Branch = 1, IsUsable = true, Position = new(1, timeline, offset, true) };

    private static CopySet CreateSet(CopyReport own, CopyReport other, int minInSync = 1, string type = "postgresql") => new(
        new ResourceSpec("db", type, "{}") { Replication = new() { MinInSync = minInSync } },
        [new(First, true, false, own), new(Second, true, false, other)], Record: null, IsCurrent: true);
}
