using Membership.Failover.Fencing;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Local;

/// <summary>The times of one node's absence from this node's view: the end of its grace, and the turns of a pair.</summary>
/// <remarks>The turns keep the times configured at its start until the nodes meet again, because the peer cannot learn new ones.</remarks>
/// <param name="From">The start of the first turn of a pair.</param>
/// <param name="Delay">The time from the start of one turn to the start of the next.</param>
/// <param name="LongestTurn">The limit on the length of a turn.</param>
/// <param name="GraceEnd">When the grace ends.</param>
/// <param name="SparedUntil">Until this time the peer does not fence this node, because it waits for the end of a restart.</param>
internal readonly record struct Partition(Instant From, TimeSpan Delay, TimeSpan LongestTurn, Instant GraceEnd, Instant SparedUntil)
{
    /// <summary>The absence began while this host had no daemon. That time is no part of the peer's grace.</summary>
    public bool IsFoundAfterRestart { get; init; }

    /// <param name="leftAt">When the two nodes were last in one view. That precedes <paramref name="now"/> after a restart.</param>
    /// <param name="restartWait">How long the peer waits for this node's announced restart; zero if there is none.</param>
    public static Partition Begin(Instant now, Instant leftAt, FencingPlan plan, TimeSpan grace, TimeSpan restartWait) => new(
        plan.IsUrgentInPair ? leftAt : leftAt + grace, plan.Delay,
        plan.Devices.Select(static target => target.OffWithin).DefaultIfEmpty(plan.Delay).Max(), now + grace,
        restartWait == TimeSpan.Zero ? leftAt : leftAt + restartWait + plan.Delay)
    { IsFoundAfterRestart = leftAt < now };

    /// <summary>Returns when this node may power off its absent peer.</summary>
    /// <param name="number">The number of this node's first turn.</param>
    /// <param name="peersNumber">The number of the peer's first turn. If that is earlier, the peer gets a turn that it can use.</param>
    /// <param name="offWithin">The time that the peer's devices may take.</param>
    public FencingTurn GetTurnOfPair(int number, int peersNumber, TimeSpan offWithin)
    {
        var unusable = SparedUntil - (From + (Delay * peersNumber));
        if (peersNumber < number && unusable > TimeSpan.Zero && Delay > TimeSpan.Zero)
            number += PairRanks.TurnsPerRound * (int)Math.Ceiling(unusable / (Delay * PairRanks.TurnsPerRound));
        var turn = FencingTurn.OfPair(From, number, Delay, offWithin < LongestTurn ? offWithin : LongestTurn);
        return IsFoundAfterRestart ? turn with { NotBefore = GraceEnd } : turn;
    }

    public void Write(StateWriter writer, HostClock clock)
    {
        clock.Write(writer, From);
        writer.WriteUInt64((ulong)Delay.Ticks);
        writer.WriteUInt64((ulong)LongestTurn.Ticks);
        clock.Write(writer, GraceEnd);
        clock.Write(writer, SparedUntil);
        writer.WriteBoolean(IsFoundAfterRestart);
    }

    public static Partition Read(ref StateReader reader, HostClock clock) => new(
        clock.Read(ref reader), new TimeSpan((long)reader.ReadUInt64()), new TimeSpan((long)reader.ReadUInt64()), clock.Read(ref reader),
        clock.Read(ref reader))
    { IsFoundAfterRestart = reader.ReadBoolean() };
}
