using Membership.Keeper.Processes;

namespace Membership.Keeper.Tests;

/// <summary>A test that needs groups of the kernel (cgroup v2); where none can be made it is skipped and says so.</summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class GroupFactAttribute : FactAttribute
{
    public GroupFactAttribute()
    {
        var group = ControlGroup.TryCreate("membership-look-");
        if (group is null) Skip = "this user can make no group of cgroup v2 here";
        else if (!File.Exists(group.KillFile)) Skip = "groups are killed at one blow from Linux 5.14 on";
        group?.Remove();
    }
}
