using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Dlm.Tests;

/// <summary>
/// Compares the lock table with a frozen copy from the first release that had locks (folder Earlier). Both run in one cluster during a
/// rolling upgrade, so they must produce the same grants, refusals, deadlock cycles and snapshot bytes. The frozen table searches for a
/// deadlock from scratch for each waiter, so it also serves as a simple reference for <see cref="DeadlockDetector"/>.
/// </summary>
public sealed class OlderReleaseCompatibilityTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Current_and_older_lock_tables_produce_the_same_events_and_snapshots(int seed)
    {
        var (generator, current, earlier) =
            (new LockInputGenerator(seed), new LockInputGenerator.CurrentLockTableAdapter(), new OlderReleaseTable());
        for (int count = 0, deadlocks = 0; count < 30_000 || deadlocks < 500; count++)
        {
            var applyInput = generator.NextInput();
            applyInput(current);
            applyInput(earlier);
            deadlocks += current.Locks.PendingEvents.Count(static lockEvent => lockEvent.DeadlockDescription is not null);
            Assert.True(
                ToComparable([.. earlier.Table.News.Select(WithCurrentWording)]).SequenceEqual(ToComparable(current.Locks.PendingEvents)),
                $"after {count} events, {generator.LastOperation}: {string.Join("; ", current.Locks.PendingEvents)} instead of "
                + $"{string.Join("; ", earlier.Table.News)}");
            current.Locks.PendingEvents.Clear();
            earlier.Table.News.Clear();
            if (count % 1000 > 0) continue;
            Assert.Equal((earlier.Table.Digest, earlier.Table.Count), (current.Locks.Digest, current.Locks.EntryCount));
            Assert.Equal(
                SnapshotBytes(earlier.Table.BeginCopy, earlier.Table.WritePiece),
                SnapshotBytes(current.Locks.BeginSnapshot, current.Locks.WriteSnapshotChunk));
        }
    }

    private static byte[] SnapshotBytes(Action begin, Func<StateWriter, int, bool> write)
    {
        begin();
        var writer = new StateWriter();
        while (!write(writer, int.MaxValue))
        {
            // One chunk holds the whole snapshot.
        }

        return writer.ToArray();
    }

    /// <summary>
    /// Translates the frozen table's deadlock description into the current wording. The locks and nodes in it stay the same.
    /// </summary>
    private static LockEvent WithCurrentWording(LockEvent lockEvent) => lockEvent with
    {
        DeadlockDescription = lockEvent.DeadlockDescription?
            .Replace(" is with a program of node ", " is held by a client on node ", StringComparison.Ordinal)
            .Replace(" is with this program", " is held by this client", StringComparison.Ordinal),
    };

    /// <summary>
    /// Projects events for comparison. If one operation finds several deadlocks, only the first description is compared, because only that
    /// one is guaranteed to follow the shortest cycle.
    /// </summary>
    private static IEnumerable<object> ToComparable(List<LockEvent> events)
    {
        var first = events.Find(static one => one.DeadlockDescription is not null).DeadlockDescription;
        return events.Select(one =>
            (object)(one.Session, one.Request, one.Kind, one.Mode, one.Token, Convert.ToHexString(one.Value ?? []), one.IsInDoubt,
                one.Kind == LockEventKind.Deadlock ? first : null));
    }

    private sealed class OlderReleaseTable : LockInputGenerator.ITable
    {
        public Earlier.LockTable Table { get; set; } = new();

        public void BeginView(
            LogPosition position,
            IEnumerable<KeyValuePair<NodeId, ulong>> members,
            IReadOnlySet<SessionId> sessions,
            IReadOnlySet<SessionId> interrupted,
            bool earlierLeasesExpired) => Table.BeginView(position, members, sessions, interrupted, earlierLeasesExpired);

        public void OnEarlierLeasesExpired(LogPosition position) => Table.Cleared(position);

        public void OnIndefinitePartition(LogPosition position) => Table.Parted(position);

        public void Apply(LogPosition position, NodeId sender, LockOperation operation) => Table.Apply(position, sender, operation);
    }
}
