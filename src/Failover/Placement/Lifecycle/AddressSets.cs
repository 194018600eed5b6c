using Membership.Failover.Planner;
using Membership.Links;

namespace Membership.Failover.Lifecycle;

/// <summary>The order within a set: an address and the resources that name it in <c>same_node_as</c>.</summary>
/// <remarks>The members start together and move together, but none of them needs another to run.</remarks>
internal static class AddressSets
{
    /// <summary>Returns the node on which the set that this instance heads is in service, or null.</summary>
    public static NodeId? FindHolder(InstanceCatalog catalog, Instance head) =>
        ListMembers(catalog, head).FirstOrDefault(static member => member.Activity.ActiveGrant is { IsStopping: false })?.Holder;

    /// <summary>Returns the members of the set that this instance heads. There are none for any other instance.</summary>
    public static IEnumerable<InstanceEntry> ListMembers(InstanceCatalog catalog, Instance head) =>
        head.SetHead == head ? head.Set.Select(member => catalog[member]) : [];

    /// <summary>Makes the starts of a set wait until it has left its previous node. A member that cannot leave blocks no other.</summary>
    public static void AwaitDepartures(InstanceCatalog catalog, InstanceEntry head, Func<InstanceEntry, bool> isPinned)
    {
        var members = ListMembers(catalog, head.Instance).ToList();
        if (members.Find(static member => member.IsWaiting)?.Wish.Target is not { } target) return;
        var leaving = members.Find(member => member is { Activity: { IsHeld: false, ActiveGrant: { } grant } }
            && grant.Node != target && grant.Phase != GrantPhase.StopFailed && !isPinned(member)
            && (grant.IsStopping || head.Holder != target));
        if (leaving is null) return;
        foreach (var member in members.Where(static member => member.IsWaiting))
            member.Wish = member.Wish with { LeavingMember = leaving.Instance };
    }

    /// <summary>For a member that is no address: returns the head of its set if the node has given up all addresses, or null.</summary>
    public static InstanceEntry? FindLostHead(InstanceCatalog catalog, InstanceEntry entry, NodeId node) =>
        !entry.Spec.Capabilities.IsAddress && entry.Instance.SetHead is { } head
        && !ListMembers(catalog, head).Any(member => member.Spec.Capabilities.IsAddress && (member.Holder ?? member.Wish.Target) == node)
            ? catalog[head]
            : null;

    /// <summary>A member that is no address also waits until one address runs, and those before it have been tried.</summary>
    public static StartWait? FindWait(InstanceCatalog catalog, InstanceEntry entry, NodeId target)
    {
        if (entry.Wish.LeavingMember is { } leaving && catalog[leaving].Holder is { } node)
            return new StartWait(WaitKind.SetLeaving, Node: node, Other: leaving.Name);
        if (entry.Spec.Capabilities.IsAddress || entry.Instance.SetHead is not { } head) return null;
        var members = ListMembers(catalog, head);
        var awaited = members.TakeWhile(member => member != entry).FirstOrDefault(IsBeingTried)?.Instance
            ?? (members.Any(member => member.IsRunning && member.Holder == target && member.Spec.Capabilities.IsAddress) ? null : head);
        return awaited is null ? null : new StartWait(WaitKind.Leader, Node: target, Other: awaited.Name);

        bool IsBeingTried(InstanceEntry member) =>
            member.Activity is { IsHeld: false, ActiveGrant.Phase: GrantPhase.Starting } && !member.Record.Failures.ContainsKey(target);
    }
}
