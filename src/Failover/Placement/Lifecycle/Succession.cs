using Membership.Failover.Activity;
using Membership.Failover.Planner;
using Membership.Links;
using Membership.Quorum;
using Membership.ResourceTypes;

namespace Membership.Failover.Lifecycle;

/// <summary>Carries running instances from one configuration into the next: renames, former edges, and instances left running.</summary>
/// <remarks>Create it before the change, and call <see cref="Apply"/> once the activity has the new definitions.</remarks>
internal sealed class Succession
{
    private readonly InstanceCatalog _catalog;
    private readonly Dictionary<string, (ResourceSpec Spec, bool IsRemoved)> _before;
    private readonly Dictionary<string, string[]> _supports;
    private readonly Dictionary<string, string> _pins;
    private readonly ILookup<string, string> _usedOnHold;
    private readonly ILookup<string, NodeId> _doubted;
    private readonly ILookup<string, InstanceActivity> _rivalsOfNew;
    private readonly Dictionary<InstanceEntry, List<Instance>> _services = [];   // of each new group, by its head

    public Succession(InstanceCatalog catalog)
    {
        var graph = new DependencyGraph(_catalog = catalog);
        _before = catalog.Entries.ToDictionary(static entry => entry.Name, static entry => (entry.Spec, entry.Activity.IsRemoved));
        _pins = graph.FindPins().ToDictionary(static pin => pin.Key.Name, static pin => pin.Value.Name);
        _usedOnHold = (
            from held in catalog.Entries
            where held.Activity.IsHeld
            from node in ListNodes(held.Activity).Concat(held.Activity.GetNodesInDoubt(DoubtCause.Unmanaged))
            from support in graph.CollectSupports(held, node, EdgeKind.Uses).Skip(1)
            select (Held: held.Name, Support: support.Name)).ToLookup(static each => each.Held, static each => each.Support);
        _doubted = catalog.Entries.SelectMany(static entry => entry.Activity.Doubts, static (entry, doubt) => (entry.Name, doubt.Node))
            .ToLookup(static each => each.Name, static each => each.Node);
        _rivalsOfNew = catalog.Entries.Where(static entry => entry is { Spec.Exclusive: true, Activity.IsNew: true })
            .SelectMany(entry => Rivals.ListByClaim(catalog.Activity, entry.Activity), static (entry, rival) => (entry.Name, rival))
            .ToLookup(static each => each.Name, static each => each.rival.Instance);
        _supports = catalog.Entries.ToDictionary(
            static entry => entry.Name,
            entry => ListNodes((FindFormerName(catalog, entry) ?? entry).Activity).SelectMany(node => graph.ListSupports(entry, node))
                .Where(static edge => edge.Kind != EdgeKind.Follows).Select(static edge => edge.Other.Name)
                .Union(entry.Record.FormerSupports).ToArray());
    }

    /// <summary>Updates the records. If they then have former edges, the catalog must be loaded again.</summary>
    public void Apply()
    {
        var entries = _catalog.Entries;
        List<InstanceEntry> removed = [.. entries.Where(entry => entry.Activity.IsRemoved && !_before[entry.Name].IsRemoved)];
        Dictionary<string, string> newNames = [];
        foreach (var renamed in entries.Where(entry => !_before.ContainsKey(entry.Name)))
        {
            if (removed.Find(each => each.Spec.IsRenamedAs(renamed.Spec) && each.Activity.Earlier is null) is not { } former) continue;
            removed.Remove(former);
            newNames.Add(former.Name, renamed.Name);
            Inherit(renamed, former);
        }

        // One that still runs with earlier settings cannot change its name. Both names stay on hold, and the release restarts it.
        // An exclusive one needs no hold on its new name, which waits for the old one anyway.
        foreach (var renamed in entries.Where(entry => !_before.ContainsKey(entry.Name) && !newNames.ContainsValue(entry.Name)))
        {
            var former = removed.Find(
                each => each is { Activity.IsHeld: true, Spec.Exclusive: false } && each.Spec.IsRenamedAs(renamed.Spec));
            if (former is null) continue;
            removed.Remove(former);
            ProbeEvidence.SetHeld(_catalog.Activity, renamed.Activity, isHeld: true);
        }

        // A new exclusive instance may be the held one in another form, and must then wait for it.
        var added = entries.Where(entry => entry.Spec.Exclusive && IsNewService(entry)).ToList();
        if (added.Count == 0) Forget(removed.FindAll(each => !MayHaveWaitingSuccessor(each)));

        // A forgotten instance that is still listed becomes a predecessor again if the heir that waits for it changes or is replaced.
        foreach (var rival in entries.Where(IsChanged).Concat(added.Count > 0 ? removed : []).SelectMany(entry => _rivalsOfNew[entry.Name]))
            rival.IsForgotten = rival.IsBeingAbandoned;
        foreach (var entry in entries.Where(entry => added.Exists(other => other != entry) && (IsChanged(entry) || !entry.Activity.IsHeld)))
        {
            if (entry.Activity.Earlier is { } earlier) entry.Activity.Earlier = earlier with { MayBeRenamed = true };
        }

        foreach (var entry in entries)
        {
            entry.Record.FormerSupports = _supports.GetValueOrDefault(entry.Name) is [_, ..] supports
                ? ListFormerSupports(entry, supports, newNames)
                : [];
            entry.Record.FormerSupports = [.. entry.Record.FormerSupports.Union(ListDroppedSupports(entry))];
            if (entry.Instance.Leader is null) entry.Record.IsUnproven = false;
            else entry.Record.IsUnproven |= IsChanged(entry) && MayHarmGroup(entry);
        }

        foreach (var former in entries.Where(static entry => entry is { Activity.IsReplaced: true, Holder: not null }))
        {
            // An heir starts where the service was, as after a restart.
            foreach (var heir in ListHeirs(_catalog, former).Where(heir => !_before.ContainsKey(heir.Name)))
                heir.Record.Restart ??= (former.Holder.GetValueOrDefault(), 0);
        }
    }

