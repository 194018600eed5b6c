using Membership.Failover;
using Membership.ResourceTypes;

namespace Membership.Virtual;

/// <summary>The things behind the resources' names, which a scenario supplies and through which it watches the keepers.</summary>
public interface IServiceModel
{
    /// <summary>Returns the claims that only a keeper can resolve.</summary>
    IReadOnlyList<ResourceClaim> ResolveClaims(ResourceSpec spec);

    /// <summary>Returns true if a probe would find the resource running on the host under another name.</summary>
    bool LooksActive(SimulatedHost host, ResourceSpec spec);

    void OnStarting(SimulatedHost host, ResourceSpec spec, ulong startNumber);

    /// <summary>A keeper begins a stop that its daemon has commanded.</summary>
    void OnStopping(SimulatedHost host, ResourceSpec spec, ulong startNumber);

    /// <summary>A keeper has left a service to the operator, who stops it at once.</summary>
    void OnAbandoned(SimulatedHost host, ResourceSpec spec);
}
