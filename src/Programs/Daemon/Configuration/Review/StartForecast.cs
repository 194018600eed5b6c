using Membership.Distribution;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Configuration.Review;

/// <summary>Decides from the keepers' findings which resources of a proposed configuration no member could start. Does no I/O.</summary>
/// <remarks>A member that has reported nothing about a resource counts as ready.</remarks>
/// <param name="candidates">The members that stay in the configuration.</param>
internal sealed class StartForecast(FailoverState state, IReadOnlyList<ResourceSpec> proposed, IReadOnlyList<NodeId> candidates)
{
    private readonly Dictionary<string, ResourceStatus> _active = state.Resources.ToDictionary(static each => each.Spec.Name);
    private readonly Dictionary<string, ResourceSpec> _proposed = proposed.ToDictionary(static spec => spec.Name);

    /// <summary>The configured names of the existing resources that get other settings.</summary>
    public IEnumerable<string> Redefined =>
        proposed.Where(spec => _active.ContainsKey(spec.Name) && IsChanged(spec)).Select(static spec => spec.ConfiguredName).Distinct();

    /// <summary>Returns true unless the node's keeper already watches the resource with these settings.</summary>
    public bool NeedsCheck(ResourceSpec spec, NodeId node) => IsChanged(spec) || !_active[spec.Name].Spec.MayRunOn(node);

    /// <summary>Returns why the change must be refused: a running resource that it keeps would have no node. Otherwise null.</summary>
    public NodeText? FindObjection(IReadOnlyDictionary<NodeId, BundleFindings> findings) =>
        ListUnstartable(findings).FirstOrDefault(each => state.Resources.Any(
            resource => resource.Spec.ConfiguredName == each.Name && resource is { State: ResourceState.Running, Owner: not null }))
            is { Name: not null } lost
            ? (NodeText)
                $"{lost.Name} is running, and could not start again on any node: {lost.Reason}. Correct that, or use mbr with --force"
            : null;

    /// <summary>Returns the resources that the change leaves no node, by their configured names.</summary>
    public IEnumerable<(string Name, NodeText Reason)> ListUnstartable(IReadOnlyDictionary<NodeId, BundleFindings> findings) =>
        from copies in proposed.GroupBy(static spec => spec.ConfiguredName)
        where copies.Any(IsAffected)
        let obstacles = copies.SelectMany(spec => ListEligible(spec).Select(node => (Node: node, Text: FindObstacle(spec, node, findings))))
            .ToList()
        where obstacles.TrueForAll(static each => each.Text is not null)
        select (copies.Key, obstacles.Count == 0 ? "none of its nodes is available" : Describe(obstacles));

    private static NodeText Describe(List<(NodeId Node, string? Text)> obstacles) => NodeText.Join(
        "; ",
        obstacles.GroupBy(static each => each.Text, static each => each.Node)
            .Select(static NodeText (same) => $"on {NodeText.FromNodeList([.. same.Distinct()])}, {same.Key}"));

    private bool IsChanged(ResourceSpec spec) =>
        _active.GetValueOrDefault(spec.Name)?.Spec is not { } before
        || (before.Type, before.Settings, before.With) != (spec.Type, spec.Settings, spec.With);

    /// <summary>A resource that has no node already must not block or trouble an unrelated change.</summary>
    private bool IsAffected(ResourceSpec spec) => ListPathToHead(spec).Any(each => IsChanged(each)
        || (_active[each.Name].Owner is { } owner && !(candidates.Contains(owner) && each.MayRunOn(owner))));

    private IEnumerable<NodeId> ListEligible(ResourceSpec spec) =>
        candidates.Where(node => !state.Standby.Contains(node) && ListPathToHead(spec).All(each => each.MayRunOn(node)));

    private string? FindObstacle(ResourceSpec spec, NodeId node, IReadOnlyDictionary<NodeId, BundleFindings> findings) => (
        from each in ListPathToHead(spec)
        let cause = NeedsCheck(each, node)
            ? findings.GetValueOrDefault(node)?.NotReady.FirstOrDefault(found => found.Name == each.Name)?.Cause
            : _active[each.Name].NotReady.Where(known => known.Node == node).Select(static NotReadyCause? (known) => known.Cause)
                .FirstOrDefault()
        where cause is not (null or NotReadyCause.RouterListening or NotReadyCause.ServiceDown)
        let reason = NeedsCheck(each, node) ? MissingItem.Describe(each, cause.Value) : MissingItem.DescribeActive(each, cause.Value)
        select each == spec ? reason : $"it needs {each.Name}, and {reason}").FirstOrDefault();

    private IEnumerable<ResourceSpec> ListPathToHead(ResourceSpec spec)
    {
        for (var next = spec; next is not null; next = _proposed.GetValueOrDefault(next.With ?? "")) yield return next;
    }
}
