using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Dlm.Tests;

/// <summary>
/// Compares the lock table with a frozen copy from the first release that had locks (folder Earlier). Both run in one cluster during a rolling upgrade, so they must produce the same grants, refusals, deadlock cycles and snapshot bytes. The frozen table searches for a deadlock from scratch for each waiter, so it also serves as a simple reference for <see cref="DeadlockDetector"/>.
/// </summary>
public sealed class EarlierTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Every_daemon_of_a_cluster_gives_the_same_locks(int seed)
    {
        var (world, now, earlier) = (new DrawnWorld(seed), new DrawnWorld.Table(), new Before());
        for (int count = 0, circles = 0; count < 30_000 || circles < 500; count++)
        {
            var happens = world.Draw();
            happens(now);
            happens(earlier);
            circles += now.Locks.Events.Count(static news => news.DeadlockDescription is not null);
            Assert.True(Told([.. earlier.Table.News.Select(WithCurrentWording)]).SequenceEqual(Told(now.Locks.Events)), $"after {count} events, {world.Last}: {string.Join("; ", now.Locks.Events)} instead of {string.Join("; ", earlier.Table.News)}");
            now.Locks.Events.Clear();
            earlier.Table.News.Clear();
            if (count % 1000 > 0) continue;
            Assert.Equal((earlier.Table.Digest, earlier.Table.Count), (now.Locks.Digest, now.Locks.Count));
            Assert.Equal(CopyOf(earlier.Table.BeginCopy, earlier.Table.WritePiece), CopyOf(now.Locks.BeginSnapshot, now.Locks.WriteChunk));
        }
    }

    private static byte[] CopyOf(Action begin, Func<StateWriter, int, bool> write)
    {
        begin();
        var writer = new StateWriter();
        while (!write(writer, int.MaxValue))
        {
            // One chunk holds the whole snapshot.
        }

        return writer.ToArray();
    }

    /// <summary>Translates the frozen table's deadlock description into the current wording. The locks and nodes in it stay the same.</summary>
    private static LockEvent WithCurrentWording(LockEvent lockEvent) => lockEvent with
    {
        DeadlockDescription = lockEvent.DeadlockDescription?
            .Replace(" is with a program of node ", " is held by a client on node ", StringComparison.Ordinal)
            .Replace(" is with this program", " is held by this client", StringComparison.Ordinal),
    };

    /// <summary>Projects events for comparison. If one operation finds several deadlocks, only the first description is compared, because only that one is guaranteed to follow the shortest cycle.</summary>
    private static IEnumerable<object> Told(List<LockEvent> news)
    {
        var first = news.Find(static one => one.DeadlockDescription is not null).DeadlockDescription;
        return news.Select(one => (object)(one.Session, one.Request, one.Kind, one.Mode, one.Token, Convert.ToHexString(one.Value ?? []), one.IsInDoubt, one.Kind == LockEventKind.Deadlock ? first : null));
    }

    private sealed class Before : DrawnWorld.ITable
    {
        public Earlier.LockTable Table { get; set; } = new();

        public void BeginView(LogPosition place, IEnumerable<KeyValuePair<NodeId, ulong>> members, IReadOnlySet<SessionId> sessions, IReadOnlySet<SessionId> interrupted, bool isClear) => Table.BeginView(place, members, sessions, interrupted, isClear);

        public void Cleared(LogPosition place) => Table.Cleared(place);

        public void Parted(LogPosition place) => Table.Parted(place);

        public void Apply(LogPosition place, NodeId sender, LockOperation operation) => Table.Apply(place, sender, operation);
    }
}
