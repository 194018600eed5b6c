using Membership.Linux;

namespace Membership.Keeper.Tests;

/// <summary>Marks a test that needs cgroup v2. If no cgroup can be created, the test is skipped with the reason.</summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class CgroupFactAttribute : FactAttribute
{
    private static readonly string? Missing = DescribeMissing();

    public CgroupFactAttribute() => Skip = Missing;

    private static string? DescribeMissing()
    {
        if (ControlGroup.TryCreate("membership-look-") is not { } group) return "this user cannot create a cgroup (v2) on this host";
        var canKill = File.Exists(group.KillFilePath);
        group.Remove();
        return canKill ? null : "cgroup.kill requires Linux 5.14 or later";
    }
}
