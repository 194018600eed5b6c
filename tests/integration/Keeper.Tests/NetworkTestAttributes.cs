using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>A test that makes network namespaces or mounts; where that is not possible it is skipped and says so.</summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class NetworkFactAttribute : FactAttribute
{
    public NetworkFactAttribute() => Skip = Requirements.Missing("bash", "timeout", "setpriv", "unshare");
}

/// <inheritdoc cref="NetworkFactAttribute"/>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class NetworkTheoryAttribute : TheoryAttribute
{
    public NetworkTheoryAttribute() => Skip = Requirements.Missing("bash", "timeout", "setpriv", "unshare");
}
