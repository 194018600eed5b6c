using Membership.Links;

namespace Membership.Failover.Planner;

/// <summary>The unit that is placed and granted, with its relations to others: a resource, or one copy of a clone.</summary>
/// <remarks><see cref="ResourceRelations.Build"/> creates all instances together. They do not change once a table has them.</remarks>
internal sealed class Instance(int index, string name, ResourceSpec spec)
{
    private readonly NodeId[] _only = [.. spec.Only.Order()];
    private bool? _failsAlone;   // kept, because every placement would otherwise walk a chain once per member

    /// <summary>The position in the table. Instances are placed in this order.</summary>
    public int Index => index;

    public string Name => name;

    public ResourceSpec Spec => spec;

    /// <summary>The instance that this one runs <c>with</c>.</summary>
    public Instance? Leader { get; set; }

    /// <summary>The instances that run directly <c>with</c> this one, in table order.</summary>
    public List<Instance> Followers { get; } = [];

    /// <summary>This instance and those that name it in <c>same_node_as</c>, in table order after it. Empty if none does.</summary>
    public List<Instance> Set { get; } = [];

    /// <summary>The instances that must not share a node with this one, whichever of the two says so.</summary>
    public List<Instance> ApartFrom { get; } = [];

    /// <summary>The instances that this one starts <c>after</c>.</summary>
    public List<Instance> Dependencies { get; } = [];

    /// <summary>The instances that start <c>after</c> this one or its clone.</summary>
    public List<Instance> Successors { get; } = [];

    /// <summary>The instances on which this one stood under an earlier configuration.</summary>
    public List<Instance> FormerSupports { get; } = [];

    /// <summary>The instances that stood on this one under an earlier configuration.</summary>
    public List<Instance> FormerDependents { get; } = [];

    /// <summary>The clone of which this instance is a copy.</summary>
    public Clone? Clone { get; set; }

    /// <summary>The clones of which a copy must run on this instance's node (<c>with_copy</c>).</summary>
    public List<Clone> RequiredClones { get; } = [];

    /// <summary>The clones that this instance starts <c>after</c>. One running copy of each is enough.</summary>
    public List<Clone> CloneDependencies { get; } = [];

    /// <summary>The removed instances that were this resource before it gained or lost <c>copies</c>, or its node was renamed.</summary>
    public List<Instance> EarlierForms { get; } = [];

    public bool StandsOnNothing => Leader is null && RequiredClones.Count + FormerSupports.Count + Dependencies.Count == 0;

    /// <summary>This follower, or one that it runs with, has <c>critical: false</c>.</summary>
    public bool FailsAlone => _failsAlone ??= Leader is { } leader && (spec.FailsAlone || leader.FailsAlone);

    /// <summary>The first address of this instance's set, or null if it is in none.</summary>
    public Instance? SetHead => (spec.IsIndependent ? Leader : this) is { Set.Count: > 0 } head ? head : null;

    /// <summary>True for the members of a set other than its first address.</summary>
    public bool IsIndependent => spec.IsIndependent && SetHead is not null;

    public bool MayRunOn(NodeId node) => _only.Length == 0 || _only.AsSpan().BinarySearch(node) >= 0;

    /// <summary>Returns the instance at the head of this one's <c>with</c> chain.</summary>
    public Instance FindHead()
    {
        var head = this;
        while (head.Leader is { } leader) head = leader;
        return head;
    }

    /// <summary>Returns this instance and all that follow it, leaders before their followers.</summary>
    public List<Instance> CollectGroup()
    {
        List<Instance> group = [this];
        for (var i = 0; i < group.Count; i++) group.AddRange(group[i].Followers);
        return group;
    }
}
