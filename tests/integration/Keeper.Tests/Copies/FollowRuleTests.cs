using Membership.Keeper.Postgres;

namespace Membership.Keeper.Tests.Copies;

/// <summary>Tests what two histories decide. The primary is on timeline 2, which began at 0x100.</summary>
public sealed class FollowRuleTests
{
    private const ulong Fork = 0x100;
    private const string Promotion = "1\t0/100\tno recovery target specified";

    private static readonly WalHistory Primary = Parse(2, 0x900, Promotion);

    [Theory]
    [InlineData(Fork - 8, true, "Stream")]
    [InlineData(Fork, true, "Stream")]
    [InlineData(Fork, false, "Stream")]
    [InlineData(Fork + 8, true, "Rewind")]
    [InlineData(Fork + 8, false, "Stay")]
    public void Prefix_streams_in_any_branch_and_a_fork_is_rewound_only_in_its_own(ulong end, bool isOfBranch, string expected) =>
        Assert.Equal(expected, Decide(Own(Parse(1, end)) with { IsOfBranch = isOfBranch }, Primary));

    [Theory]
    [InlineData(Fork, "Rewind")]
    [InlineData(Fork + 8, "Stay")]
    public void Former_primary_is_rewound_unless_its_WAL_was_confirmed_beyond_the_fork(ulong confirmed, string expected) =>
        Assert.Equal(expected, Decide(Own(Parse(1, 0x200), confirmed) with { IsWriter = true }, Primary));

    [Theory]
    [InlineData(true, Fork, "Stream")]
    [InlineData(true, Fork + 8, "Stay")]
    [InlineData(false, Fork + 8, "Rewind")]
    public void Secondary_that_has_more_than_the_writer_of_its_timeline_is_kept(bool isWriter, ulong end, string expected)
    {
        var later = Parse(3, 0x900, WalHistory.CreateNote(isWriter), Promotion, "", "2\t0/500\tno recovery target specified");

        Assert.Equal(expected, Decide(Own(Parse(1, end)), later));
        Assert.Equal([isWriter, false, false], later.Timelines.Select(static each => each.WasEndedByWriter));
    }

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
    public void Timeline_with_the_same_number_and_fork_is_told_apart_by_its_note(ulong confirmed, string expected) =>
        Assert.Equal(expected, Decide(Own(Parse(2, 0x200, WalHistory.CreateNote(isWriter: false), Promotion), confirmed), Primary));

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

    private static OwnWal Own(WalHistory history, ulong confirmed = 0) => new(history, IsOfBranch: true, fork => confirmed > fork);

    private static string Decide(OwnWal own, WalHistory primary) => FollowRule.Decide(own, primary).Step.ToString();
}
