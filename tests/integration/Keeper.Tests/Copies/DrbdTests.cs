using Membership.KeeperContract;
using Membership.Namespaces;
using static Membership.Keeper.Tests.Copies.DrbdStandIn;

namespace Membership.Keeper.Tests.Copies;

/// <summary>Tests <c>type: drbd</c> against the recorded answers of DRBD's programs.</summary>
[Trait("Depth", "daemons")]
public class DrbdTests
{
    private const int PeerIsOutdated = 4;

    private static readonly CopyReference Peer = new(2, 22);

    [Fact]
    public async Task Unsafe_settings_fail_the_start_with_the_lines_to_change_and_leave_the_device_alone()
    {
        await using var drbd = await StartAsync();
        drbd["dump.xml"] = drbd["dump.xml"]?.Replace("resource-and-stonith", "resource-only", StringComparison.Ordinal)
            .Replace("value=\"C\"", "value=\"A\"", StringComparison.Ordinal);

        await drbd.StartCopyAsync();

        var stopped = await drbd.Daemon.WaitForStoppedAsync(CopyStart);
        Assert.True(stopped.Failed);
        Assert.Contains("net { protocol C; } disk { fencing resource-and-stonith; }", stopped.Reason, StringComparison.Ordinal);
        Assert.Equal("", drbd["calls"]);
    }

    [Theory]
    [InlineData("UpToDate", CopyState.Idle, true)]
    [InlineData("Consistent", CopyState.Idle, false)]
    [InlineData("Outdated", CopyState.Idle, false)]
    [InlineData("Inconsistent", CopyState.Empty, false)]
    public async Task Only_an_up_to_date_disk_can_be_promoted(string disk, CopyState activity, bool isUsable)
    {
        await using var drbd = await StartAsync();
        (drbd["disk"], drbd["peer"]) = (disk, null);

        await drbd.StartCopyAsync();

        var copy = await drbd.ObserveAsync(static _ => true);
        Assert.Equal((activity, isUsable, Identity), (copy.Activity, copy.IsUsable, copy.Identity));
    }

    [Fact]
    public async Task Copy_with_another_identity_than_the_recorded_one_is_not_promoted()
    {
        await using var drbd = await StartCopyAsync();

        var status = await drbd.PromoteAsync(Identity + 1);

        Assert.False(status.IsPromoted);
        Assert.True((await drbd.Daemon.WaitForStoppedAsync(RoleStart)).Failed);
        Assert.Equal("Secondary", drbd["role"]);
    }

    [Fact]
    public async Task Device_stays_secondary_and_disconnected_from_the_lost_primary_until_the_role_opens()
    {
        await using var drbd = await StartCopyAsync();
        drbd["peer"] = "Primary UpToDate Established";

        Assert.True((await drbd.PromoteAsync()).IsPromoted);
        Assert.Equal(("Secondary", "StandAlone"), (drbd["role"], drbd["connection"]));

        drbd["peer"] = null;
        await drbd.WaitForCopiesAsync();
        await drbd.Daemon.WaitForRunningAsync(RoleStart);
        Assert.Equal(("Primary", "Connecting"), (drbd["role"], drbd["connection"]));
    }

    [Fact]
    public async Task Handler_keeps_writes_frozen_across_a_keeper_restart_until_the_peer_has_left_the_wait_set()
    {
        await using var drbd = await StartPrimaryAsync();
        await drbd.WaitForCopiesAsync(Peer);
        Assert.Equal(Peer, (await drbd.OrderAsync(CopyAction.Verify, Peer)).Verified);

        (drbd["connection"], drbd["peer"]) = ("Connecting", null);
        var handler = drbd.CallHandlerAsync();
        await drbd.RestartKeeperAsync();
        Assert.Empty((await drbd.ObserveAsync(static copy => copy.Activity == CopyState.Primary)).Connected ?? []);
        Assert.False(handler.IsCompleted);

        await drbd.WaitForCopiesAsync();
        Assert.Equal(PeerIsOutdated, await handler);
    }

