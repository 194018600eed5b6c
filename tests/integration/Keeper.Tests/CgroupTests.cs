using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Checks that the keeper removes a resource's cgroup once its processes have exited.</summary>
[Trait("Depth", "daemons")]
public class CgroupTests
{
    private const int StartCount = 40;

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [CgroupFact]
    public async Task No_cgroup_remains_after_resources_have_exited()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        for (var hold = 1UL; hold <= StartCount; hold++) await daemon.StartShellProcessAsync($"web{hold}", hold, "sleep 1000 & sleep 0.05");

        await Eventually.HoldsAsync(
            "all resources stop", WaitTimeout, () => daemon.Events.OfType<KeeperEvent.Stopped>().Count() == StartCount);

        await Eventually.HoldsAsync(
            "their cgroups be removed", WaitTimeout, () => ListCgroups(keeper).Length == 0,
            () => string.Join(' ', ListCgroups(keeper)));
    }

    [CgroupFact]
    public async Task Restarted_keeper_removes_empty_cgroups_left_by_a_dead_keeper()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        var inUse = Directory.CreateDirectory(Path.Combine(GetCgroupPath(keeper), $"membership-{Environment.ProcessId}-1")).FullName;
        var abandoned = Path.Combine(GetCgroupPath(keeper), $"membership-{int.MaxValue}-1");
        Directory.CreateDirectory(abandoned);

        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();

        await Eventually.HoldsAsync("the abandoned cgroup be removed", WaitTimeout, () => !Directory.Exists(abandoned));
        Assert.True(Directory.Exists(inUse));   // this cgroup stays, because the process that created it is alive
    }

    private static string[] ListCgroups(KeeperHarness keeper) =>
        Directory.GetDirectories(GetCgroupPath(keeper), $"membership-{keeper.ProcessId}-*");

    // Not null, because the tests are skipped where cgroups are unavailable.
    private static string GetCgroupPath(KeeperHarness keeper) => keeper.Cgroup!.Path;
}
