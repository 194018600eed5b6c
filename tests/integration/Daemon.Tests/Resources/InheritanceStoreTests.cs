using Membership.Daemon.Keeper;
using Membership.Failover;
using Membership.Failover.Fencing;
using Membership.Failover.Local;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Node;
using Membership.Totem;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests what a daemon finds of its predecessor's memory.</summary>
public sealed class InheritanceStoreTests : IDisposable
{
    private const long Second = 1_000_000_000;

    private static readonly byte[] Boot = new byte[24];
    private static readonly Absence[] Confirmed = [new(new NodeId(1), 7), new(new NodeId(3), ulong.MaxValue) { IsDeparture = true }];

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("membership-inheritance-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public void Everything_is_inherited_once_and_with_times_on_the_new_daemons_clock()
    {
        Leave();

        var (inherited, endedAt) = Start(secondsLater: 2);

        Assert.True(inherited is { HasBeenQuorate: true, AreRecordsCurrent: true });
        Assert.Equal(Confirmed, inherited.Confirmed);
        Assert.Equal((new Instant(-2 * Second), new Instant(-12 * Second)), (endedAt, inherited.Fencing.StartedAt));
        Assert.Equal(CreatePeer(-12 * Second), Assert.Single(inherited.Fencing.Peers));
        Assert.Equal(new Attendance(5, 6), Assert.Single(inherited.Views.LastViews).Value);
        Assert.Equal(Instant.Never, inherited.Views.UnprovenAt);
        Assert.Same(Inheritance.None, Start(secondsLater: 3).Inherited);
    }

    [Fact]
    public void Nothing_is_inherited_after_a_boot()
    {
        Leave();

        Assert.Same(Inheritance.None, Start(secondsLater: 2, boot: InheritanceStore.GetHostBootId()).Inherited);
    }

    [Theory]
    [InlineData(2, false, false, true)]
    [InlineData(2, true, true, true)]
    [InlineData(121, true, false, false)]
    public void Less_is_inherited_after_the_lease(int secondsLater, bool needsMajority, bool inheritsQuorum, bool knowsPeers)
    {
        Leave();

        var inherited = Start(secondsLater, isLeaseValid: false, needsMajority).Inherited;

        Assert.Equal((inheritsQuorum, false), (inherited.HasBeenQuorate, inherited.AreRecordsCurrent));
        Assert.Empty(inherited.Confirmed);
        Assert.Equal((knowsPeers, knowsPeers), (inherited.Fencing.Peers.Count > 0, inherited.Views.LastViews.Count > 0));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(4)]
    [InlineData(66)]
    [InlineData(70)]
    public void Damaged_page_or_another_format_leaves_nothing(int offset)
    {
        Leave();
        var path = Path.Combine(_directory.FullName, InheritanceStore.FileName);
        var bytes = File.ReadAllBytes(path);
        bytes[offset] ^= 0x7f;
        File.WriteAllBytes(path, bytes);

        Assert.Same(Inheritance.None, Start(secondsLater: 2).Inherited);
    }

    [Fact]
    public void Files_of_release_0_3_0_are_read_once_and_prevail_over_an_older_page()
    {
        Leave();
        var (page, lease) = (new byte[4096], new byte[4096]);
        BitConverter.TryWriteBytes(page, -2);   // the count, which is negative with a departure
        (page[64], page[72], page[80], page[82], page[88], lease[48]) = (1, 7, 3, 1, 9, 1);
        File.WriteAllBytes(Path.Combine(_directory.FullName, "confirmed-down"), page);
        File.WriteAllBytes(KeeperDirectory.GetLeasePath(_directory.FullName), lease);

        var inherited = Start(secondsLater: 2).Inherited;

        Assert.True(inherited is { HasBeenQuorate: true, AreRecordsCurrent: false, Fencing.Peers: [] });
        Assert.Equal([Confirmed[0], Confirmed[1] with { Id = 9 }], inherited.Confirmed);
        Assert.Same(Inheritance.None, Start(secondsLater: 3).Inherited);
    }

    private static PeerMemory CreatePeer(long origin) => new(
        new NodeId(2), IsMet: true, new PairRanks(NodeRank.Owner, NodeRank.Unable),
        new Partition(new(origin + 1), TimeSpan.FromSeconds(12), TimeSpan.FromSeconds(5), new(origin + 2), new(origin + 3)), "fence_ipmi");

    /// <summary>Writes the page of a daemon that ran from the host's second 1000 to 1010.</summary>
    private void Leave()
    {
        var inheritance = new Inheritance
        {
            HasBeenQuorate = true,
            AreRecordsCurrent = true,
            Confirmed = Confirmed,
            Views = new ViewMemory([new(new NodeId(2), new Attendance(5, 6))], Instant.Never),
            Fencing = new FencingMemory(default, Instant.Never, [CreatePeer(0)]),
        };
        using var store = new InheritanceStore(_directory.FullName, Boot, isLeaseValid: false);
        InheritancePage.Write(store.Page, inheritance, new Instant(Second), new HostClock(1000 * Second));
        InheritancePage.Stamp(store.Page, new Instant(10 * Second), new HostClock(1000 * Second));
    }

    private (Inheritance Inherited, Instant EndedAt) Start(
        int secondsLater, bool isLeaseValid = true, bool needsMajority = false, byte[]? boot = null)
    {
        using var store = new InheritanceStore(_directory.FullName, boot ?? Boot, isLeaseValid);
        return (store.Predecessor with { Clock = new HostClock((1010 + secondsLater) * Second) }).Inherit(default, needsMajority);
    }
}
