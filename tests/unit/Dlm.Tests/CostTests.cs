using Membership.Links;
using Membership.Replication;

namespace Membership.Dlm.Tests;

/// <summary>Tests the work that one operation causes on every node when clients contend for locks. The work is counted in steps, not timed.</summary>
public sealed class CostTests
{
    private static readonly NodeId Node = new(1);
    private readonly LockTable _table = new();
    private ulong _step;

    public CostTests() => _table.BeginView(new LogPosition(1, 0), [KeyValuePair.Create(Node, 1UL)], new HashSet<SessionId>(), new HashSet<SessionId>(), earlierLeasesExpired: true, new HashSet<NodeId>());

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Who_asks_for_a_thousand_names_that_others_want_too_looks_at_each_place_a_few_times(bool isWaitedFor)
    {
        const int programs = 8;
        for (var program = 1u; program <= programs; program++)
        {
            if (isWaitedFor)
            {
                // Another client is already waiting for this work unit, so the unit could be part of a deadlock.
                Apply(new LockOperation.Acquire(program, 1, $"own {program}", LockMode.Exclusive, Waits: true));
                Apply(new LockOperation.Acquire(100 + program, 1, $"own {program}", LockMode.Exclusive, Waits: true));
            }

            var asked = Enumerable.Range(2, LockOperation.BatchLocksMax).Select(number => new LockOperation.Acquire(program, (ulong)number, $"account {number}", LockMode.Exclusive, Waits: true, FirstRequestOfWorkUnit: isWaitedFor ? 1UL : number == 2 ? 0 : 2UL));
            var steps = Apply(new LockOperation.AcquireBatch(program, [.. asked]));
            Assert.InRange(steps, 0, 4 * LockOperation.BatchLocksMax * (isWaitedFor ? programs : 1));
        }

        Assert.Equal((programs - 1) * LockOperation.BatchLocksMax, _table.Queues.Where(static queue => queue.Name.StartsWith("account", StringComparison.Ordinal)).Sum(static queue => queue.Waiting.All.Count()));
    }

    [Fact]
    public void Who_uses_a_lock_that_closes_a_thousand_circles_looks_at_each_place_a_few_times()
    {
        const uint keeper = 1, other = 2;
        Apply(new LockOperation.Acquire(keeper, 1, "kept", LockMode.Exclusive, Waits: true, IsCached: true));
        Apply(new LockOperation.AcquireBatch(other, [.. Enumerable.Range(1, LockOperation.BatchLocksMax).Select(number => new LockOperation.Acquire(other, (ulong)number, $"account {number}", LockMode.Exclusive, Waits: true, FirstRequestOfWorkUnit: number == 1 ? 0 : 1UL))]));
        Apply(new LockOperation.Acquire(other, 5000, "kept", LockMode.Exclusive, Waits: true, FirstRequestOfWorkUnit: 1));
        Apply(new LockOperation.AcquireBatch(keeper, [.. Enumerable.Range(2, LockOperation.BatchLocksMax).Select(number => new LockOperation.Acquire(keeper, (ulong)number, $"account {number - 1}", LockMode.Exclusive, Waits: true, FirstRequestOfWorkUnit: 1))]));
        _table.Events.Clear();

        var steps = Apply(new LockOperation.Use(keeper, 1));

        Assert.Equal(LockOperation.BatchLocksMax, _table.Events.Count(static news => news.Kind == LockEventKind.Deadlock));
        Assert.InRange(steps, 0, 10 * LockOperation.BatchLocksMax);
    }

    /// <summary>The requesting work unit holds a lock that the holder of all the requested locks is waiting for, so every request would cause a deadlock.</summary>
    [Fact]
    public void Who_is_refused_a_thousand_names_looks_at_each_place_a_few_times()
    {
        const int programs = 5;
        Apply(new LockOperation.Acquire(1, 1, "own", LockMode.Exclusive, Waits: true));
        for (var program = 2u; program < 2 + programs; program++) Apply(Names(program, 2, 0));
        Apply(new LockOperation.Acquire(2, 5000, "own", LockMode.Exclusive, Waits: true, FirstRequestOfWorkUnit: 2));
        _table.Events.Clear();

        var steps = Apply(Names(1, 2, 1));

        Assert.Equal(LockOperation.BatchLocksMax, _table.Events.Count(static news => news.Kind == LockEventKind.Deadlock));
        Assert.InRange(steps, 0, 20 * programs * LockOperation.BatchLocksMax);
    }

    [Fact]
    public void What_a_program_with_many_locks_leaves_is_given_to_others_by_and_by()
    {
        const int count = 30_000;
        _table.ProtocolVersion = 1;
        foreach (var program in (uint[])[1, 2])
        {
            for (var first = 1; first < count; first += LockOperation.BatchLocksMax) Apply(Names(program, first, first == 1 ? 0 : 1UL, $"item {first}"));
        }

        _table.Events.Clear();
        Assert.InRange(Apply(new LockOperation.Close(1)), 0, 10);
        Assert.True(_table.IsSweeping);
        Assert.Empty(_table.Events);   // locks that are not swept yet still count as held
        for (var operations = 0; _table.IsSweeping; operations++)
        {
            Assert.InRange(operations, 0, 2 * count / _table.NamesPerSweep);
            Assert.InRange(Apply(new LockOperation.Sweep()), 0, 20 * _table.NamesPerSweep);
        }

        Assert.Equal(count, _table.Events.Count(static news => news.Kind == LockEventKind.Granted));
        Assert.Equal(count, _table.Count);
    }

    [Fact]
    public void Many_readers_behind_a_writer_get_their_turn_by_and_by()
    {
        const uint count = 25_000;
        _table.ProtocolVersion = 1;
        for (var program = 0u; program <= count; program++) Apply(new LockOperation.Acquire(program, 1, "settings", program == 0 ? LockMode.Exclusive : LockMode.ProtectedRead, Waits: true));
        _table.Events.Clear();
        Assert.InRange(Apply(new LockOperation.Release(0, 1)), 0, 3 * _table.LocksPerStepMax);
        for (var operations = 0; _table.IsSweeping; operations++)
        {
            Assert.InRange(operations, 0, 5);
            Assert.InRange(Apply(new LockOperation.Sweep()), 0, 10 * _table.LocksPerStepMax);
        }

        Assert.Equal((int)count, _table.Events.Count(static news => news.Kind == LockEventKind.Granted));
    }

    private static LockOperation.AcquireBatch Names(uint program, int first, ulong work, string name = "account") =>
        new(program, [.. Enumerable.Range(first, LockOperation.BatchLocksMax).Select(number => new LockOperation.Acquire(program, (ulong)number, $"{name} {number}", LockMode.Exclusive, Waits: true, FirstRequestOfWorkUnit: number == first ? work : work > 0 ? work : (ulong)first))]);

    private long Apply(LockOperation operation)
    {
        var before = _table.Steps;
        _table.Apply(new LogPosition(1, ++_step), Node, operation);
        return _table.Steps - before;
    }
}
