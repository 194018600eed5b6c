using Membership.KeeperContract;
using Membership.Linux;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Checks that the keeper removes a resource's cgroup once its processes have exited.</summary>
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
            "their cgroups be removed", WaitTimeout, () => ListCgroups($"membership-{keeper.ProcessId}-").Length == 0,
            () => string.Join(' ', ListCgroups($"membership-{keeper.ProcessId}-")));
    }

    [CgroupFact]
    public async Task Restarted_keeper_removes_empty_cgroups_left_by_a_dead_keeper()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        var group = ControlGroup.TryCreate("membership-", 1)!;   // the test is skipped where cgroups are unavailable
        var abandoned = Path.Combine(Path.GetDirectoryName(group.Path)!, $"membership-{int.MaxValue}-1");
        Directory.CreateDirectory(abandoned);

        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();

        await Eventually.HoldsAsync("the abandoned cgroup be removed", WaitTimeout, () => !Directory.Exists(abandoned));
        Assert.True(Directory.Exists(group.Path));   // this cgroup stays, because the process that created it is alive
        group.Remove();
    }

    private static string[] ListCgroups(string prefix)
    {
        var group = ControlGroup.TryCreate("membership-look-", 1)!;   // the test is skipped where cgroups are unavailable
        group.Remove();
        return Directory.GetDirectories(Path.GetDirectoryName(group.Path)!, $"{prefix}*");
    }
}
