using System.Text;
using System.Threading.Channels;
using Membership.Daemon.Keeper;
using Membership.Failover;
using Membership.Failover.Local;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Replication;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests the commands and the lease that the daemon passes to the keeper.</summary>
public sealed class KeeperLinkTests : IDisposable
{
    private readonly string _file = Path.GetTempFileName();
    private readonly LocalKeeper _keeper = new(null);
    private readonly LeasePage _page;
    private readonly ChannelReader<KeeperCommand> _commands;

    public KeeperLinkTests()
    {
        _keeper.Lease.Attach(_page = LeasePage.Create(_file));
        _commands = _keeper.Commands.Reset();
    }

    public void Dispose()
    {
        _keeper.Dispose();
        File.Delete(_file);
    }

    [Fact]
    public void Virtual_IPs_are_announced_once_per_era_of_a_primary_partition()
    {
        static FailoverState StateInEra(ulong era, bool isPrimary = true) =>
            FailoverState.Unknown with { IsPrimary = isPrimary, Position = new LogPosition(era, 1) };

        foreach (var state in new[]
        {
            StateInEra(4), StateInEra(4), StateInEra(4, isPrimary: false), StateInEra(5), StateInEra(6, isPrimary: false),
        })
            _keeper.Link.AnnounceAddressesIfNewEra(state);

        Assert.Equal([new KeeperCommand.Announce(), new KeeperCommand.Announce()], TakeCommands());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Start_command_carries_the_exclusive_flag_for_the_watchdog(bool isExclusive)
    {
        _keeper.Link.Send(new KeeperCommand.Start("db", 7, "process", "{}", 1000, Exclusive: isExclusive));

        Assert.Equal(isExclusive, Assert.IsType<KeeperCommand.Start>(Assert.Single(TakeCommands())).Exclusive);
    }

    [Fact]
    public void Previous_daemons_lease_is_extended_only_after_the_keepers_resources_are_known()
    {
        _page.WriteDeadline(5);

        _keeper.Lease.Renew(10);
        Assert.Equal(5, _page.ReadDeadline());

        _keeper.Link.KeeperKnown();
        Assert.Equal(10, _page.ReadDeadline());
        _keeper.Lease.Renew(20);
        Assert.Equal(20, _page.ReadDeadline());
    }

    [Theory]
    [InlineData(FenceAction.PowerOff, true, 0L)]
    [InlineData(FenceAction.PowerOff, false, 1L)]
    [InlineData(FenceAction.QueryStatus, false, null)]
    public void Fence_order_is_bound_to_the_lease_unless_it_only_queries(FenceAction action, bool hasLease, long? furtherExpiries)
    {
        _page.WriteDeadline(hasLease ? long.MaxValue : 1);
        var order = new KeeperCommand.FenceOrder(1, 2, action, TimeSpan.FromSeconds(1), IsUrgent: false);

        _keeper.Link.Send(order);

        Assert.Equal(order with { Breaks = _page.ExpiryCount + furtherExpiries }, _keeper.Lease.Bind(order));
        Assert.Empty(TakeCommands());
    }

    [Fact]
    public void Probe_reaches_only_a_connected_keeper_and_is_renumbered_for_it()
    {
        KeeperCommand[] probe = [new KeeperCommand.AddScanTarget("db", "script", "{}"), new KeeperCommand.Scan(7)];

        Array.ForEach(probe, _keeper.Link.Send);
        Assert.Empty(TakeCommands());

        _keeper.Link.OnConnected();
        Array.ForEach(probe, _keeper.Link.Send);
        Assert.Equal([probe[0], new KeeperCommand.Scan(1)], TakeCommands());
    }

    [Fact]
    public void Notification_of_an_agent_names_the_nodes_as_Pacemaker_does()
    {
        NodeId one = new(1), two = new(2), three = new(3);
        RoleStep promote = new(RoleAction.Promote, two);
        var transition = new RoleTransition(1, promote, [new(RoleAction.Start, three), promote], Active: [one, two], Primary: one);

        var order = AgentNotification.AddNodeNames(
            CopyOrderCommands.Create("db", 7, 1, new CopyOrder.Notify(transition)), static node => $"n{node.Value}");

        Assert.True(KeeperJson.TryRead(KeeperJson.SerializeLine(order), out KeeperCommand? sent, out _));
        Assert.Equal(
            "type=pre,operation=promote,demote_uname= ,demote_resource= ,stop_uname= ,stop_resource= ,start_uname=n3,start_resource=db,"
            + "promote_uname=n2,promote_resource=db,active_uname=n1 n2,active_resource=db db,inactive_uname=n3,inactive_resource=db,"
            + "master_uname=n1,master_resource=db,promoted_uname=n1,promoted_resource=db,slave_uname=n2,slave_resource=db,"
            + "unpromoted_uname=n2,unpromoted_resource=db",
            string.Join(',', Assert.IsType<KeeperCommand.OrderCopy>(sent).Notification!.Select(static each => $"{each.Key}={each.Value}")));
    }

    [Fact]
    public void Log_position_keeps_the_field_name_of_earlier_keepers()
    {
        var data = new CopyObservation(CopyState.Empty, Position: new CopyLogPosition(1, 1, 1, IsTimelinePrefix: true));

        var line = KeeperJson.SerializeLine(new KeeperEvent.CopyObserved("db", 7, data));

        Assert.Contains("\"was_replica\":true", Encoding.UTF8.GetString(line), StringComparison.Ordinal);
    }

    private List<KeeperCommand> TakeCommands()
    {
        List<KeeperCommand> taken = [];
        while (_commands.TryRead(out var command)) taken.Add(command);
        return taken;
    }
}
