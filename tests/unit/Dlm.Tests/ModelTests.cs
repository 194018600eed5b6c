using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Tests;

namespace Membership.Dlm.Tests;

/// <summary>Compares the lock table with the reference model <see cref="ReferenceLockModel"/> over random operations.</summary>
public sealed class ModelTests
{
    private const int SessionCount = 6;
    private static readonly NodeId Node = new(1);

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Lock_table_matches_the_reference_model_over_random_operations(int seed)
    {
        var operations = SeedCount.Choose(brief: 100_000, deep: 500_000);
        var random = new Random(seed);
        var (table, model) = (NewTable(), new ReferenceLockModel());
        var (request, step, tokens) = (0UL, 0UL, new Dictionary<string, ulong>());
        for (var count = 0; count < operations; count++)
        {
            var operation = RandomOperation(random, model, ref request);
            table.Apply(new LogPosition(7, ++step), Node, operation);
            model.Apply(operation);
            foreach (var lockEvent in table.PendingEvents.Where(
                static lockEvent => lockEvent is { Kind: LockEventKind.Granted, Mode: LockMode.Exclusive }))
            {
                if (table.Find(lockEvent.Session, lockEvent.Request) is not { SemaphoreSlots: 1, Queue: var queue }) continue;
                Assert.True(lockEvent.Token > tokens.GetValueOrDefault(queue.Name)
                    || lockEvent.Token == table.Find(lockEvent.Session, lockEvent.Request)!.FencingToken);
                tokens[queue.Name] = lockEvent.Token;
            }

            table.PendingEvents.Clear();
            if (count % 50 == 0) AssertSame(table, model);
            if (count % 1000 == 0) Assert.False(model.HasDeadlock());
            if (count % 5000 == 0) table = CloneViaSnapshot(table, random, model, ref request, ref step);
        }

        AssertSame(table, model);
        Assert.True(model.DeadlockCount > operations / 1000);
    }

    private static LockTable NewTable()
    {
        var table = new LockTable();
        table.BeginView(
            new LogPosition(7, 0), [KeyValuePair.Create(Node, 1UL)], new HashSet<SessionId>(), new HashSet<SessionId>(),
            earlierLeasesExpired: true, new HashSet<NodeId>());
        return table;
    }

    /// <summary>
    /// Builds the table of a joining member: transfers a snapshot while the original keeps changing, then applies the operations that were
    /// ordered in the meantime.
    /// </summary>
    private static LockTable CloneViaSnapshot(LockTable table, Random random, ReferenceLockModel model, ref ulong request, ref ulong step)
    {
        var (copy, digest, isLast) = (new LockTable(), table.Digest, false);
        var concurrentOperations = new List<LockOperation>();
        table.BeginSnapshot();
        while (!isLast)
        {
            var writer = new StateWriter();
            isLast = table.WriteSnapshotChunk(writer, random.Next(1, 200));
            var reader = new StateReader(writer.ToArray());
            copy.ReadSnapshotChunk(ref reader);
            Assert.True(reader.IsComplete);
            concurrentOperations.Add(RandomOperation(random, model, ref request));
            table.Apply(new LogPosition(7, ++step), Node, concurrentOperations[^1]);
            model.Apply(concurrentOperations[^1]);
        }

        Assert.Equal(digest, copy.Digest);
        copy.BeginView(
            new LogPosition(7, 0), [KeyValuePair.Create(Node, 1UL)],
            Enumerable.Range(0, SessionCount).Select(number => new SessionId(Node, 1, (uint)number)).ToHashSet(), new HashSet<SessionId>(),
            earlierLeasesExpired: true, new HashSet<NodeId>());
        var first = step - (ulong)concurrentOperations.Count;
        foreach (var operation in concurrentOperations) copy.Apply(new LogPosition(7, ++first), Node, operation);
        Assert.Equal((table.Digest, table.EntryCount), (copy.Digest, copy.EntryCount));
        return copy;
    }

    private static LockOperation RandomOperation(Random random, ReferenceLockModel model, ref ulong request)
    {
        var mode = (LockMode)random.Next(6);
        var waits = random.Next(5) > 0;
        if (model.Rows.Count == 0 || (model.Rows.Count < 24 && random.Next(2) == 0))
        {
            var session = (uint)random.Next(SessionCount);
            if (random.Next(10) > 0) return RandomAcquire(random, model, session, ++request, mode, waits);
            var first = ++request;
            return new LockOperation.AcquireBatch(
                session,
                [
                    RandomAcquire(random, model, session, first, mode, waits) with { FirstRequestOfWorkUnit = 0 },
                    RandomAcquire(random, model, session, ++request, mode, waits) with { FirstRequestOfWorkUnit = first },
                ]);
        }

        var row = model.Rows[random.Next(model.Rows.Count)];
        return random.Next(100) switch
        {
            < 2 => new LockOperation.Close(row.Session),
            < 30 => new LockOperation.Convert(row.Session, row.Request, mode, waits),
            < 40 => new LockOperation.Use(row.Session, row.Request),
            < 50 => new LockOperation.Write(row.Session, row.Request, [(byte)random.Next(1, 255)]),
            _ => new LockOperation.Release(row.Session, row.Request),
        };
    }

    private static LockOperation.Acquire RandomAcquire(
        Random random, ReferenceLockModel model, uint session, ulong request, LockMode mode, bool waits)
    {
        var workUnitRow = random.Next(2) == 0 ? model.Rows.FirstOrDefault(row => row.Session == session) : null;
        var name = random.Next(5);
        return name == 4
            ? new LockOperation.Acquire(session, request, "slots", LockMode.Exclusive, waits, Slots: 3)
            : new LockOperation.Acquire(
                session, request, $"name {name}", mode, waits, IsCached: random.Next(2) == 0,
                FirstRequestOfWorkUnit: workUnitRow?.WorkUnit.First ?? 0);
    }

    private static void AssertSame(LockTable table, ReferenceLockModel model)
    {
        var expected = model.Rows.Select(row => $"{row.Name} {row.Session} {row.Request} {row.HeldMode} {row.RequestedMode}")
            .Order(StringComparer.Ordinal);
        var entries = table.Queues.SelectMany(queue => queue.Holders.All.Concat(queue.Waiters.All))
            .Select(entry => $"{entry.Queue.Name} {entry.Owner.Id.Number} {entry.RequestNumber} {entry.HeldMode} {entry.WantedMode}");
        Assert.Equal(expected, entries.Order(StringComparer.Ordinal));
    }
}
