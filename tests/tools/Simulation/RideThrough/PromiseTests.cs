using Membership.Quorum;
using Membership.Totem;
using Membership.Virtual;
using Xunit;

namespace Membership.Simulation.RideThrough;

/// <summary>Tests the rules for giving and using promises that a random history rarely reaches, on three whole nodes.</summary>
public sealed class PromiseTests
{
    private const long Millisecond = 1_000_000, Second = 1000 * Millisecond;

    private readonly SimulatedCluster _world = new(
        new SimulatedClusterOptions { NodeCount = 3, Resources = [new("address", "ip", "{}")] }, 1, new KeyedHashCipherSuite());

    public PromiseTests()
    {
        foreach (var host in _world.Hosts) host.Start(hasDisk: true);
        Advance(5 * Second);
    }

    private SimulatedHost First => _world.Hosts[0];

    private SimulatedHost Third => _world.Hosts[2];

    [Fact]
    public void Idle_ring_needs_no_promises()
    {
        var requests = 0;
        _world.Network.DropFilter = (datagram, _) => KindOf(datagram) == DatagramKind.PromiseRequest && ++requests < 0;

        Advance(10 * Second);

        Assert.Equal(0, requests);
    }

    [Fact]
    public void Promises_keep_the_lease_while_every_token_is_lost()
    {
        _world.Network.DropFilter = static (datagram, _) => KindOf(datagram) is DatagramKind.Token or DatagramKind.CommitToken;

        Assert.False(_world.RunTo(_world.Now + (3 * Second), () => _world.Hosts.Any(static host => !host.Keeper.HasLease)));
    }

    [Fact]
    public void Promise_that_arrives_after_the_expiry_does_not_revive_the_lease()
    {
        _world.Network.DropFilter = static (datagram, _) => KindOf(datagram) is DatagramKind.Token or DatagramKind.CommitToken;
        foreach (var peer in _world.Hosts) _world.Network.ChangeQueueDelay(peer.NodeIndex, First.NodeIndex, 700 * Millisecond);

        Assert.True(_world.RunTo(_world.Now + Second, () => !First.Keeper.HasLease));
        Assert.False(_world.RunTo(_world.Now + Second, () => First.Keeper.HasLease));
    }

    [Fact]
    public void Node_promises_only_within_its_current_view()
    {
        var (third, identity) = (GetLedger(Third), IdentityOf(First));
        Assert.NotNull(third.Promise(Third.LocalTime, identity));
        Assert.Null(third.Promise(Third.LocalTime, identity with { Incarnation = identity.Incarnation + 1 }));

        _world.Network.DropFilter = static (_, _) => true;
        Advance(2 * Second);

        Assert.Null(third.Promise(Third.LocalTime, identity));
    }

    [Fact]
    public void Node_that_lost_its_disk_promises_nothing_until_it_has_been_in_a_primary_view()
    {
        _world.Hosts[1].LosePower();
        Third.Crash();
        Third.Start(hasDisk: false);
        Advance(3 * Second);

        Assert.Equal(2, Third.LastRegularView?.Members.Count);
        Assert.Null(GetLedger(Third).Promise(Third.LocalTime, IdentityOf(First)));
    }

    [Fact]
    public void Promise_names_a_voting_change_only_to_a_node_that_was_absent_during_it()
    {
        var before = GetLedger(First).Promise(First.LocalTime, IdentityOf(Third));
        Third.PauseDaemon(3 * Second);
        Advance(2 * Second);
        First.ChangeQuorum(new QuorumChange.SetVotes(First.Id, 2));
        Advance(4 * Second);

        Assert.Equal(before, GetLedger(First).Promise(First.LocalTime, IdentityOf(_world.Hosts[1])));
        Assert.Equal(before + 1, GetLedger(First).Promise(First.LocalTime, IdentityOf(Third)));
    }

    [Fact]
    public void View_waits_from_the_last_change_of_the_voting_configuration()
    {
        var requestedAt = First.LocalTime;
        First.ChangeQuorum(new QuorumChange.SetVotes(First.Id, 2));
        Advance(Second);

        Third.Crash();
        Advance(Second);

        Assert.InRange(First.Node!.Quorum.LastPromiseOutsideView - requestedAt, TimeSpan.Zero, TimeSpan.FromSeconds(1));
    }

    private static DatagramKind KindOf(SimulatedDatagram datagram) => DatagramInspector.GetKind(datagram.Bytes);

    private static ViewMember IdentityOf(SimulatedHost host) => new(host.Id, host.IncarnationId.ShortId);

    private static PromiseLedger GetLedger(SimulatedHost host) => host.Node!.Promises;

    private void Advance(long duration) => _world.RunTo(_world.Now + duration);
}
