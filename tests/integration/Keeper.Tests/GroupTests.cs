using Membership.KeeperContract;
using Membership.Linux;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Checks that the keeper removes a resource's cgroup once its processes have exited.</summary>
public class GroupTests
{
    private const int Starts = 40;

    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(20);

    [GroupFact]
    public async Task No_group_of_a_start_is_left()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        for (var hold = 1UL; hold <= Starts; hold++) await daemon.StartScriptAsync($"web{hold}", hold, "sleep 1000 & sleep 0.05");

        await Eventually.HoldsAsync("all resources stop", Deadline, () => daemon.Told.OfType<KeeperEvent.Stopped>().Count() == Starts);

        await Eventually.HoldsAsync("their cgroups be removed", Deadline, () => Left($"membership-{keeper.Id}-").Length == 0, () => string.Join(' ', Left($"membership-{keeper.Id}-")));
    }

    [GroupFact]
    public async Task What_a_killed_keeper_left_empty_is_removed_by_the_next_one()
    {
        await using var keeper = await KeeperRun.StartAsync();
        var group = ControlGroup.TryCreate("membership-", 1)!;   // the test is skipped where cgroups are unavailable
        var abandoned = Path.Combine(Path.GetDirectoryName(group.Path)!, $"membership-{int.MaxValue}-1");
        Directory.CreateDirectory(abandoned);

        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();

        await Eventually.HoldsAsync("the abandoned cgroup be removed", Deadline, () => !Directory.Exists(abandoned));
        Assert.True(Directory.Exists(group.Path));   // this cgroup stays, because the process that created it is alive
        group.Remove();
    }

    private static string[] Left(string name)
    {
        var group = ControlGroup.TryCreate("membership-look-", 1)!;   // the test is skipped where cgroups are unavailable
        group.Remove();
        return Directory.GetDirectories(Path.GetDirectoryName(group.Path)!, $"{name}*");
    }
}
