using Membership.Failover.Lifecycle;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Outlooks;

/// <summary>Finds what would give an instance a node, from the obstacles that placement has recorded.</summary>
internal sealed class ObstacleOutlooks(InstanceCatalog catalog, WaitOutlooks waits)
{
    /// <summary>Returns the outlook of an instance that no member can run.</summary>
    /// <param name="entry">The instance.</param>
    /// <param name="isUseful">Selects the nodes that would be of any use.</param>
    public Outlook Find(InstanceEntry entry, Func<NodeId, bool> isUseful)
    {
        List<Remedy> remedies = [.. ListRemedies(entry, isUseful)];
        foreach (var obstacle in entry.Wish.Obstacles.Where(obstacle => isUseful(obstacle.Node)))
        {
            if (obstacle.Kind == ObstacleKind.KeeperStarts) return waits.ForKeeper(obstacle.Node);
            if (obstacle.Kind == ObstacleKind.RequiredProbePending)
                return waits.ForAnswer(new Wait(WaitStep.Probe, obstacle.Node, obstacle.Resource), remedies);
        }

        // Changing the rules is the last resort, and cannot help a copy or a resource that has merely failed.
        var isFixed = entry.Spec.CopyOf is not null || entry.Spec.IsPrimaryRole;
        var isRestricted =
            entry.Wish.Obstacles.Any(static obstacle => obstacle.Kind is ObstacleKind.NotAmongItsNodes or ObstacleKind.Apart);
        if (remedies.Count == 0 || (isRestricted && !isFixed && !entry.Wish.HasFailed))
            remedies.Add(new Remedy(isFixed ? RemedyKind.RepairResource : RemedyKind.AllowAnotherNode, Resource: entry.Name));
        return new Outlook.Needs(remedies);
    }

    /// <summary>Returns the remedies for the obstacles on the members, and the return of the absent nodes that may run the group.</summary>
    public IEnumerable<Remedy> ListRemedies(InstanceEntry entry, Func<NodeId, bool> isUseful)
    {
        var group = entry.Instance.CollectGroup().FindAll(each => each == entry.Instance || !each.FailsAlone);
        bool IsCandidate(NodeId node) => isUseful(node) && group.TrueForAll(each => each.MayRunOn(node));

        // Clearing the failures retries every node, so the node with the most failures stands for all.
        var obstacles = entry.Wish.Obstacles.Where(obstacle => IsCandidate(obstacle.Node))
            .OrderByDescending(static obstacle => (obstacle.Detail as ResourceFailure)?.Count)
            .DistinctBy(static obstacle => (obstacle.IsFailure ? default : obstacle.Node, obstacle.Resource));
        var nodes = catalog.Activity.Nodes;
        var absent = entry.Wish.HasFailed ? [] : nodes.AllNodes.Where(node => !nodes.IsMember(node) && IsCandidate(node));
        return obstacles.SelectMany(ListRemedies).Concat(Remedy.BringBack(absent));
    }

    private IEnumerable<Remedy> ListRemedies(Obstacle obstacle)
    {
        var (node, name, other) = (obstacle.Node, obstacle.Resource, obstacle.Detail as string ?? "");
        return obstacle.Kind switch
        {
            ObstacleKind.Standby => [new(RemedyKind.BringOnline, node)],
            ObstacleKind.Leaving => Remedy.BringBack(obstacle.Detail as NodeId? ?? node),
            ObstacleKind.Going => Remedy.BringBack(node),
            ObstacleKind.NoKeeper => [new(RemedyKind.RestartKeeper, node)],
            ObstacleKind.Failed => [new(RemedyKind.RepairResource, node, name)],
            ObstacleKind.NotReady => [new(RemedyKind.PrepareNode, node, name)],
            ObstacleKind.NoCapacity => [new(RemedyKind.MakeRoom)],
            ObstacleKind.HeldElsewhere => [new(RemedyKind.Release, Resource: other)],
            ObstacleKind.RequiredProbeFails or ObstacleKind.RequiredProbePending => [new(RemedyKind.RepairProbedService, node, name)],
            ObstacleKind.NotPromotable => [new(RemedyKind.RepairCopy, node, name)],
            ObstacleKind.NoReadableSecondary => [new(RemedyKind.RepairResource, Resource: other)],
            ObstacleKind.NoCopy when FindCopy(other, node) is { } copy => ListRemediesOfCopy(copy),
            _ => [],
        };
    }

    /// <summary>Returns the copy of a clone that belongs to a node, or null.</summary>
    public InstanceEntry? FindCopy(string clone, NodeId node) =>
        catalog.FindAll(clone).FirstOrDefault(each => each.Spec.CopyOf is not null && each.Spec.MayRunOn(node));

    private IEnumerable<Remedy> ListRemediesOfCopy(InstanceEntry copy) =>
        copy.Activity.IsHeld ? [new(RemedyKind.Release, Resource: copy.Name)]
        : copy.Record.IsStopped ? [new(RemedyKind.StartResource, Resource: copy.Name)]
        : copy.Wish.Obstacles.SelectMany(ListRemedies);
}
