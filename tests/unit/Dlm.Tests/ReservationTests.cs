using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Dlm.Tests;

/// <summary>Tests a lock that a client of node 1 holds under a restart lease, while a client of node 2 waits for it.</summary>
public sealed class ReservationTests
{
    private static readonly SessionId Holder = new(new NodeId(1), 10, 1);
    private static readonly SessionId Successor = new(new NodeId(1), 11, 7);
    private static readonly SessionId Waiter = new(new NodeId(2), 20, 1);

    private LockTable _table = new();
    private LogPosition _position;

    public ReservationTests()
    {
        BeginView(earlierLeasesExpired: true, Holder, Waiter);
        Apply(Holder, new LockOperation.Acquire(1, 1, "orders", LockMode.Exclusive, Waits: true));
        Apply(Waiter, new LockOperation.Acquire(1, 1, "orders", LockMode.Exclusive, Waits: true));
        Apply(Holder, new LockOperation.AnnounceRestart(15_000, [1]));
    }

    private bool IsWaiterServed => _table.Find(Waiter, 1)?.HeldMode is not null;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Lock_is_reassigned_only_after_the_restart_lease_and_all_ordinary_leases(bool earlierLeasesExpired)
    {
        BeginView(earlierLeasesExpired, Waiter);
        Assert.False(IsWaiterServed);

        Apply(Waiter, new LockOperation.EndRestartLease(DaemonRunId.Of(Holder)));

        Assert.Equal(earlierLeasesExpired, IsWaiterServed);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Lost_session_frees_a_reclaimed_lock_only_if_its_client_gave_up_the_restart_lease(bool hasGivenUp)
    {
        Reclaim(earlierLeasesExpired: true);
        if (hasGivenUp) Apply(Successor, new LockOperation.EndReservation(Successor.Number));

        Apply(Successor, new LockOperation.Close(Successor.Number, IsLost: true));

        Assert.Equal(hasGivenUp, IsWaiterServed);
    }

    [Fact]
    public void Release_of_a_reclaimed_lock_proves_nothing_about_absent_nodes()
    {
        Reclaim(earlierLeasesExpired: false);

        Apply(Successor, new LockOperation.Release(Successor.Number, 1));

        Assert.False(IsWaiterServed);
    }

    [Fact]
    public void Session_that_is_revoked_during_the_restart_cannot_reclaim()
    {
        BeginView(earlierLeasesExpired: true, Waiter);
        Apply(Waiter, new LockOperation.Revoke(Holder.Number, Holder.Node, Holder.Incarnation));

        Reclaim(earlierLeasesExpired: true);

        Assert.Empty(_table.LocksOf(Successor));
        Assert.False(IsWaiterServed);
    }

    [Fact]
    public void Another_node_cannot_take_over_a_reserved_lock()
    {
        Apply(Waiter, new LockOperation.Reclaim(2, Holder));
        Apply(Waiter, new LockOperation.Resume(3, Holder));

        Assert.True(_table.IsReserved(Holder));
    }

    [Fact]
    public void Snapshot_has_the_reservation_as_of_its_start()
    {
        var (writer, digest) = (new StateWriter(), _table.Digest);
        _table.BeginSnapshot();
        Apply(Holder, new LockOperation.EndReservation(Holder.Number));

        Assert.True(_table.WriteSnapshotChunk(writer, int.MaxValue));
        var reader = new StateReader(writer.ToArray());
        _table = new LockTable();
        _table.ReadSnapshotChunk(ref reader);

        Assert.Equal((true, digest), (_table.IsReserved(Holder), _table.Digest));
    }

    [Fact]
    public void Locks_of_an_ended_chosen_lease_are_freed_although_its_session_began_another()
    {
        var profile = new ClientProfile(new ClientDescription("host", 1, "program", ""), []);
        var describe = new LockOperation.Describe(Successor.Number, profile, 20_000, LeasesMax: 10);
        BeginView(earlierLeasesExpired: true, Successor, Waiter);
        Apply(Successor, describe);
        Apply(Successor, new LockOperation.Acquire(Successor.Number, 1, "invoices", LockMode.Exclusive, Waits: true));
        Apply(Successor, new LockOperation.Close(Successor.Number, IsLost: true));
        BeginView(earlierLeasesExpired: false, Successor, Waiter);
        Apply(Waiter, new LockOperation.EndLease(Successor));
        Apply(Successor, describe);
        Apply(Successor, new LockOperation.Close(Successor.Number, IsLost: true));
        Assert.NotNull(_table.Find("invoices"));

        _table.OnEarlierLeasesExpired(_position with { Step = _position.Step + 1 });

        Assert.Null(_table.Find("invoices"));
    }

    private void Reclaim(bool earlierLeasesExpired)
    {
        BeginView(earlierLeasesExpired, Successor, Waiter);
        Apply(Successor, new LockOperation.Reclaim(Successor.Number, Holder));
    }

    private void BeginView(bool earlierLeasesExpired, params SessionId[] sessions) =>
        _table.BeginView(
            _position = new LogPosition(_position.Era + 1, 0),
            sessions.Select(static session => KeyValuePair.Create(session.Node, session.Incarnation)), sessions.ToHashSet(),
            new HashSet<SessionId>(), earlierLeasesExpired, new HashSet<NodeId>());

    private void Apply(SessionId sender, LockOperation operation) =>
        _table.Apply(
            _position = _position with { Step = _position.Step + 1 }, sender.Node,
            Assert.IsAssignableFrom<LockOperation>(LockOperation.Read(operation.ToBytes())));
}
