using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Dlm.Tests;

/// <summary>Compares the lock table with the reference model <see cref="NaiveLocks"/> over random operations.</summary>
public sealed class ModelTests
{
    private const int Sessions = 6;
    private static readonly NodeId Node = new(1);

    [Theory]
    [InlineData(1, 500_000, 0)]
    [InlineData(2, 500_000, 1)]
    public void The_table_gives_locks_as_the_plainest_reading_of_the_rules_does(int seed, int operations, uint rules)
    {
        var random = new Random(seed);
        var (table, naive) = (NewTable(rules), new NaiveLocks { Rules = rules });
        var (request, step, tokens) = (0UL, 0UL, new Dictionary<string, ulong>());
        for (var count = 0; count < operations; count++)
        {
            var operation = Draw(random, naive, ref request);
            table.Apply(new LogPosition(7, ++step), Node, operation);
            naive.Do(operation);
            foreach (var news in table.Events.Where(static news => news is { Kind: LockEventKind.Granted, Mode: LockMode.Exclusive }))
            {
                if (table.Find(news.Session, news.Request) is not { Slots: 1, Queue: var queue }) continue;
                Assert.True(news.Token > tokens.GetValueOrDefault(queue.Name) || news.Token == table.Find(news.Session, news.Request)!.Token);
                tokens[queue.Name] = news.Token;
            }

            table.Events.Clear();
            if (count % 50 == 0) AssertSame(table, naive);
            if (count % 1000 == 0) Assert.False(naive.HasCircle());
            if (count % 5000 == 0) table = Copy(table, random, naive, ref request, ref step);
        }

        AssertSame(table, naive);
        Assert.True(naive.Circles > operations / 1000);
    }

    private static LockTable NewTable(uint rules)
    {
        var table = new LockTable { ProtocolVersion = rules };
        table.BeginView(new LogPosition(7, 0), [KeyValuePair.Create(Node, 1UL)], new HashSet<SessionId>(), new HashSet<SessionId>(), earlierLeasesExpired: true, new HashSet<NodeId>());
        return table;
    }

    /// <summary>Builds the table of a joining member: transfers a snapshot while the original keeps changing, then applies the operations that were ordered in the meantime.</summary>
    private static LockTable Copy(LockTable table, Random random, NaiveLocks naive, ref ulong request, ref ulong step)
    {
        var (copy, digest, isLast) = (new LockTable { ProtocolVersion = table.ProtocolVersion }, table.Digest, false);
        var meanwhile = new List<LockOperation>();
        table.BeginSnapshot();
        while (!isLast)
        {
            var writer = new StateWriter { ProtocolVersion = table.ProtocolVersion };
            isLast = table.WriteChunk(writer, random.Next(1, 200));
            var reader = new StateReader(writer.ToArray()) { ProtocolVersion = table.ProtocolVersion };
            copy.ReadChunk(ref reader);
            Assert.True(reader.IsComplete);
            meanwhile.Add(Draw(random, naive, ref request));
            table.Apply(new LogPosition(7, ++step), Node, meanwhile[^1]);
            naive.Do(meanwhile[^1]);
        }

        Assert.Equal(digest, copy.Digest);
        copy.BeginView(new LogPosition(7, 0), [KeyValuePair.Create(Node, 1UL)], Enumerable.Range(0, Sessions).Select(number => new SessionId(Node, 1, (uint)number)).ToHashSet(), new HashSet<SessionId>(), earlierLeasesExpired: true, new HashSet<NodeId>());
        var first = step - (ulong)meanwhile.Count;
        foreach (var operation in meanwhile) copy.Apply(new LogPosition(7, ++first), Node, operation);
        Assert.Equal((table.Digest, table.Count), (copy.Digest, copy.Count));
        return copy;
    }

    private static LockOperation Draw(Random random, NaiveLocks naive, ref ulong request)
    {
        var mode = (LockMode)random.Next(6);
        var waits = random.Next(5) > 0;
        if (naive.Rows.Count == 0 || (naive.Rows.Count < 24 && random.Next(2) == 0))
        {
            var session = (uint)random.Next(Sessions);
            if (random.Next(10) > 0) return Ask(random, naive, session, ++request, mode, waits);
            var first = ++request;
            return new LockOperation.AcquireBatch(session, [Ask(random, naive, session, first, mode, waits) with { FirstRequestOfWorkUnit = 0 }, Ask(random, naive, session, ++request, mode, waits) with { FirstRequestOfWorkUnit = first }]);
        }

        var row = naive.Rows[random.Next(naive.Rows.Count)];
        return random.Next(100) switch
        {
            < 2 => new LockOperation.Close(row.Session),
            < 30 => new LockOperation.Convert(row.Session, row.Request, mode, waits),
            < 40 => new LockOperation.Use(row.Session, row.Request),
            < 50 => new LockOperation.Write(row.Session, row.Request, [(byte)random.Next(1, 255)]),
            _ => new LockOperation.Release(row.Session, row.Request),
        };
    }

    private static LockOperation.Acquire Ask(Random random, NaiveLocks naive, uint session, ulong request, LockMode mode, bool waits)
    {
        var besides = random.Next(2) == 0 ? naive.Rows.FirstOrDefault(row => row.Session == session) : null;
        var name = random.Next(5);
        return name == 4
            ? new LockOperation.Acquire(session, request, "slots", LockMode.Exclusive, waits, Slots: 3)
            : new LockOperation.Acquire(session, request, $"name {name}", mode, waits, IsCached: random.Next(2) == 0, FirstRequestOfWorkUnit: besides?.Work.First ?? 0);
    }

    private static void AssertSame(LockTable table, NaiveLocks naive)
    {
        var expected = naive.Rows.Select(row => $"{row.Name} {row.Session} {row.Request} {row.Held} {row.Wanted}").Order(StringComparer.Ordinal);
        var entries = table.Queues.SelectMany(queue => queue.Holders.All.Concat(queue.Waiting.All)).Select(entry => $"{entry.Queue.Name} {entry.Owner.Id.Number} {entry.Request} {entry.Held} {entry.Wanted}");
        Assert.Equal(expected, entries.Order(StringComparer.Ordinal));
    }
}
