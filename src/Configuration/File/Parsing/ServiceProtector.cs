using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Membership.ResourceTypes;

namespace Membership.Configuration;

/// <summary>Makes the services without an <c>exclusive</c> key exclusive, if their failover can then do without an operator.</summary>
/// <remarks>The result depends on the file alone, so it is the same on all nodes, whatever the state of a device is.</remarks>
internal sealed class ServiceProtector(
    List<(ResourceSpec Spec, YamlMapBinder Map)> resources, IReadOnlyList<NodeConfiguration> nodes, QuorumMode mode)
{
    private readonly Dictionary<string, ResourceSpec> _byName =
        resources.Select(static each => each.Spec).DistinctBy(static spec => spec.Name).ToDictionary(static spec => spec.Name);

    /// <summary>Completes the resources in place.</summary>
    public ServiceProtection Apply()
    {
        List<OrdinaryService> withoutProof = [];
        List<string> inPair = [];
        var spared = ListSpared();
        for (var i = 0; i < resources.Count; i++)
        {
            var (spec, map) = resources[i];
            if (spec is not { Capabilities.IsService: true, CopyOf: null, ServesBothPartitions: false } || spared.Contains(spec.Name)
                || map.Find("exclusive") is not null)
                continue;
            var pinsPolicy = map.Find("on_stop_failure") is not null;
            var exclusive = spec with { Exclusive = true, FencesOnStopFailure = spec.FencesOnStopFailure || !pinsPolicy };
            if (mode == QuorumMode.TwoNode)
            {
                // A pair has no ordinary services, so one device is enough. The service then stays exclusive while a node is replaced.
                if (!nodes.Any(static node => node.HasFenceDevice)) continue;
                resources[i] = (exclusive, map);
                inPair.Add(spec.Name);
            }
            else if (nodes.All(node => node.CanBeProvedOff || !MayRunOn(spec, node.Id)))
                resources[i] = (exclusive with { IsProtectedByDefault = true, PinsStopFailurePolicy = pinsPolicy }, map);
            else withoutProof.Add(new OrdinaryService(spec.Name, FindKillAfter(spec)));
        }

        return new ServiceProtection(withoutProof, inPair);
    }

    /// <summary>
    /// Returns the services that are meant to have other copies: beside a router outside the cluster, or as another resource with the
    /// same unit or script.
    /// </summary>
    private HashSet<string> ListSpared()
    {
        var specs = _byName.Values;
        var routed = specs.Where(static spec => spec.Router is not null).Select(FindHead).ToHashSet();
        return
        [
            .. from spec in specs where routed.Contains(FindHead(spec)) select spec.Name,
            .. from spec in specs
               where spec.Capabilities.IsService
               from claim in spec.ListClaims()
               where claim.Scope == ClaimScope.Service
               group spec.Name by claim into names
               where names.Count() > 1
               from name in names
               select name,
        ];
    }

    private static TimeSpan? FindKillAfter(ResourceSpec spec) =>
        SettingsJson.TryRead<ResourceCommonSettings>(spec.Settings)?.Health?.KillAfterMs is { } limit
            ? TimeSpan.FromMilliseconds(limit)
            : null;

    private string FindHead(ResourceSpec spec) => ListWithLeaders(spec).Last().Name;

    private bool MayRunOn(ResourceSpec spec, NodeId node) => ListWithLeaders(spec).All(each =>
        each.MayRunOn(node) && each.WithCopy.All(clone => _byName.GetValueOrDefault(clone)?.MayRunOn(node) != false));

    /// <summary>A cycle is an error of the file, which has been reported.</summary>
    private IEnumerable<ResourceSpec> ListWithLeaders(ResourceSpec spec)
    {
        HashSet<string> seen = [];
        for (var next = spec; next is not null && seen.Add(next.Name); next = _byName.GetValueOrDefault(next.With ?? "")) yield return next;
    }
}