    /// <summary>Gives each renamed instance the running grant of its former name, as soon as that keeper answers.</summary>
    public static void ContinueRenamed(InstanceCatalog catalog)
    {
        foreach (var entry in catalog.Entries)
        {
            if (entry.Record.RenamedFrom is not { } name) continue;

            // After a rollback the keeper may still carry out the rename, so the first name has to wait for the second.
            if (entry.Activity is { IsRemoved: true, MayBeGranted: true } && catalog.Find(name) is { Activity.IsRemoved: false } returned)
                returned.Activity.IsNew = true;
            if (entry.Activity.ActiveGrant is { ContinuedNumber: > 0, Phase: GrantPhase.Starting }) continue;
            var former = FindFormerName(catalog, entry);
            if (former is null || entry.Activity.Traits.Definition != former.Activity.Traits.Definition || former.Activity.ActiveGrant
                is { IsStopping: true } || former.Record.Trouble is { Trouble: Trouble.Stopping or Trouble.Stuck })
                entry.Record.RenamedFrom = null;
            else if (former.Activity.Grants is [{ Phase: GrantPhase.Running } grant] && !entry.Activity.MayBeGranted
                && SafetyRule.IsReady(catalog.Activity.Nodes, grant.Node))
            {
                catalog.Activity.ContinueGrant(entry.Activity, former.Activity, grant);
                (entry.Record.PlacedBy, entry.Record.PlacedNumber, entry.Record.Restart) =
                    (former.Record.PlacedBy, entry.StartNumber, null);
            }
        }
    }

    /// <summary>Returns the removed instance whose running service a renamed one is to take over, or null.</summary>
    public static InstanceEntry? FindFormerName(InstanceCatalog catalog, InstanceEntry entry) =>
        entry is { Record.RenamedFrom: { } name, Activity.IsRemoved: false }
        && catalog.Find(name) is { Activity: { IsRemoved: true, MayBeGranted: true } } former
            ? former
            : null;

    /// <summary>Returns the renamed instance that is to take over the running service of a removed one, or null.</summary>
    public static InstanceEntry? FindNewName(InstanceCatalog catalog, InstanceEntry former) =>
        former.Activity.IsRemoved ? catalog.Entries.FirstOrDefault(entry => FindFormerName(catalog, entry) == former) : null;

    /// <summary>Returns true for both names of a service while its keeper is taking it from one to the other.</summary>
    public static bool IsChangingName(InstanceCatalog catalog, InstanceEntry entry) =>
        (FindNewName(catalog, entry) ?? entry) is { Activity.ActiveGrant: { } grant } renamed && !renamed.Activity.IsOutdated(grant)
        && FindFormerName(catalog, renamed)?.Holder == grant.Node;

    /// <summary>Returns the configured instances without a grant that need something that a replaced instance occupies.</summary>
    public static IEnumerable<InstanceEntry> ListHeirs(InstanceCatalog catalog, InstanceEntry former) =>
        catalog.Entries.Where(entry => entry is { Holder: null, Activity.IsRemoved: false }
            && Rivals.ListByClaim(catalog.Activity, entry.Activity).Any(rival => rival.Instance == former.Activity));

