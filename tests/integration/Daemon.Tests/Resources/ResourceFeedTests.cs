using Membership.Daemon.Resources;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Replication;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests the commands and the lease that the daemon passes to the keeper.</summary>
public sealed class ResourceFeedTests
{
    [Fact]
    public void Addresses_are_announced_once_in_each_view_that_decides()
    {
        var file = Path.GetTempFileName();
        try
        {
            using var feed = new ResourceFeed(LeasePage.Create(file));
            var orders = feed.ResetCommandQueue();
            FailoverState In(ulong era, bool isPrimary = true) => FailoverState.Unknown with { IsPrimary = isPrimary, Place = new LogPosition(era, 1) };

            foreach (var state in new[] { In(4), In(4), In(4, isPrimary: false), In(5), In(6, isPrimary: false) }) feed.AnnounceAddressesIfNewEra(state);

            Assert.True(orders.TryRead(out var first) && orders.TryRead(out _));
            Assert.IsType<KeeperCommand.Announce>(first);
            Assert.False(orders.TryRead(out _));
        }
        finally
        {
            File.Delete(file);
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_start_says_whether_it_must_never_run_twice_for_the_watchdog_of_the_machine(bool isExclusive)
    {
        using var feed = new ResourceFeed(null);
        var orders = feed.ResetCommandQueue();

        feed.Start(new ResourceSpec("db", "process", "{}") { Exclusive = isExclusive }, 7);

        Assert.True(orders.TryRead(out var order));
        Assert.Equal(isExclusive, Assert.IsType<KeeperCommand.Start>(order).Exclusive);
    }

    [Fact]
    public void The_lease_of_an_earlier_daemon_is_extended_only_once_the_node_knows_what_the_keeper_holds()
    {
        var file = Path.GetTempFileName();
        try
        {
            var page = LeasePage.Create(file);
            page.Write(5);
            using var feed = new ResourceFeed(page);

            feed.LeaseRenewed(10);
            Assert.Equal(5, page.Read());

            feed.StartExtendingLease();
            Assert.Equal(10, page.Read());
            feed.LeaseRenewed(20);
            Assert.Equal(20, page.Read());
        }
        finally
        {
            File.Delete(file);
        }
    }
}
