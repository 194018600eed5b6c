using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Dlm.Tests;

/// <summary>Tests that a lock table restored from a snapshot makes the same decisions as the original table.</summary>
public sealed class CopyTests
{
    [Theory]
    [InlineData(1, 0)]
    [InlineData(2, 0)]
    [InlineData(3, 1)]
    [InlineData(4, 1)]
    public void Whoever_joined_decides_as_those_who_were_there_before(int seed, uint rules)
    {
        var (world, random, first, joined) = (new DrawnWorld(seed), new Random(seed), new DrawnWorld.Table(), new DrawnWorld.Table());
        first.Locks = new LockTable { ProtocolVersion = rules, LocksPerStepMax = 3, NamesPerSweep = 1 };   // small limits defer much of the work to sweeps from protocol version 1 on
        var (onItsWay, sweeps, copies) = (new LockTable(), 0, 0);
        List<Action<DrawnWorld.ITable>> postponed = [];
        List<Decision> expected = [];
        var isBehind = false;
        for (var count = 0; count < 30_000; count++)
        {
            if (world.IsViewNext)
            {
                (isBehind, onItsWay) = (true, NewLike(first.Locks));
                first.Locks.BeginSnapshot();
                postponed.Clear();
                expected.Clear();
            }

            var happens = world.Draw();
            happens(first);
            expected.AddRange(Decisions(first.Locks));
            postponed.Add(happens);
            if (isBehind && !Move(first.Locks, onItsWay, random.Next(1, 300))) continue;   // the table keeps changing while the snapshot is transferred
            if (isBehind) (isBehind, joined.Locks, copies) = (false, onItsWay, copies + 1);
            foreach (var each in postponed) each(joined);
            var told = Decisions(joined.Locks);
            Assert.True(expected.SequenceEqual(told), $"after {count} events, {world.Last}: {string.Join("; ", told)} instead of {string.Join("; ", expected)}");
            postponed.Clear();
            expected.Clear();
            if (count % 20 > 0) continue;
            Assert.Equal((first.Locks.Digest, first.Locks.Count, first.Locks.IsSweeping), (joined.Locks.Digest, joined.Locks.Count, joined.Locks.IsSweeping));
            Assert.All(first.Locks.Queues, static queue => AssertGoTogether([.. queue.Holders.All]));
            sweeps += first.Locks.IsSweeping ? 1 : 0;
        }

        Assert.True(copies > 20);
        Assert.Equal(rules > 0, sweeps > 0);
    }

    /// <summary>A work unit is waiting for two locks when others start to wait for it. Refusing one of its requests breaks both cycles. A joining node learns the locks in a different order than they were requested, and must still choose the same victim.</summary>
    [Fact]
    public void Whoever_joined_refuses_the_same_one_of_several_that_wait_for_each_other()
    {
        SessionId one = new(new NodeId(1), 10, 1), two = new(new NodeId(2), 20, 1), three = new(new NodeId(3), 30, 1);
        var (table, step) = (new LockTable(), 0UL);
        void Begin(LockTable begun, ulong era) => begun.BeginView(new LogPosition(era, 0), new[] { one, two, three }.Select(static one => KeyValuePair.Create(one.Node, one.Incarnation)), new HashSet<SessionId> { one, two, three }, new HashSet<SessionId>(), earlierLeasesExpired: true, new HashSet<NodeId>());
        void Ask(SessionId session, ulong request, string name, LockMode mode) =>
            table.Apply(new LogPosition(1, ++step), session.Node, new LockOperation.Acquire(session.Number, request, name, mode, Waits: true, IsCached: name == "kept" && request == 1, FirstRequestOfWorkUnit: request > 1 ? 1UL : 0));
        Begin(table, 1);
        Ask(one, 1, "kept", LockMode.Exclusive);
        Ask(two, 1, "b", LockMode.ConcurrentWrite);
        Ask(three, 1, "a", LockMode.Exclusive);
        Ask(one, 2, "b", LockMode.ProtectedRead);
        Ask(one, 3, "a", LockMode.Exclusive);
        Ask(two, 2, "kept", LockMode.Exclusive);
        Ask(three, 2, "b", LockMode.ConcurrentRead);
        var joined = CopyOf(table);
        foreach (var each in (LockTable[])[table, joined])
        {
            Begin(each, 2);
            each.Events.Clear();
            each.Apply(new LogPosition(2, 1), one.Node, new LockOperation.Use(one.Number, 1));
        }

        Assert.Equal([2UL], table.Events.Where(static news => news.Kind == LockEventKind.Deadlock).Select(static news => news.Request));
        Assert.Equal(Decisions(table), Decisions(joined));
        Assert.Equal(table.Digest, joined.Digest);
    }

    /// <summary>Removes and returns the table's events, without deadlock descriptions and without the Wanted notifications, which may be repeated to holders.</summary>
    private static List<Decision> Decisions(LockTable table)
    {
        var decisions = table.Events.Where(static news => news.Kind != LockEventKind.Wanted)
            .Select(static news => new Decision(news.Session, news.Request, news.Kind, news.Mode, news.Token, System.Convert.ToHexString(news.Value ?? []), news.IsInDoubt)).ToList();
        table.Events.Clear();
        return decisions;
    }

    private static void AssertGoTogether(IReadOnlyList<LockEntry> holders)
    {
        foreach (var one in holders) Assert.All(holders, other => Assert.True(one == other || one.Slots > 1 || other.Slots > 1 || LockModes.AreCompatible(one.Held!.Value, other.Held!.Value)));
    }

    private static LockTable CopyOf(LockTable table)
    {
        var copy = NewLike(table);
        table.BeginSnapshot();
        while (!Move(table, copy, 100))
        {
            // The table does not change during this transfer.
        }

        return copy;
    }

    private static LockTable NewLike(LockTable table) => new() { ProtocolVersion = table.ProtocolVersion, LocksPerStepMax = table.LocksPerStepMax, NamesPerSweep = table.NamesPerSweep };

    /// <summary>Transfers the next snapshot chunk. Returns true if it was the last one.</summary>
    private static bool Move(LockTable table, LockTable copy, int bytes)
    {
        var writer = new StateWriter();
        var isLast = table.WriteChunk(writer, bytes);
        var reader = new StateReader(writer.ToArray()) { ProtocolVersion = table.ProtocolVersion };
        copy.ReadChunk(ref reader);
        Assert.True(reader.IsComplete);
        return isLast;
    }

    private sealed record Decision(SessionId Session, ulong Request, LockEventKind What, LockMode Mode, ulong Token, string Value, bool IsInDoubt);
}
