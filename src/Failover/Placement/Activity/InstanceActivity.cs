using System.Collections.Immutable;
using System.Runtime.InteropServices;
using Membership.Links;
using Membership.ResourceTypes;

namespace Membership.Failover.Activity;

/// <summary>The grants and doubts of one instance. On a node with neither, the instance is inactive.</summary>
/// <remarks>Only the classes in this folder, and the conversion of earlier formats, change it.</remarks>
internal sealed class InstanceActivity(string name, InstanceTraits traits)
{
    private readonly List<Grant> _grants = [];   // ordered by node
    private readonly List<Doubt> _doubts = [];   // ordered by cause, then by node

    public string Name => name;

    public InstanceTraits Traits { get; set; } = traits;

    /// <summary>An operator may start and stop the instance by hand, on any node.</summary>
    public bool IsHeld { get; set; }

    /// <summary>The configuration no longer has the instance.</summary>
    public bool IsRemoved { get; set; }

    /// <summary>The instance was removed during a hold, so its grant ends without a stop.</summary>
    public bool IsForgotten { get; set; }

    /// <summary>The instance has never been granted with its present type, so it may be another instance under a new name.</summary>
    public bool IsNew { get; set; }

    /// <summary>
    /// The last holder that gave the instance back had its lease intact, and only departures have changed the view since. No node outside
    /// the view can have had a grant after that, unless the table has it as a lost grant.
    /// </summary>
    public bool IsReleasedInView { get; set; }

    /// <summary>The highest grant number known; 0 if there is none.</summary>
    public ulong LastGrantNumber { get; set; }

    /// <summary>Grants up to this number were made for an earlier definition of the instance.</summary>
    public ulong OutdatedThrough { get; set; }

    /// <summary>The claims that a keeper has resolved for the current definition. Set through <see cref="ClaimEvidence"/>.</summary>
    public IReadOnlyList<ResourceClaim> ResolvedClaims { get; set; } = [];

    /// <summary>The definition of the outdated grants; null if none of them can be left.</summary>
    public EarlierDefinition? Earlier { get; set; }

    /// <summary>The members that have reported in this view that a probe found no copy. Not serialized.</summary>
    public ImmutableHashSet<NodeId> ProbedInView { get; set; } = [];

    public string Resource => Traits.Resource ?? name;

    /// <summary>True if a keeper may have a grant, with or without the table's knowledge.</summary>
    public bool MayBeGranted =>
        _grants.Exists(static grant => grant.Phase != GrantPhase.Reserved) || _doubts.Exists(static doubt => doubt.IsAboutGrant);

    /// <summary>The instance was removed, or may still be running under an earlier definition.</summary>
    public bool IsReplaced => IsRemoved || Earlier is not null;

    /// <summary>
    /// The instance is forgotten, and its grant may end. An exclusive one that no probe could find again keeps its claims. Only
    /// a protocol version before <see cref="Quorum.ProtocolFeatures.KeepsUnfindableResources"/> marks such an instance as forgotten.
    /// </summary>
    public bool IsBeingAbandoned => IsForgotten && (Traits.CanProbe || !Traits.IsExclusive);

    public IReadOnlyList<Grant> Grants => _grants;

    /// <summary>The doubts, gravest first.</summary>
    public IReadOnlyList<Doubt> Doubts => _doubts;

    /// <summary>The grant that prevails, or else a superseded one; null if there is none.</summary>
    public Grant? CurrentGrant
    {
        get
        {
            foreach (ref readonly var grant in CollectionsMarshal.AsSpan(_grants))
            {
                if (!grant.IsSuperseded) return grant;
            }

            return _grants.Count > 0 ? _grants[0] : null;
        }
    }

    /// <summary>The current grant, unless it is only reserved.</summary>
    public Grant? ActiveGrant => CurrentGrant is { Phase: not GrantPhase.Reserved } grant ? grant : null;

    public bool IsInactive => _grants.Count == 0 && _doubts.Count == 0;

    public bool IsOutdated(in Grant grant) => grant.Number <= OutdatedThrough;

    /// <summary>Returns true if the expiry of its node's lease does not prove that a lost grant has ended.</summary>
    public bool OutlastsLease(in Doubt lostGrant) => Traits.IsExclusive || lostGrant.IsExclusiveInKeeper || lostGrant.Terms.IsGuarded;

