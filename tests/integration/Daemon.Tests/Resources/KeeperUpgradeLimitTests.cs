using Membership.Daemon.Keeper;
using Membership.KeeperContract;
using Membership.Quorum;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests when the local keeper holds back an upgrade of the protocol version.</summary>
public sealed class KeeperUpgradeLimitTests
{
    private readonly KeeperUpgradeLimit _limit = new();

    [Fact]
    public void Keeper_that_never_responds_holds_the_upgrade_back_only_until_it_counts_as_unresponsive()
    {
        Assert.Equal(ProtocolVersions.Oldest, _limit.Highest);

        _limit.OnUnresponsive();

        Assert.Null(_limit.Highest);
    }

    [Fact]
    public void Old_keeper_holds_the_upgrade_back_until_a_new_one_connects()
    {
        _limit.OnConnected(new KeeperEvent.Inventory([], "1"));
        _limit.OnUnresponsive();
        Assert.Equal(ProtocolVersions.Oldest, _limit.Highest);

        _limit.OnConnected(KeeperEvent.Inventory.Create([], "2", watchdogMs: 0, hasRouters: false));

        Assert.Null(_limit.Highest);
    }
}
