using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Dlm.Tests;

/// <summary>Tests that a lock table restored from a snapshot makes the same decisions as the original table.</summary>
public sealed class SnapshotTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    public void Table_restored_from_a_snapshot_makes_the_same_decisions_as_the_original(int seed)
    {
        var (generator, random) = (new LockInputGenerator(seed), new Random(seed));
        // Small limits defer much of the work to sweeps.
        var (first, joined) = (new LockTable { LocksPerStepMax = 3, NamesPerSweep = 1 }, new LockTable());
        var (receiving, sweeps, snapshots) = (new LockTable(), 0, 0);
        List<Action<LockTable>> postponed = [];
        List<Decision> expected = [];
        var isTransferring = false;
        for (var count = 0; count < 30_000; count++)
        {
            if (generator.NextInputBeginsView)
            {
                (isTransferring, receiving) = (true, CreateWithSameSettings(first));
                first.BeginSnapshot();
                postponed.Clear();
                expected.Clear();
            }

            var applyEvent = generator.NextInput();
            applyEvent(first);
            expected.AddRange(TakeDecisions(first));
            postponed.Add(applyEvent);
            // The table keeps changing while the snapshot is transferred.
            if (isTransferring && !TransferChunk(first, receiving, random.Next(1, 300))) continue;
            if (isTransferring) (isTransferring, joined, snapshots) = (false, receiving, snapshots + 1);
            foreach (var each in postponed) each(joined);
            var actual = TakeDecisions(joined);
            Assert.True(
                expected.SequenceEqual(actual),
                $"after {count} events, {generator.LastOperation}: {string.Join("; ", actual)} instead of {string.Join("; ", expected)}");
            postponed.Clear();
            expected.Clear();
            if (count % 20 > 0) continue;
            Assert.Equal(
                (first.Digest, first.EntryCount, first.IsSweeping),
                (joined.Digest, joined.EntryCount, joined.IsSweeping));
            Assert.All(first.Queues, static queue => AssertHoldersAreCompatible([.. queue.Holders.All]));
            sweeps += first.IsSweeping ? 1 : 0;
        }

        Assert.True(snapshots > 20);
        Assert.True(sweeps > 0);
    }

    /// <summary>
    /// A work unit is waiting for two locks when others start to wait for it. Refusing one of its requests breaks both cycles. A joining
    /// node learns the locks in a different order than they were requested, and must still choose the same victim.
    /// </summary>
    [Fact]
    public void Table_restored_from_a_snapshot_chooses_the_same_deadlock_victim()
    {
        SessionId one = new(new NodeId(1), 10, 1), two = new(new NodeId(2), 20, 1), three = new(new NodeId(3), 30, 1);
        var (table, step) = (new LockTable(), 0UL);
        void BeginView(LockTable target, ulong era) =>
            target.BeginView(
                new LogPosition(era, 0), new[] { one, two, three }.Select(static one => KeyValuePair.Create(one.Node, one.Incarnation)),
                new HashSet<SessionId> { one, two, three }, new HashSet<SessionId>(), earlierLeasesExpired: true, new HashSet<NodeId>());
        void Acquire(SessionId session, ulong request, string name, LockMode mode) =>
            table.Apply(
                new LogPosition(1, ++step), session.Node,
                new LockOperation.Acquire(
                    session.Number, request, name, mode, Waits: true, IsCached: name == "kept" && request == 1,
                    FirstRequestOfWorkUnit: request > 1 ? 1UL : 0));
        BeginView(table, 1);
        Acquire(one, 1, "kept", LockMode.Exclusive);
        Acquire(two, 1, "b", LockMode.ConcurrentWrite);
        Acquire(three, 1, "a", LockMode.Exclusive);
        Acquire(one, 2, "b", LockMode.ProtectedRead);
        Acquire(one, 3, "a", LockMode.Exclusive);
        Acquire(two, 2, "kept", LockMode.Exclusive);
        Acquire(three, 2, "b", LockMode.ConcurrentRead);
        var joined = CloneViaSnapshot(table);
        foreach (var each in (LockTable[])[table, joined])
        {
            BeginView(each, 2);
            each.PendingEvents.Clear();
            each.Apply(new LogPosition(2, 1), one.Node, new LockOperation.Use(one.Number, 1));
        }

        Assert.Equal(
            [2UL],
            table.PendingEvents.Where(static lockEvent => lockEvent.Kind == LockEventKind.Deadlock)
                .Select(static lockEvent => lockEvent.Request));
        Assert.Equal(TakeDecisions(table), TakeDecisions(joined));
        Assert.Equal(table.Digest, joined.Digest);
    }

    /// <summary>
    /// Removes and returns the table's events, without deadlock descriptions and without the Wanted notifications, which may be repeated to
    /// holders.
    /// </summary>
    private static List<Decision> TakeDecisions(LockTable table)
    {
        var decisions = table.PendingEvents.Where(static lockEvent => lockEvent.Kind != LockEventKind.Wanted)
            .Select(static lockEvent =>
                new Decision(
                    lockEvent.Session, lockEvent.Request, lockEvent.Kind, lockEvent.Mode, lockEvent.Token,
                    System.Convert.ToHexString(lockEvent.Value ?? []), lockEvent.IsInDoubt)).ToList();
        table.PendingEvents.Clear();
        return decisions;
    }

    private static void AssertHoldersAreCompatible(IReadOnlyList<LockEntry> holders)
    {
        foreach (var one in holders)
            Assert.All(
                holders,
                other => Assert.True(
                    one == other || one.SemaphoreSlots > 1 || other.SemaphoreSlots > 1
                    || LockModes.AreCompatible(one.HeldMode!.Value, other.HeldMode!.Value)));
    }

    private static LockTable CloneViaSnapshot(LockTable table)
    {
        var copy = CreateWithSameSettings(table);
        table.BeginSnapshot();
        while (!TransferChunk(table, copy, 100))
        {
            // The table does not change during this transfer.
        }

        return copy;
    }

    private static LockTable CreateWithSameSettings(LockTable table) =>
        new() { LocksPerStepMax = table.LocksPerStepMax, NamesPerSweep = table.NamesPerSweep };

    /// <summary>Transfers the next snapshot chunk. Returns true if it was the last one.</summary>
    private static bool TransferChunk(LockTable table, LockTable copy, int bytes)
    {
        var writer = new StateWriter();
        var isLast = table.WriteSnapshotChunk(writer, bytes);
        var reader = new StateReader(writer.ToArray());
        copy.ReadSnapshotChunk(ref reader);
        Assert.True(reader.IsComplete);
        return isLast;
    }

    private sealed record Decision(
        SessionId Session, ulong Request, LockEventKind Kind, LockMode Mode, ulong Token, string Value, bool IsInDoubt);
}
