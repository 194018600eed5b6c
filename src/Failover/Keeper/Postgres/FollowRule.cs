namespace Membership.Keeper.Postgres;

/// <summary>The method by which a copy rejoins a primary as its standby.</summary>
internal enum FollowStep
{
    Stream,
    Rewind,
    Copy,

    /// <summary>The copy has diverged, and keeps its data until an operator rebuilds it.</summary>
    Stay,
}

/// <param name="Reason">Why the copy cannot stream.</param>
/// <param name="Fork">The position up to which its WAL equals the primary's.</param>
internal sealed record FollowPlan(FollowStep Step, string Reason = "", ulong Fork = 0);

/// <summary>The timeline history and WAL state of the local copy.</summary>
/// <param name="IsOfBranch">The data belongs to the primary's branch, in which only in-sync copies were promoted.</param>
/// <param name="MayHaveCommitAfter">Returns false only if the WAL after the position is known to have no commit of a client.</param>
internal sealed record OwnWal(WalHistory History, bool IsOfBranch, Func<ulong, bool> MayHaveCommitAfter)
{
    /// <inheritdoc cref="CopyMarker.IsPromoting"/>
    public bool IsPromoting { get; init; }

    /// <summary>The copy has written its last timeline as the primary.</summary>
    public bool IsWriter { get; init; }

    /// <summary>Its replay has ended before pages that it wrote as the primary.</summary>
    public bool HasGap { get; init; }
}

/// <summary>Decides from two histories how a copy follows a primary. It gives up no WAL that may be acknowledged (I115).</summary>
internal static class FollowRule
{
    public static FollowPlan Decide(OwnWal own, WalHistory primary)
    {
        if (own.History.FindCommon(primary) is not var (mine, theirs)) return new(FollowStep.Stay, "it is another database");
        var (last, fork) = (own.History.Last, Math.Min(mine.End, theirs.End));
        var (hasLaterTimeline, hasMore) = (mine != last, mine.End > theirs.End);
        var where = $"after {LogPositions.Format(fork)} on timeline {mine.Id}";

        // A primary sends only what it has flushed, so it may have lost WAL if a secondary has more of its timeline.
        var hasOutrunWriter = hasMore && !own.IsPromoting && !hasLaterTimeline
            && (theirs == primary.Last || (theirs.MayEndEarly && !own.IsWriter));

        var mayHaveLostCommit = (hasMore || hasLaterTimeline || own.HasGap) && (!own.IsOfBranch || MayHaveLostCommit(own, primary));
        if (hasOutrunWriter || mayHaveLostCommit)
            return new(FollowStep.Stay, $"it may have acknowledged commits that the primary lacks, {where}", fork);
        if (own.IsPromoting) return new(FollowStep.Copy, "its promotion was interrupted");
        if (own.HasGap || (own.IsWriter && !hasLaterTimeline && mine.End < theirs.End))
            return new(FollowStep.Copy, "it has lost WAL that it wrote as the primary, so a rewind would overlook changes to its files");
        if (hasLaterTimeline && primary.Timelines.Any(each => each.Id == last.Id))
            return new(FollowStep.Copy, $"its timeline {last.Id} is not the primary's, which a rewind would not notice");
        return hasMore || hasLaterTimeline ? new(FollowStep.Rewind, $"its WAL has forked {where}", fork) : new(FollowStep.Stream, "", fork);
    }

    /// <summary>A commit that never reached the promoted copy looks exactly like one that it confirmed, and lost in a restart.</summary>
    public static bool MayHaveLostCommit(OwnWal own, WalHistory primary) =>
        own.History.FindCommon(primary) is (var mine, { MayEndEarly: true } theirs)
        && own.MayHaveCommitAfter(mine == own.History.Last ? theirs.End : Math.Min(mine.End, theirs.End));
}