    [Fact]
    public async Task Handler_refuses_on_a_node_without_the_role()
    {
        await using var drbd = await StartPrimaryAsync();

        await drbd.Daemon.StopResourceAsync("disk", RoleStart);

        Assert.False((await drbd.Daemon.WaitForStoppedAsync(RoleStart)).Failed);
        Assert.Equal("Secondary", drbd["role"]);
        Assert.Equal(1, await drbd.CallHandlerAsync());
    }

    [Fact]
    public async Task Peer_that_is_being_resynchronized_is_not_verified()
    {
        await using var drbd = await StartPrimaryAsync();
        await drbd.WaitForCopiesAsync(Peer);
        (drbd["out-of-sync"], drbd["peer"]) = ("8", "Secondary Inconsistent SyncSource");

        var status = await drbd.OrderAsync(CopyAction.Verify, Peer);

        Assert.Null(status.Verified);
        Assert.Equal([new CopyConnection(2, null, IsCaughtUp: false, LagBytes: 8192)], status.Data.Connected ?? []);
    }

    [Fact]
    public async Task Role_does_not_count_as_stopped_while_the_device_is_in_use()
    {
        await using var drbd = await StartPrimaryAsync();
        drbd["open"] = "";

        await drbd.Daemon.StopResourceAsync("disk", RoleStart);

        var trouble = await drbd.Daemon.WaitForEventAsync<KeeperEvent.Troubled>(static each => each.StartNumber == RoleStart);
        Assert.Contains("Device is held open by someone", trouble.Reason, StringComparison.Ordinal);
        Assert.DoesNotContain(drbd.Daemon.Events, static each => each is KeeperEvent.Stopped);
    }

    [Fact]
    public async Task Expired_lease_demotes_the_device_and_keeps_it_attached()
    {
        await using var drbd = await StartPrimaryAsync();

        drbd.Keeper.Lease.WriteDeadline(0);

        await drbd.Daemon.WaitForStoppedAsync(RoleStart);
        await drbd.Daemon.WaitForStoppedAsync(CopyStart);
        Assert.Equal("Secondary", drbd["role"]);
    }

    [Fact]
    public async Task Resynchronization_reports_its_progress()
    {
        await using var drbd = await StartAsync();
        (drbd["disk"], drbd["out-of-sync"], drbd["peer"]) = ("Inconsistent", "6134", "Primary UpToDate SyncTarget");

        await drbd.StartCopyAsync();

        var copy = await drbd.ObserveAsync(static _ => true);
        Assert.Equal((CopyState.Copying, (byte?)75, false), (copy.Activity, copy.Progress, copy.IsUsable));
    }

    [Fact]
    public async Task Unsafe_live_settings_are_restored_and_the_peer_is_verified_only_over_a_new_connection()
    {
        await using var drbd = await StartPrimaryAsync();
        await drbd.WaitForCopiesAsync(Peer);
        (drbd["protocol"], drbd["fencing"], drbd["calls"]) = ("A", "dont-care", "");

        var refused = await drbd.OrderAsync(CopyAction.Verify, Peer);
        Assert.Equal((null, 0), (refused.Verified, refused.Data.Connected?.Count));
        Assert.Equal(("C", "resource-and-stonith"), (drbd["protocol"], drbd["fencing"]));
        Assert.DoesNotContain("disconnect --force", drbd["calls"], StringComparison.Ordinal);

        await drbd.WaitForCopiesAsync();
        Assert.Contains("disconnect --force\nconnect\n", drbd["calls"], StringComparison.Ordinal);
        await drbd.WaitForCopiesAsync(Peer);
        Assert.Equal(Peer, (await drbd.OrderAsync(CopyAction.Verify, Peer)).Verified);
    }

