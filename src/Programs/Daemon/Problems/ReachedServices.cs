using Membership.Failover;
using Membership.ResourceTypes;

namespace Membership.Daemon.Problems;

/// <summary>Chooses the resources after which an outage is named: those that users reach, and not the disks beneath them.</summary>
internal static class ReachedServices
{
    /// <summary>What a resource is to its users, with the most visible first.</summary>
    public enum Role { Service, Address, Disk, Notification }

    /// <summary>
    /// Returns the services of each group, or else its addresses, or else its disks. The services of all groups come first.
    /// </summary>
    /// <param name="all">All resources.</param>
    /// <param name="isAffected">Selects the resources that have an outage.</param>
    public static List<(ResourceSpec Spec, Role Role)> Select(IEnumerable<ResourceSpec> all, Func<ResourceSpec, bool> isAffected)
    {
        var byName = all.ToDictionary(static spec => spec.Name);
        var affected = byName.Values.Where(isAffected).ToList();
        var beneath = affected.Where(static spec => !spec.IsNotification && !IsAddress(spec)).SelectMany(ListSupports).ToHashSet();
        var usedClones = affected.SelectMany(static spec => spec.WithCopy).ToHashSet();
        return
        [
            .. from spec in affected
               let role = GetRole(spec, beneath)
               where role != Role.Disk || !usedClones.Contains(spec.ConfiguredName)
               group (Spec: spec, Role: role) by ListPathToHead(spec).Last().ConfiguredName into members
               let first = members.Min(static each => each.Role)
               orderby first
               from member in members
               where member.Role == first
               select member,
        ];

        IEnumerable<string> ListSupports(ResourceSpec spec) =>
            ListPathToHead(spec).SelectMany(static each => each.With is null ? each.WithCopy : each.WithCopy.Append(each.With));

        IEnumerable<ResourceSpec> ListPathToHead(ResourceSpec spec)
        {
            for (var next = spec; next is not null; next = next.With is { } leader ? byName.GetValueOrDefault(leader) : null)
                yield return next;
        }
    }

    /// <summary>An OCF agent may manage anything. It counts as a disk if it mounts one, or if another service runs on it.</summary>
    private static Role GetRole(ResourceSpec spec, HashSet<string> beneath) =>
        spec.IsNotification ? Role.Notification
        : IsAddress(spec) ? Role.Address
        : spec.Capabilities.AwaitsStopAfterFailure
            && (beneath.Contains(spec.ConfiguredName) || spec.Capabilities.KeepsInSyncSet || HasClaim(spec, ClaimKind.MountPoint))
            ? Role.Disk
        : Role.Service;

    private static bool IsAddress(ResourceSpec spec) =>
        spec.Capabilities.IsAddress || (spec.Capabilities.AwaitsStopAfterFailure && HasClaim(spec, ClaimKind.Address));

    private static bool HasClaim(ResourceSpec spec, ClaimKind kind) => spec.ListClaims().Any(claim => claim.Kind == kind);
}
