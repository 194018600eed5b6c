using System.Net;
using Membership.Keeper.Routers;
using Membership.KeeperContract;

namespace Membership.Keeper.Tests;

public sealed class RouterElectionTests
{
    private static readonly VirtualRouterSpec Spec = new(RouterProtocol.Vrrp3, 51, 128, 1000, [new("gw", "10.0.0.100")], []);

    private readonly RouterElection _election = new(Spec);

    public RouterElectionTests() => _election.OnListening(At(0));

    [Theory]
    [InlineData(null, true, 3500)]
    [InlineData(128, true, 100)]
    [InlineData(100, true, 100)]
    [InlineData(100, false, 3600)]
    [InlineData(0, false, 600)]
    [InlineData(200, true, 3600)]
    public void Start_waits_for_silence_unless_the_master_is_a_node_or_can_be_preempted(int? priority, bool preempt, int startMs)
    {
        _election.Spec = Spec with { Preempt = preempt };

        if (priority is { } heard) Hear(100, heard);

        Assert.Equal(At(startMs), _election.BlockedUntil);
    }

    [Fact]
    public void Only_the_resignation_of_the_master_itself_ends_the_wait_after_the_skew_time()
    {
        Hear(100, 200);
        Hear(200, 0, host: 8);
        Assert.NotNull(_election.FindMaster(At(200)));

        Hear(300, 0);

        Assert.Equal(At(800), _election.BlockedUntil);
    }

    [Theory]
    [InlineData(true, 3, false)]
    [InlineData(true, 5, true)]
    [InlineData(false, 9, false)]
    public void Tie_between_masters_goes_to_the_greater_address_if_it_lasts(bool winsTie, int advertisements, bool yields)
    {
        BecomeMaster();

        for (var count = 1; count <= advertisements; count++) Hear(5000 + (1000 * count), 128, winsTie: winsTie);

        Assert.Equal(yields ? RouterPhase.Yielding : RouterPhase.Master, _election.Phase);
    }

    [Fact]
    public void Equal_router_that_keeps_the_address_is_the_master_until_it_falls_silent()
    {
        Assert.False(_election.TryDeferToEqual(At(0)));
        Hear(100, 128);

        Assert.True(_election.TryDeferToEqual(At(200)));
        Hear(1100, 128);
        Assert.Equal(At(4600), _election.BlockedUntil);

        Hear(5000, 128);
        Assert.Null(_election.FindMaster(At(5000)));
    }

    [Theory]
    [InlineData(RouterProtocol.Vrrp3, "10.0.0.100", true)]
    [InlineData(RouterProtocol.Vrrp3, "10.0.0.102", false)]
    [InlineData(RouterProtocol.Vrrp2, "10.0.0.100", false)]
    public void Only_version_3_follows_a_router_with_partly_other_addresses(RouterProtocol protocol, string first, bool isFollowed)
    {
        var identity = new RouterIdentity(Spec with { Protocol = protocol }, password: null);
        var heard = new Advertisement(IPAddress.Parse("10.0.0.9"), protocol, 200, 1000)
        {
            IsMulticast = true,
            Addresses = [IPAddress.Parse(first), IPAddress.Parse("10.0.0.101")],
        };

        Assert.Equal(isFollowed, identity.FindMismatch(heard) is null);
        Assert.StartsWith(
            "uses the addresses", identity.FindMismatch(heard) ?? identity.FindToleratedMismatch(heard), StringComparison.Ordinal);
    }

    [Fact]
    public void Master_is_displaced_only_when_all_addresses_are_active()
    {
        Hear(100, 100);

        _election.OnAddressesChanged(At(110), hasFirst: true, hasAll: false);
        Assert.Equal(RouterAction.None, _election.OnTick(At(150)));
        _election.OnAddressesChanged(At(160), hasFirst: true, hasAll: true);

        Assert.Equal(RouterAction.Advertise, _election.OnTick(At(160)));
    }

    [Fact]
    public void Addresses_stay_for_the_overlap_after_a_better_advertisement()
    {
        BecomeMaster();

        Hear(5900, 200);
        Hear(6000, 200);

        Assert.Equal([RouterAction.None, RouterAction.Release], [_election.OnTick(At(6099)), _election.OnTick(At(6100))]);
    }

    [Fact]
    public void Resignation_waits_for_a_successor_but_not_forever()
    {
        BecomeMaster();

        Assert.True(_election.TryResign(At(5100)));
        Assert.Equal(At(7100), _election.Deadline);
        Hear(5700, 100);

        Assert.Equal(At(5900), _election.Deadline);
    }

    [Fact]
    public void Flood_of_worse_advertisements_is_answered_ten_times_a_second()
    {
        BecomeMaster();

        var answers = Enumerable.Range(5001, 1000).Count(time =>
        {
            Hear(time, 1);
            return _election.OnTick(At(time)) == RouterAction.Advertise;
        });

        Assert.Equal(10, answers);
    }

    [Theory]
    [InlineData(RouterProtocol.Vrrp2, "10.0.0.100")]
    [InlineData(RouterProtocol.Carp, "10.0.0.100")]
    [InlineData(RouterProtocol.Carp, "fd00::100")]
    public void Advertisement_matches_only_its_own_password_and_no_message_shows_it(RouterProtocol protocol, string address)
    {
        var (spec, ip) = (Spec with { Protocol = protocol, Addresses = [new("gw", address)] }, IPAddress.Parse(address));
        var identity = new RouterIdentity(spec, "sesame");

        var heard = Advertisement.TryParse(identity.BuildPacket(128, ip, RouterPacket.GetGroup(ip.AddressFamily), true), out _);

        Assert.NotNull(heard);
        Assert.Null(identity.FindMismatch(heard));
        Assert.Matches("^uses another password(?!.*(sesame|hunter))", new RouterIdentity(spec, "hunter").FindMismatch(heard));
    }

    private static TimeSpan At(int milliseconds) => TimeSpan.FromMilliseconds(milliseconds);

    private void Hear(int time, int priority, byte host = 9, bool winsTie = false) => _election.OnAdvertisement(
        At(time), new Advertisement(new IPAddress([10, 0, 0, host]), RouterProtocol.Vrrp3, priority, 1000), winsTie);

    private void BecomeMaster()
    {
        _election.OnAddressesChanged(At(5000), hasFirst: true, hasAll: true);
        Assert.Equal(RouterAction.Advertise, _election.OnTick(At(5000)));
    }
}
