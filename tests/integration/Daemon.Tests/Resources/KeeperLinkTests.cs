using Membership.Daemon.Resources;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Replication;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests the commands and the lease that the daemon passes to the keeper.</summary>
public sealed class ResourceFeedTests
{
    [Fact]
    public void Virtual_IPs_are_announced_once_per_era_of_a_primary_partition()
    {
        var file = Path.GetTempFileName();
        try
        {
            using var feed = new ResourceOutputRouter(LeasePage.Create(file));
            var commands = feed.ResetCommandQueue();
            FailoverState StateInEra(ulong era, bool isPrimary = true) =>
                FailoverState.Unknown with { IsPrimary = isPrimary, Position = new LogPosition(era, 1) };

            foreach (var state in new[]
            {
                StateInEra(4), StateInEra(4), StateInEra(4, isPrimary: false), StateInEra(5), StateInEra(6, isPrimary: false),
            })
                feed.AnnounceAddressesIfNewEra(state);

            Assert.True(commands.TryRead(out var first) && commands.TryRead(out _));
            Assert.IsType<KeeperCommand.Announce>(first);
            Assert.False(commands.TryRead(out _));
        }
        finally
        {
            File.Delete(file);
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Start_command_carries_the_exclusive_flag_for_the_watchdog(bool isExclusive)
    {
        using var feed = new ResourceOutputRouter(null);
        var commands = feed.ResetCommandQueue();

        feed.Send(new KeeperCommand.Start("db", 7, "process", "{}", 1000, Exclusive: isExclusive));

        Assert.True(commands.TryRead(out var command));
        Assert.Equal(isExclusive, Assert.IsType<KeeperCommand.Start>(command).Exclusive);
    }

    [Fact]
    public void Previous_daemons_lease_is_extended_only_after_the_keepers_resources_are_known()
    {
        var file = Path.GetTempFileName();
        try
        {
            var page = LeasePage.Create(file);
            page.WriteDeadline(5);
            using var feed = new ResourceOutputRouter(page);

            feed.RecordLeaseRenewal(10);
            Assert.Equal(5, page.ReadDeadline());

            feed.KeeperKnown();
            Assert.Equal(10, page.ReadDeadline());
            feed.RecordLeaseRenewal(20);
            Assert.Equal(20, page.ReadDeadline());
        }
        finally
        {
            File.Delete(file);
        }
    }
}