    [Fact]
    public async Task Skipped_flushes_are_reported_and_the_copy_still_starts()
    {
        await using var drbd = await StartAsync();
        drbd["disk-flushes"] = "no";

        await drbd.StartCopyAsync();

        var copy = await drbd.ObserveAsync(static _ => true);
        Assert.Equal((true, true), (copy.IsUsable, copy.NeedsAttention));
        Assert.EndsWith("disk { disk-flushes yes; }", copy.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Writes_that_a_dead_handler_left_frozen_are_resumed_only_when_the_peer_has_left_the_wait_set()
    {
        await using var drbd = await StartPrimaryAsync();
        await drbd.WaitForCopiesAsync(Peer);
        (drbd["connection"], drbd["peer"], drbd["frozen"]) = ("Connecting", null, "");
        await drbd.WaitForCopiesAsync(Peer);
        Assert.NotNull(drbd["frozen"]);

        await drbd.WaitForCopiesAsync();

        await Eventually.HoldsAsync("the writes are resumed", () => drbd["frozen"] is null);
    }

    [Fact]
    public async Task Connection_that_is_refused_for_its_options_is_no_split_brain_and_is_tried_again()
    {
        await using var drbd = await StartAsync();
        (drbd["refusal"], drbd["peer"]) = ("incompatible after-sb-0pri settings", "Primary UpToDate Established");
        await drbd.StartCopyAsync();

        var refused = await drbd.ObserveAsync(static copy => copy.Detail.EndsWith("after-sb-0pri settings", StringComparison.Ordinal));
        drbd["refusal"] = null;

        Assert.Equal(CopyState.Idle, refused.Activity);
        await drbd.ObserveAsync(static copy => copy.Activity == CopyState.Following);
    }

    [Theory]
    [InlineData("Split-Brain detected but unresolved, dropping connection!", true)]
    [InlineData("Unrelated data, aborting!", false)]
    public async Task Diverged_data_is_reported_and_only_a_rebuild_discards_it(string refusal, bool keepsMetadata)
    {
        await using var drbd = await StartAsync();
        (drbd["refusal"], drbd["peer"]) = (refusal, "Primary UpToDate Established");
        await drbd.StartCopyAsync();
        await drbd.ObserveAsync(static copy => copy.Activity == CopyState.Diverged);

        Assert.Equal(CopyState.Diverged, (await drbd.OrderAsync(CopyAction.Follow, Peer)).Data.Activity);
        Assert.DoesNotContain("discard", drbd["calls"], StringComparison.Ordinal);

        var rebuilt = (await drbd.OrderAsync(CopyAction.Rebuild, Peer)).Data;
        Assert.Equal(("Connected", keepsMetadata), (drbd["connection"], rebuilt.Identity == Identity));
    }

    [Fact]
    public async Task Wiped_disk_has_no_identity_and_gets_a_new_one_only_from_a_rebuild()
    {
        await using var drbd = await StartAsync();
        drbd["metadata"] = null;
        await drbd.StartCopyAsync();
        var failed = await drbd.ObserveAsync(static copy => copy.Activity == CopyState.Failed);
        Assert.Equal(0UL, failed.Identity);
        Assert.Contains("No valid meta data found", failed.Detail, StringComparison.Ordinal);

        Assert.Equal(CopyState.Failed, (await drbd.OrderAsync(CopyAction.Follow, Peer)).Data.Activity);

        var rebuilt = (await drbd.OrderAsync(CopyAction.Rebuild, Peer)).Data;
        Assert.Equal((CopyState.Empty, false), (rebuilt.Activity, rebuilt.IsUsable));
        Assert.DoesNotContain(rebuilt.Identity, new[] { 0UL, Identity });
    }

    [Fact]
    public async Task First_promotion_declares_a_new_disk_up_to_date_and_leaves_it_secondary()
    {
        await using var drbd = await StartAsync();
        (drbd["disk"], drbd["peer"]) = ("Inconsistent", null);
        await drbd.StartCopyAsync();
        await drbd.ObserveAsync(static _ => true);

        var copy = (await drbd.OrderAsync(CopyAction.Claim)).Data;

        Assert.Equal((7UL, true, "Secondary"), (copy.Branch, copy.IsUsable, drbd["role"]));
        Assert.Equal(1, await drbd.CallHandlerAsync());
    }

    private static async Task<DrbdStandIn> StartCopyAsync()
    {
        var drbd = await StartAsync();
        await drbd.StartCopyAsync();
        await drbd.ObserveAsync(static copy => copy.IsUsable);
        return drbd;
    }

    private static async Task<DrbdStandIn> StartPrimaryAsync()
    {
        var drbd = await StartCopyAsync();
        await drbd.PromoteAsync();
        await drbd.WaitForCopiesAsync();
        await drbd.Daemon.WaitForRunningAsync(RoleStart);
        return drbd;
    }
}
