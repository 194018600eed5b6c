using Membership.Linux;

namespace Membership.Keeper.Tests;

/// <summary>Marks a test that needs cgroup v2. If no cgroup can be created, the test is skipped with the reason.</summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class CgroupFactAttribute : FactAttribute
{
    public CgroupFactAttribute()
    {
        var group = ControlGroup.TryCreate("membership-look-");
        if (group is null) Skip = "this user cannot create a cgroup (v2) on this host";
        else if (!File.Exists(group.KillFilePath)) Skip = "cgroup.kill requires Linux 5.14 or later";
        group?.Remove();
    }
}
