using Membership.Links;
using Membership.Replication;

namespace Membership.Dlm.Tests;

/// <summary>
/// Tests the work that one operation causes on every node when clients contend for locks. The work is counted in steps, not timed.
/// </summary>
public sealed class CostTests
{
    private static readonly NodeId Node = new(1);
    private readonly LockTable _table = new();
    private ulong _step;

    public CostTests() =>
        _table.BeginView(
            new LogPosition(1, 0), [KeyValuePair.Create(Node, 1UL)], new HashSet<SessionId>(), new HashSet<SessionId>(),
            earlierLeasesExpired: true, new HashSet<NodeId>());

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Acquiring_a_batch_of_contended_locks_takes_a_linear_number_of_steps(bool isWaitedFor)
    {
        const int clients = 8;
        for (var client = 1u; client <= clients; client++)
        {
            if (isWaitedFor)
            {
                // Another client is already waiting for this work unit, so the unit could be part of a deadlock.
                Apply(new LockOperation.Acquire(client, 1, $"own {client}", LockMode.Exclusive, Waits: true));
                Apply(new LockOperation.Acquire(100 + client, 1, $"own {client}", LockMode.Exclusive, Waits: true));
            }

            var requests = Enumerable.Range(2, LockOperation.BatchLocksMax)
                .Select(number =>
                    new LockOperation.Acquire(
                        client, (ulong)number, $"account {number}", LockMode.Exclusive, Waits: true,
                        FirstRequestOfWorkUnit: isWaitedFor ? 1UL : number == 2 ? 0 : 2UL));
            var steps = Apply(new LockOperation.AcquireBatch(client, [.. requests]));
            Assert.InRange(steps, 0, 4 * LockOperation.BatchLocksMax * (isWaitedFor ? clients : 1));
        }

        Assert.Equal(
            (clients - 1) * LockOperation.BatchLocksMax,
            _table.Queues.Where(static queue => queue.Name.StartsWith("account", StringComparison.Ordinal))
                .Sum(static queue => queue.Waiters.All.Count()));
    }

    [Fact]
    public void Using_a_cached_lock_that_causes_a_thousand_deadlocks_takes_a_linear_number_of_steps()
    {
        const uint cachingClient = 1, other = 2;
        Apply(new LockOperation.Acquire(cachingClient, 1, "kept", LockMode.Exclusive, Waits: true, IsCached: true));
        Apply(new LockOperation.AcquireBatch(
            other,
            [
                .. Enumerable.Range(1, LockOperation.BatchLocksMax)
                    .Select(number =>
                        new LockOperation.Acquire(
                            other, (ulong)number, $"account {number}", LockMode.Exclusive, Waits: true,
                            FirstRequestOfWorkUnit: number == 1 ? 0 : 1UL)),
            ]));
        Apply(new LockOperation.Acquire(other, 5000, "kept", LockMode.Exclusive, Waits: true, FirstRequestOfWorkUnit: 1));
        Apply(new LockOperation.AcquireBatch(
            cachingClient,
            [
                .. Enumerable.Range(2, LockOperation.BatchLocksMax)
                    .Select(number =>
                        new LockOperation.Acquire(
                            cachingClient, (ulong)number, $"account {number - 1}", LockMode.Exclusive, Waits: true,
                            FirstRequestOfWorkUnit: 1)),
            ]));
        _table.PendingEvents.Clear();

        var steps = Apply(new LockOperation.Use(cachingClient, 1));

        Assert.Equal(LockOperation.BatchLocksMax, _table.PendingEvents.Count(static lockEvent => lockEvent.Kind == LockEventKind.Deadlock));
        Assert.InRange(steps, 0, 10 * LockOperation.BatchLocksMax);
    }

    /// <summary>
    /// The requesting work unit holds a lock that the holder of all the requested locks is waiting for, so every request would cause a
    /// deadlock.
    /// </summary>
    [Fact]
    public void Refusing_a_batch_of_deadlocking_requests_takes_a_linear_number_of_steps()
    {
        const int clients = 5;
        Apply(new LockOperation.Acquire(1, 1, "own", LockMode.Exclusive, Waits: true));
        for (var client = 2u; client < 2 + clients; client++) Apply(CreateBatch(client, 2, 0));
        Apply(new LockOperation.Acquire(2, 5000, "own", LockMode.Exclusive, Waits: true, FirstRequestOfWorkUnit: 2));
        _table.PendingEvents.Clear();

        var steps = Apply(CreateBatch(1, 2, 1));

        Assert.Equal(LockOperation.BatchLocksMax, _table.PendingEvents.Count(static lockEvent => lockEvent.Kind == LockEventKind.Deadlock));
        Assert.InRange(steps, 0, 20 * clients * LockOperation.BatchLocksMax);
    }

    [Fact]
    public void Locks_of_a_large_closed_session_are_granted_to_waiters_in_bounded_sweeps()
    {
        const int count = 30_000;
        foreach (var client in (uint[])[1, 2])
        {
            for (var first = 1; first < count; first += LockOperation.BatchLocksMax)
                Apply(CreateBatch(client, first, first == 1 ? 0 : 1UL, $"item {first}"));
        }

        _table.PendingEvents.Clear();
        Assert.InRange(Apply(new LockOperation.Close(1)), 0, 10);
        Assert.True(_table.IsSweeping);
        Assert.Empty(_table.PendingEvents);   // locks that are not swept yet still count as held
        for (var operations = 0; _table.IsSweeping; operations++)
        {
            Assert.InRange(operations, 0, 2 * count / _table.NamesPerSweep);
            Assert.InRange(Apply(new LockOperation.Sweep()), 0, 20 * _table.NamesPerSweep);
        }

        Assert.Equal(count, _table.PendingEvents.Count(static lockEvent => lockEvent.Kind == LockEventKind.Granted));
        Assert.Equal(count, _table.EntryCount);
    }

    [Fact]
    public void Many_readers_queued_behind_a_writer_are_granted_in_bounded_sweeps()
    {
        const uint count = 25_000;
        for (var client = 0u; client <= count; client++)
            Apply(new LockOperation.Acquire(client, 1, "settings", client == 0 ? LockMode.Exclusive : LockMode.ProtectedRead, Waits: true));
        _table.PendingEvents.Clear();
        Assert.InRange(Apply(new LockOperation.Release(0, 1)), 0, 3 * _table.LocksPerStepMax);
        for (var operations = 0; _table.IsSweeping; operations++)
        {
            Assert.InRange(operations, 0, 5);
            Assert.InRange(Apply(new LockOperation.Sweep()), 0, 10 * _table.LocksPerStepMax);
        }

        Assert.Equal((int)count, _table.PendingEvents.Count(static lockEvent => lockEvent.Kind == LockEventKind.Granted));
    }

    private static LockOperation.AcquireBatch CreateBatch(uint client, int first, ulong workUnit, string name = "account") =>
        new(
            client,
            [
                .. Enumerable.Range(first, LockOperation.BatchLocksMax)
                    .Select(number =>
                        new LockOperation.Acquire(
                            client, (ulong)number, $"{name} {number}", LockMode.Exclusive, Waits: true,
                            FirstRequestOfWorkUnit: number == first ? workUnit : workUnit > 0 ? workUnit : (ulong)first)),
            ]);

    private long Apply(LockOperation operation)
    {
        var before = _table.EntryVisitCount;
        _table.Apply(new LogPosition(1, ++_step), Node, operation);
        return _table.EntryVisitCount - before;
    }
}