    /// <summary>Returns true if the current definition has the claim.</summary>
    public bool Has(ResourceClaim claim) => Traits.Claims.Contains(claim) || ResolvedClaims.Contains(claim);

    public Grant? FindGrant(NodeId node) => IndexOfGrant(node) is >= 0 and var index ? _grants[index] : null;

    public Doubt? FindDoubt(NodeId node, DoubtCause cause) => IndexOfDoubt(node, cause) is >= 0 and var index ? _doubts[index] : null;

    public bool HasDoubt(NodeId node, DoubtCause cause) => IndexOfDoubt(node, cause) >= 0;

    /// <summary>Returns the nodes with a doubt of this cause, in ascending order.</summary>
    public IReadOnlyList<NodeId> GetNodesInDoubt(DoubtCause cause)
    {
        var doubts = CollectionsMarshal.AsSpan(_doubts);
        List<NodeId>? nodes = null;
        for (var i = 0; i < doubts.Length && doubts[i].Cause <= cause; i++)
        {
            if (doubts[i].Cause == cause) (nodes ??= new(doubts.Length - i)).Add(doubts[i].Node);
        }

        return nodes is null ? Array.Empty<NodeId>() : nodes;
    }

    /// <summary>Adds a grant, or replaces the grant of the same node.</summary>
    public void SetGrant(in Grant grant)
    {
        var index = IndexOfGrant(grant.Node);
        if (index >= 0) _grants[index] = grant;
        else _grants.Insert(~index, grant);
    }

    public void RemoveGrant(NodeId node)
    {
        if (IndexOfGrant(node) is >= 0 and var index) _grants.RemoveAt(index);
    }

    /// <summary>Adds a doubt, or replaces the doubt of the same node and cause.</summary>
    public void SetDoubt(in Doubt doubt)
    {
        var index = IndexOfDoubt(doubt.Node, doubt.Cause);
        if (index >= 0) _doubts[index] = doubt;
        else _doubts.Insert(~index, doubt);
    }

    /// <summary>Makes room for a doubt about each of so many nodes.</summary>
    public void ExpectDoubts(int count) => _doubts.EnsureCapacity(count);

    public void EndDoubt(NodeId node, DoubtCause cause)
    {
        if (IndexOfDoubt(node, cause) is >= 0 and var index) _doubts.RemoveAt(index);
    }

    public void EndDoubts(Predicate<Doubt> hasEnded) => _doubts.RemoveAll(hasEnded);

    public InstanceActivity Copy()
    {
        var copy = new InstanceActivity(name, Traits)
        {
            IsHeld = IsHeld,
            IsRemoved = IsRemoved,
            IsForgotten = IsForgotten,
            IsNew = IsNew,
            IsReleasedInView = IsReleasedInView,
            LastGrantNumber = LastGrantNumber,
            OutdatedThrough = OutdatedThrough,
            ResolvedClaims = ResolvedClaims,
            Earlier = Earlier,
            ProbedInView = ProbedInView,
        };
        copy._grants.AddRange(_grants);
        copy._doubts.AddRange(_doubts);
        return copy;
    }

    /// <summary>Returns the index of the node's grant, or the complement of the index at which it belongs.</summary>
    private int IndexOfGrant(NodeId node)
    {
        var index = 0;
        while (index < _grants.Count && _grants[index].Node < node) index++;
        return index < _grants.Count && _grants[index].Node == node ? index : ~index;
    }

    /// <summary>Returns the index of the doubt, or the complement of the index at which it belongs.</summary>
    private int IndexOfDoubt(NodeId node, DoubtCause cause)
    {
        var doubts = CollectionsMarshal.AsSpan(_doubts);
        var (low, high) = (0, doubts.Length - 1);

        // Doubts are mostly added in order, so the last one is compared first.
        for (var middle = high; low <= high; middle = (low + high) / 2)
        {
            ref readonly var doubt = ref doubts[middle];
            var order = doubt.Cause != cause ? (int)doubt.Cause - (int)cause : doubt.Node.Value - node.Value;
            if (order == 0) return middle;
            if (order < 0) low = middle + 1;
            else high = middle - 1;
        }

        return ~low;
    }
}