    private static IEnumerable<NodeId> ListNodes(InstanceActivity activity) => activity.Grants
        .Where(static grant => grant.Phase != GrantPhase.Reserved).Select(static grant => grant.Node)
        .Concat(activity.GetNodesInDoubt(DoubtCause.LostGrant));

    private string[] ListFormerSupports(InstanceEntry entry, string[] supports, Dictionary<string, string> newNames)
    {
        var replaced = Array.FindAll(supports, name =>
            entry.Activity.IsRemoved || _catalog.Find(name) is { Activity.IsReplaced: true });
        return [.. replaced.Union(replaced.Where(newNames.ContainsKey).Select(name => newNames[name]))];
    }

    /// <summary>A service on hold is not restarted, so it still uses the dependencies that the new file has dropped.</summary>
    private IEnumerable<string> ListDroppedSupports(InstanceEntry entry) => _usedOnHold[entry.Name].Where(name =>
        !entry.Activity.IsRemoved && _catalog.Find(name) is { } support && !DependencyGraph.IsConfiguredOn(entry, support));

    private void Inherit(InstanceEntry renamed, InstanceEntry former)
    {
        var (record, earlier) = (renamed.Record, former.Record);
        (record.IsStopped, record.MovedTo, record.IsUnproven) = (earlier.IsStopped, earlier.MovedTo, earlier.IsUnproven);
        record.HeldOn = earlier.HeldOn;
        record.RepairNode = earlier.RepairNode;
        record.ProvenSettings = earlier.ProvenSettings;

        // After two renames in a row, the service may still be running under the first name.
        record.RenamedFrom = former.Activity.MayBeGranted ? former.Name : earlier.RenamedFrom ?? former.Name;
        _supports[renamed.Name] = _supports[former.Name];

        // What the probes have found out about the service still holds, unless they look for it by its name.
        if (former.Spec.Exclusive && !renamed.Activity.Traits.Claims.Any(static claim => claim.Kind == ClaimKind.InstanceName))
            renamed.Activity.EndDoubts(doubt => doubt.Cause == DoubtCause.NotProbed && former.Spec.MayRunOn(doubt.Node)
                && !_doubted[former.Name].Contains(doubt.Node) && former.Activity.FindGrant(doubt.Node) is null);
        ProbeEvidence.SetHeld(_catalog.Activity, renamed.Activity, former.Activity.IsHeld);
    }

    /// <summary>Leaves the removed instances on hold running, and with them the removed instances on which they stand.</summary>
    /// <remarks>An instance that cannot be forgotten keeps its grant and its claims until its release.</remarks>
    private void Forget(List<InstanceEntry> removed)
    {
        var forgetsAll = _catalog.Activity.ProtocolVersion < ProtocolFeatures.KeepsUnfindableResources;
        foreach (var entry in removed.Where(static entry => entry.Spec.CanOutliveName))
        {
            var isPinned = _pins.TryGetValue(entry.Name, out var held) && removed.Exists(each => each.Name == held);
            if (isPinned) ProbeEvidence.SetHeld(_catalog.Activity, entry.Activity, isHeld: true);
            entry.Activity.IsForgotten = entry.Activity.IsHeld && (forgetsAll || entry.Spec.CanBeForgotten);
        }
    }

    /// <summary>Returns true if a new instance that has not started yet may be the removed one under another name.</summary>
    private bool MayHaveWaitingSuccessor(InstanceEntry removed) => removed.Activity.Earlier is { MayBeRenamed: true }
        && _catalog.Entries.Any(static each => each is { Spec.Exclusive: true, Activity: { IsNew: true, IsRemoved: false } });

    private bool IsNewService(InstanceEntry entry) =>
        _before.TryGetValue(entry.Name, out var before) ? before.Spec.Type != entry.Spec.Type : entry.Record.RenamedFrom is null;

    private bool IsChanged(InstanceEntry entry) => _before.TryGetValue(entry.Name, out var before)
        ? (before.Spec.Type, before.Spec.Settings) != (entry.Spec.Type, entry.Spec.Settings)
        : entry.Record.RenamedFrom is null;

    /// <summary>A new group that so far consists of addresses and file systems loses nothing by trying another node.</summary>
    private bool MayHarmGroup(InstanceEntry follower)
    {
        var head = _catalog[follower.Instance.FindHead()];
        if (!IsNewService(head)) return true;
        if (!_services.TryGetValue(head, out var services))
            _services[head] = services = head.Instance.CollectGroup().FindAll(static each => !each.Spec.Capabilities.ServesNothingAlone);
        return !services.TrueForAll(IsWithFollower);

        bool IsWithFollower(Instance other) => other == follower.Instance || (other.Leader is { } leader && IsWithFollower(leader));
    }
}
