using Membership.Keeper.Postgres;

namespace Membership.Keeper.Tests.Copies;

/// <summary>Tests what two histories decide. The primary is on timeline 2, which began at 0x100.</summary>
public sealed class FollowRuleTests
{
    private const ulong Fork = 0x100;
    private const string Promotion = "1\t0/100\tno recovery target specified";

    private static readonly WalHistory Primary = Parse(2, 0x900, Promotion);
    private static readonly WalHistory RestartedPrimary = Parse(2, 0x900, WalHistory.CreateNote(), Promotion);

    [Theory]
    [InlineData(Fork - 8, true, "Stream")]
    [InlineData(Fork, true, "Stream")]
    [InlineData(Fork, false, "Stream")]
    [InlineData(Fork + 8, true, "Rewind")]
    [InlineData(Fork + 8, false, "Stay")]
    public void Prefix_streams_in_any_branch_and_a_fork_is_rewound_only_in_its_own(ulong end, bool isOfBranch, string expected) =>
        Assert.Equal(expected, Decide(Own(Parse(1, end)) with { IsOfBranch = isOfBranch }, Primary));

    [Theory]
    [InlineData(false, Fork + 8, "Rewind")]
    [InlineData(true, Fork, "Rewind")]
    [InlineData(true, Fork + 8, "Stay")]
    public void Former_primary_is_rewound_unless_it_has_a_commit_that_a_restarted_successor_lacks(
        bool hasRestarted, ulong lastCommit, string expected) =>
        Assert.Equal(
            expected, Decide(Own(Parse(1, 0x200), lastCommit) with { IsWriter = true }, hasRestarted ? RestartedPrimary : Primary));

    [Theory]
    [InlineData("# membership-keeper: promotion 1f", Fork, "Stream")]
    [InlineData("# membership-keeper: promotion 1f", Fork + 8, "Stay")]
    [InlineData("# membership-keeper: promotion 1f, of the former primary", Fork + 8, "Stay")]
    [InlineData("# an administrator's comment", Fork + 8, "Rewind")]
    public void Secondary_that_has_more_than_a_restarted_copy_is_kept(string note, ulong end, string expected) =>
        Assert.Equal(expected, Decide(Own(Parse(1, end)), Parse(3, 0x900, note, Promotion, "", "2\t0/500\tno recovery target specified")));

    [Fact]
    public void Restart_concerns_only_the_timeline_that_it_has_ended()
    {
        var later = Parse(3, 0x900, WalHistory.CreateNote(), Promotion, "", "2\t0/500\tno recovery target specified");

        Assert.Equal([true, false, false], later.Timelines.Select(static each => each.MayEndEarly));
    }

    [Fact]
    public void Keeper_of_release_0_3_0_distrusts_the_end_of_a_noted_timeline_too() =>
        Assert.EndsWith(", of the former primary", WalHistory.CreateNote(), StringComparison.Ordinal);

    [Theory]
    [InlineData(Fork, "Copy")]
    [InlineData(Fork + 8, "Stay")]
    public void Commit_beyond_a_gap_counts_only_if_the_primary_lacks_it(ulong lastCommit, string expected) => Assert.Equal(
        expected, Decide(Own(Parse(1, Fork - 64), lastCommit) with { IsWriter = true, HasGap = true }, RestartedPrimary));

    [Fact]
    public void Copy_that_is_ahead_on_the_primarys_own_timeline_is_kept() =>
        Assert.Equal("Stay", Decide(Own(Parse(2, 0x908, Promotion)), Primary));

    [Fact]
    public void Former_primary_that_has_lost_WAL_is_copied()
    {
        Assert.Equal("Copy", Decide(Own(Parse(1, Fork - 8)) with { IsWriter = true }, Primary));
        Assert.Equal("Copy", Decide(Own(Parse(1, 0x200)) with { IsWriter = true, HasGap = true }, Primary));
    }

    [Theory]
    [InlineData(0, "Copy")]
    [InlineData(0x180, "Stay")]
    public void Timeline_with_the_same_number_and_fork_is_told_apart_by_its_note(ulong lastCommit, string expected) =>
        Assert.Equal(expected, Decide(Own(Parse(2, 0x200, WalHistory.CreateNote(), Promotion), lastCommit), RestartedPrimary));

    [Fact]
    public void Interrupted_promotion_is_copied_even_if_its_history_is_the_primarys() =>
        Assert.Equal("Copy", Decide(Own(Parse(2, 0xA00, Promotion)) with { IsPromoting = true }, Primary));

    [Fact]
    public void Secondary_that_was_promoted_by_hand_is_rewound() =>
        Assert.Equal("Rewind", Decide(Own(Parse(3, 0x300, Promotion, "2\t0/200\tno recovery target specified")), Primary));

    [Fact]
    public void Missing_history_file_does_not_keep_a_copy_from_streaming() => Assert.Equal("Stream", Decide(Own(Parse(2, 0x200)), Primary));

    [Fact]
    public void Other_database_is_kept() => Assert.Equal("Stay", Decide(Own(Parse(1, Fork) with { Database = 8 }), Primary));

    private static WalHistory Parse(uint timeline, ulong end, params string[] lines) => WalHistory.Parse(7, lines, timeline, end);

    private static OwnWal Own(WalHistory history, ulong lastCommit = 0) => new(history, IsOfBranch: true, fork => lastCommit > fork);

    private static string Decide(OwnWal own, WalHistory primary) => FollowRule.Decide(own, primary).Step.ToString();
}
