using Grpc.Core;
using Membership.Failover;
using Membership.Grpc.Errors;

namespace Membership.Requests;

/// <summary>Resolves the resource name in a request.</summary>
public static class ResourceLookup
{
    /// <summary>
    /// Returns the resource or the copy of that name, or all copies of the clone, after their primary role if they have one. Copies whose
    /// node is unavailable come last, because no command has an effect on them yet.
    /// </summary>
    /// <exception cref="RpcException">There is no such resource.</exception>
    public static List<ResourceStatus> Find(IReadOnlyList<ResourceStatus> resources, string name)
    {
        var named = resources.Where(resource => resource.Spec.Name == name || resource.Spec.CopyOf == name).ToList();
        if (named.Exists(static resource => !resource.IsRemoved)) named.RemoveAll(static resource => resource.IsRemoved);
        if (named.Count > 0) return [.. named.OrderBy(static resource => resource.Code == ReasonCodes.NodeUnavailable)];
        var known = resources.Count == 0
            ? "no resources are configured"
            : $"known resources: {string.Join(", ", resources.Select(static resource => resource.Spec.ConfiguredName).Distinct())}";
        throw RichError.Of(StatusCode.NotFound, "RESOURCE_NOT_FOUND", $"resource {name} not found; {known}.", ("resource", name))
            .ToException();
    }
}
