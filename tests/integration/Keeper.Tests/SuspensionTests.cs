using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Checks what the keeper does with a resource from the expiry of the lease until its grant is confirmed.</summary>
[Trait("Depth", "daemons")]
public class SuspensionTests
{
    private const long LongGraceMs = 600_000;
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [CgroupFact]
    public async Task Frozen_process_continues_when_it_is_resumed()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        await SuspendAsync(keeper, daemon, LeaseExpiryAction.Freeze, LongGraceMs);
        var processes = keeper.ListResourceProcesses();
        Assert.True(IsFrozen(keeper));

        keeper.GrantLease(TimeSpan.FromMinutes(1));
        await daemon.Connection.SendAsync(new KeeperCommand.Resume("web", 1, keeper.Lease.ExpiryCount), CancellationToken.None);
        await daemon.WaitForEventAsync<KeeperEvent.Resumed>();

        Assert.False(IsFrozen(keeper));
        Assert.NotEmpty(processes.Intersect(keeper.ListResourceProcesses()));
        Assert.Empty(daemon.Events.OfType<KeeperEvent.Stopped>());
    }

    [CgroupFact]
    public async Task Frozen_process_is_killed_without_running_again()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        await SuspendAsync(keeper, daemon, LeaseExpiryAction.Freeze, LongGraceMs);

        await daemon.StopResourceAsync("web", 1);
        await daemon.WaitForStoppedAsync(1);

        Assert.Empty(keeper.ListResourceProcesses());
        Assert.False(File.Exists(GetTermFile(keeper)));
    }

    [Fact]
    public async Task Resource_that_keeps_running_is_stopped_in_order_after_the_grace()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        await SuspendAsync(keeper, daemon, LeaseExpiryAction.Run, graceMs: 1000);

        Assert.True((await daemon.WaitForStoppedAsync(1)).LeaseEnded);
        Assert.True(File.Exists(GetTermFile(keeper)));
    }

    [Fact]
    public async Task Restarted_keeper_keeps_a_resource_without_a_limit_although_there_is_no_lease()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using (var first = await keeper.ConnectDaemonAsync()) await SuspendAsync(keeper, first, LeaseExpiryAction.Run, graceMs: null);

        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();

        var held = Assert.Single((await daemon.WaitForEventAsync<KeeperEvent.Inventory>()).Resources);
        Assert.True(held is { State: RunState.Running, Policy: { Action: LeaseExpiryAction.Run, GraceMs: null } });
        Assert.NotEmpty(keeper.ListResourceProcesses());
        await daemon.StopResourceAsync("web", 1);
        await daemon.WaitForStoppedAsync(1);
    }

    private static async Task SuspendAsync(KeeperHarness keeper, FakeDaemonConnection daemon, LeaseExpiryAction action, long? graceMs)
    {
        var ready = Path.Combine(keeper.Directory, "ready");
        await daemon.StartShellProcessAsync("web", 1, $"trap 'touch {GetTermFile(keeper)}; exit' TERM; touch {ready}; sleep 1000 & wait");
        await daemon.WaitForRunningAsync(1);
        await Eventually.HoldsAsync("the process handle SIGTERM", WaitTimeout, () => File.Exists(ready));
        var policy = new LeaseExpiryPolicy(action, graceMs, Guarded: action == LeaseExpiryAction.Run, []);
        await daemon.Connection.SendAsync(new KeeperCommand.SetExpiryPolicy("web", 1, policy), CancellationToken.None);
        await daemon.WaitForEventAsync<KeeperEvent.ExpiryPolicySet>();
        keeper.GrantLease(TimeSpan.FromMilliseconds(1));
        await daemon.WaitForEventAsync<KeeperEvent.Suspended>();
    }

    private static string GetTermFile(KeeperHarness keeper) => Path.Combine(keeper.Directory, "terminated");

    private static bool IsFrozen(KeeperHarness keeper) =>
        Directory.GetFiles(keeper.Cgroup!.Path, "cgroup.freeze", SearchOption.AllDirectories).Any(static file =>
            File.ReadAllText(file) == "1\n");
}
