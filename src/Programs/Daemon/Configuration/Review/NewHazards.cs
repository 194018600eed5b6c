using Membership.Configuration;
using Membership.Failover;
using Membership.Settings.Agents;

namespace Membership.Daemon.Configuration.Review;

/// <summary>Refuses a change that adds a way to destroy data or to leak a secret. What the cluster has already blocks no change.</summary>
internal static class NewHazards
{
    /// <summary>Returns the first hazard that the file adds, or null. Completes at once unless a new resource needs a program.</summary>
    /// <param name="loaded">The file as it was last loaded.</param>
    /// <param name="state">The active resources, which this node's last file may lack.</param>
    public static async Task<ConfigurationError?> FindAsync(ClusterConfiguration file, ClusterConfiguration loaded, FailoverState state)
    {
        var fallback = file.Nodes
            .Where(node => loaded.FindNode(node.Id) is not { } before || PowerOutlets.FindUnconfirmedFallback(before) is null)
            .Select(PowerOutlets.FindUnconfirmedFallback).OfType<FenceFinding>().FirstOrDefault();
        if (fallback is not null) return fallback.ToWarning(file.FilePath);

        IReadOnlyList<ResourceSpec>[] present =
            [loaded.GetResourcesFor(state), [.. state.Resources.Where(static each => !each.IsRemoved).Select(static each => each.Spec)]];
        if (ExposedSecrets.List(file.Resources).Except(present.SelectMany(ExposedSecrets.List)).FirstOrDefault() is { } exposed)
            return new ConfigurationError(file.FilePath, 0, 0, "", exposed);
        var known = present.SelectMany(specs => SharedDiskHazards.Find(specs, loaded.Nodes.Count)).Select(static each => each.Identity);
        var hazard = SharedDiskHazards.Find(file.GetResourcesFor(state), file.Nodes.Count)
            .ExceptBy(known, static each => each.Identity).FirstOrDefault();
        var candidates = HostHazards.ListCandidates(file.Resources).Except(present.SelectMany(HostHazards.ListCandidates));
        hazard ??= await HostHazards.FindAsync([.. candidates], OcfAgentName.Root) is [var first, ..] ? first : null;
        return hazard is null ? null : new ConfigurationError(file.FilePath, 0, 0, "", hazard.Message);
    }
}
