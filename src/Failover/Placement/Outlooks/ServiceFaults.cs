using Membership.Quorum;
using Membership.ResourceTypes;

namespace Membership.Failover.Outlooks;

/// <summary>Finds the resources that run or start, but that their clients cannot use.</summary>
internal static class ServiceFaults
{
    /// <summary>Returns the status with the remedies for such a fault, or else unchanged.</summary>
    public static ResourceStatus Add(ResourceStatus resource)
    {
        if (resource is { State: ResourceState.Starting, Outlook: Outlook.Until { Wait.Step: WaitStep.Start }, Owner: { } node }
            && resource.NotReady.Contains(new NotReadyNode(node, NotReadyCause.ServiceDown)))
            return resource with
            {
                Code = ReasonCodes.ServiceDown,
                Reason = "its health check fails there",
                Outlook = new Outlook.Needs(new Remedy(RemedyKind.PrepareNode, node, resource.Spec.Name)),
            };
        if (resource is not { State: ResourceState.Running, Outlook: Outlook.Serving, Owner: { } owner, Spec.Name: var name })
            return resource;
        if (resource is { LacksCarrier: true, IsHeld: false })
            return resource with { Outlook = new Outlook.Needs(new Remedy(RemedyKind.PrepareNode, owner, name)) };
        if (!LacksServers(resource)) return resource;
        var enablings = resource.Servers.Intents.Where(static intent => intent.Mode != ServerMode.Enabled).Take(1)
            .Select(intent => new Remedy(RemedyKind.EnableServer, Resource: name) { Argument = intent.Server });
        return resource with
        {
            LacksServers = true,
            Outlook = new Outlook.Needs(enablings.Append(new Remedy(RemedyKind.RepairServers, Resource: name))),
        };
    }

    private static bool LacksServers(ResourceStatus resource)
    {
        var pool = resource.Servers;
        if (pool.ObservedBy != resource.StartNumber || resource.Spec.FindSettings<BalancerSettings>() is not { } settings) return false;
        var observations = pool.Observations.ToLookup(static each => each.Applied.Server);
        return settings.Servers.Count(server => observations[server.Name].Any(each => each.IsServing(server.Weight)))
            < (settings.MinServers ?? 1);
    }
}
