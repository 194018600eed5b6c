using Membership.Namespaces;

namespace Membership.Keeper.Tests.Mounts;

/// <summary>Marks a test that mounts a loop device. Where that is not possible, the test is skipped with the reason.</summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class MountFactAttribute : FactAttribute
{
    /// <param name="type">The file system type that the test creates.</param>
    /// <param name="needs">A further file that the test needs.</param>
    public MountFactAttribute(string type = "ext4", string? needs = null)
    {
        (Type, Needs) = (type, needs);
        Skip = LoopDevice.DescribeMissing(type) ?? (needs is null || Path.Exists(needs) ? null : $"this host has no {needs}");
    }

    public string Type { get; }

    public string? Needs { get; }
}

/// <inheritdoc cref="MountFactAttribute"/>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class MountTheoryAttribute : TheoryAttribute
{
    public MountTheoryAttribute() => Skip = LoopDevice.DescribeMissing() ?? NamespaceTestRequirements.DescribeMissing("python3");
}
