using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>
/// Marks a test that creates network namespaces or mounts. Where that is not possible, the test is skipped with the reason.
/// </summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class NetworkFactAttribute : FactAttribute
{
    public NetworkFactAttribute() => Skip = NamespaceTestRequirements.DescribeMissing("bash", "timeout", "setpriv", "unshare");
}

/// <inheritdoc cref="NetworkFactAttribute"/>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class NetworkTheoryAttribute : TheoryAttribute
{
    public NetworkTheoryAttribute() => Skip = NamespaceTestRequirements.DescribeMissing("bash", "timeout", "setpriv", "unshare");
}
