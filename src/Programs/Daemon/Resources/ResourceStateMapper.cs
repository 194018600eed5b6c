using System.Diagnostics;
using Membership.Configuration;
using Membership.Daemon.Balancing;
using Membership.Daemon.Outlooks;
using Membership.Daemon.Views;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;
using Membership.Requests;
using Proto = Membership.V1;

namespace Membership.Daemon.Resources;

/// <summary>Converts the resource state to API messages, and replaces node ids in their texts with node names.</summary>
internal sealed class ResourceStateMapper(CurrentConfiguration configuration, QuorumProtoMapper names, QuorumHistory quorumStates)
{
    private const string SynchronizingReason = "the members are synchronizing their state after a membership change";

    public Proto.ResourceTable ToProto(ResourceSnapshot known)
    {
        var (state, outlooks) = (known.State, known.CreateOutlookMapper(configuration.GetDisplayName));
        return new Proto.ResourceTable
        {
            Resources = { state.Resources.Select(resource => ToProto(known, resource, outlooks)) },
            Nodes =
            {
                configuration.Value.Nodes.Select(node => ToProto(known, node.Id, node.Name)),
                GetRemovedNodes(known.State).Select(node => ToProto(known, node, configuration.GetDisplayName(node))),
            },
            // Without resources there is no state to synchronize, so quorum alone decides.
            Quorate = state.IsPrimary || (state.Resources.Count == 0 && IsQuorate),
            Clear = state.IsClear,
            ClearForMs = known.EarlierLeasesExpiredSince == 0
                ? 0
                : (Stopwatch.GetTimestamp() - known.EarlierLeasesExpiredSince) / 1_000_000,
            Era = state.Position.Era,
            Place = state.Position.Step,
        };
    }

    /// <summary>Returns a member's transient attributes. Outside a primary view they are out of date, so there are none.</summary>
    public static Dictionary<string, string> GetTransientAttributes(FailoverState state, NodeId node) =>
        state.IsPrimary && state.Attributes.TryGetValue(node, out var attributes)
            ? attributes.DistinctBy(static each => each.Name)
                .TakeLast(TransientAttributeLimits.CountMax)   // the daemon's own mark may exceed the limit
                .ToDictionary(static each => each.Name, static each => each.Value)
            : [];

    /// <summary>
    /// Adjusts a resource's status to what this node can know. Without quorum, another partition may have taken the resource over. A local
    /// instance is suspended or stopped when the lease expires, and is shown so once the keeper has confirmed that.
    /// </summary>
    private ResourceStatus GetVisibleStatus(ResourceSnapshot known, ResourceStatus resource)
    {
        var state = known.State;
        if (state.IsPrimary) return resource;
        resource = resource with { CopySet = null };
        if (state.SuspendedResources.TryGetValue(resource.Spec.Name, out var policy)) return DescribeSuspension(known, resource, policy);
        if (state.LocalResources.Contains(resource.Spec.Name)) return resource;
        if (IsQuorate)
            return resource with
            {
                State = ResourceState.Unknown,
                Wanted = null,
                Reason = $"{SynchronizingReason}{DescribeLastOwner(resource)}",
                Code = ReasonCodes.Synchronizing,
            };
        // The end of the lease does not stop a copy that the cluster did not start.
        return resource.Owner is { } owner && owner == state.Self && !UnmanagedCopies.FindNodes(resource).Contains(owner)
            ? resource with
            {
                State = ResourceState.Stopped,
                Owner = null,
                Wanted = null,
                Reason = $"stopped on node {owner} because this partition has no quorum; another partition may be running it",
                Code = ReasonCodes.NoQuorum,
            }
            : resource with
            {
                State = ResourceState.Unknown,
                Wanted = null,
                Reason = $"state unknown because this partition has no quorum{DescribeLastOwner(resource)}",
                Code = ReasonCodes.NoQuorum,
            };
    }

    private static NodeText DescribeLastOwner(ResourceStatus resource) =>
        resource.Owner is { } owner ? $"; last known on node {owner}" : NodeText.Empty;

    private static ResourceStatus DescribeSuspension(ResourceSnapshot known, ResourceStatus resource, LeaseExpiryPolicy policy)
    {
        var treatment = policy.Action switch
        {
            LeaseExpiryAction.Silence => "silenced",
            LeaseExpiryAction.Freeze => "frozen",
            _ => "still running",
        };
        var end = policy.Grace is not { } grace ? "it is kept because of a hold"
            : known.GetSecondsUntil(known.State.LeaseEnd + grace) is { } left
                ? $"it is stopped unless quorum returns within the grace ({left}s left)"
            : "it is being stopped, because the grace has passed";
        return resource with
        {
            State = policy.Action == LeaseExpiryAction.Run ? resource.State : ResourceState.Blocked,
            Reason = $"{treatment} on this node, which has no quorum; {end}",
            Code = ReasonCodes.Suspended,
        };
    }

    /// <summary>Returns the nodes that were removed from the configuration but are still awaited or confirmed down.</summary>
    private IEnumerable<NodeId> GetRemovedNodes(FailoverState state) =>
        state.Awaited.Select(static absence => absence.Node)
            .Union(state.ConfirmedDown)
            .Where(node => configuration.Value.Nodes.All(configured => configured.Id != node))
            .Order();

    public Proto.ResourceStatus ToProto(ResourceStatus resource) => Map(QualifyStop(resource));

    /// <summary>A resource does not count as stopped while a node that lacks the command may run it.</summary>
    private static ResourceStatus QualifyStop(ResourceStatus resource) =>
        resource is { IsStopped: true, State: ResourceState.Stopped, UnreachedOn: [var node, ..] }
            ? resource with
            {
                State = ResourceState.Unknown,
                Reason = $"it is stopped in this partition, but node {node} is absent, has not got the command and may run it",
                Code = ReasonCodes.MayHaveActed,
                Outlook = new Outlook.Needs([.. Remedy.BringBack(node), new Remedy(RemedyKind.ConfirmDown, node)]),
            }
            : resource;

    private Proto.ResourceStatus Map(ResourceStatus resource) => new()
    {
        Name = resource.Spec.Name,
        Type = resource.Spec.Type,
        State = resource.State switch
        {
            ResourceState.Stopped => Proto.ResourceState.Stopped,
            ResourceState.Starting => Proto.ResourceState.Starting,
            ResourceState.Running => Proto.ResourceState.Running,
            ResourceState.Backup => Proto.ResourceState.Backup,
            ResourceState.Stopping => Proto.ResourceState.Stopping,
            ResourceState.Failed => Proto.ResourceState.Failed,
            ResourceState.Blocked => Proto.ResourceState.Blocked,
            ResourceState.Unknown => Proto.ResourceState.Unknown,
            _ => throw new UnreachableException($"state {resource.State}"),
        },
        Owner = resource.Owner?.Value ?? 0u,
        Reason = names.Format(resource.Reason),
        Hold = resource.StartNumber,
        Wanted = resource.Wanted?.Value ?? 0u,
        Stopped = resource.IsStopped,
        Held = resource.IsHeld,
        Exclusive = resource.Spec.Exclusive,
        ProtectedByDefault = resource.Spec.IsProtectedByDefault,
        HeldOn = resource.HeldOn?.Value ?? 0u,
        MovedTo = resource.MovedTo?.Value ?? 0u,
        Failures =
        {
            resource.Failures.Select(failure =>
                new Proto.ResourceFailures
                {
                    Node = failure.Key.Value,
                    Count = (uint)failure.Value.Count,
                    Reason = names.Format(failure.Value.Reason),
                }),
        },
        NeedsOperator = resource.NeedsOperator,
        Prefer = { resource.Spec.Prefer.Select(node => (uint)node.Value) },
        Address = resource.Spec.FindSettings<ResourceTypes.IpSettings>()?.Address ?? "",
        With = resource.Spec.With ?? "",
        CopyOf = resource.Spec.CopyOf ?? "",
        WithCopy = { resource.Spec.WithCopy },
        PrimaryRole = resource.Spec.IsPrimaryRole,
        Copy = CopyStatusMapper.ToProto(resource, names.Format),
        Balancer = BalancerStatusMapper.ToProto(resource),
        Code = resource.Code,
        LastStop = resource.LastStop is not { } stop ? null : new Proto.ResourceStop
        {
            Node = stop.Node.Value,
            Hold = stop.StartNumber,
            Code = stop.Code,
            Reason = names.Format(stop.Text),
            Origin = stop.Origin,
        },
        PinnedBy = resource.PinnedBy ?? "",
        RootCause = resource.RootCause ?? "",
        UnmanagedOn = { UnmanagedCopies.FindNodes(resource).Select(static node => (uint)node.Value) },
        LostOn = { resource.LostOn.Select(static node => (uint)node.Value) },
        UnreachedOn = { resource.UnreachedOn.Select(static node => (uint)node.Value) },
        Removed = resource.IsRemoved,
        AwaitedProbes = { resource.AwaitedProbes.Select(static node => (uint)node.Value) },
        NotReady =
        {
            resource.NotReady.Select(static each =>
                new Proto.NotReadyNode { Node = each.Node.Value, Code = each.Code, Reason = each.Reason }),
        },
    };

    /// <summary>Explains a resource's placement, using the reason that the placement decision recorded for each node.</summary>
    /// <param name="known">The current state.</param>
    /// <param name="named">One resource, or the copies of a clone. Each node is then described by its own copy.</param>
    public Proto.ExplainResourceResponse Explain(ResourceSnapshot known, params List<ResourceStatus> named)
    {
        if (named[0].Spec.IsPrimaryRole) named = [named[0]];

        // A copy that does not run needs the explanation most.
        var outlooks = known.CreateOutlookMapper(configuration.GetDisplayName);
        var visible = ToProto(known, named.Find(static each => each.NeedsOperator) ?? named[0], outlooks);
        return new Proto.ExplainResourceResponse
        {
            Resource = visible,
            Decision = visible.Reason,
            DecisionCode = visible.Code,
            Nodes =
            {
                configuration.Value.Nodes
                    .Select(node => DescribeNodeChoice(known.State, named.Find(each => each.Spec.MayRunOn(node.Id)) ?? named[0], node))
                    .OrderByDescending(choice => choice.Chosen)
                    .ThenByDescending(choice => choice.Possible),
            },
            Changes =
            {
                known.State.IsPrimary ? [] : visible.Outlook.Remedies.Select(RemedyText.Format),
                named.SelectMany(each => ListPossibleChanges(known.State, each, outlooks)).Distinct().Select(names.Format),
            },
        };
    }

    /// <summary>Outside a primary view, every resource waits for what the quorum waits for.</summary>
    private Proto.ResourceStatus ToProto(ResourceSnapshot known, ResourceStatus resource, OutlookMapper outlooks)
    {
        var (mapped, quorum) = (ToProto(GetVisibleStatus(known, resource)), quorumStates.Current?.State);
        mapped.Outlook = known.State.IsPrimary ? outlooks.ToProto(QualifyStop(resource).Outlook)
            : quorum is { IsQuorate: false } ? names.GetOutlook(quorum, known.Now)
            : outlooks.ToProto(QuorumOutlook.AwaitDecision(quorum, known.State.ViewEndedAt));
        return mapped;
    }

    private Proto.ResourceNode ToProto(ResourceSnapshot known, NodeId node, string name) => new()
    {
        Node = node.Value,
        Name = name,
        Present = IsPresent(node),
        Standby = known.State.Standby.Contains(node),
        ConfirmedDown = known.State.ConfirmedDown.Contains(node),
        SectionDiffers = known.State.NodesWithOtherConfiguration.Contains(node),
        KeeperMissing = known.State.Resources.Count > 0 && known.State.WithoutKeeper.Contains(node),
        StaysOff = known.State.PermanentlyDown.Contains(node),
        LeftCleanly = known.State.LeftCleanly.Contains(node),
        Unaccounted = quorumStates.Current is { } quorum && AbsentNodes.ListUnaccounted(quorum.State, known.State).Contains(node),
        MissingSinceUnixMs = known.GetMissingSince(node)?.ToUnixTimeMilliseconds() ?? 0,
        Attributes = { configuration.Value.FindNode(node)?.Attributes.ToDictionary() ?? [] },
        TransientAttributes = { GetTransientAttributes(known.State, node) },
    };

    private bool IsQuorate => quorumStates.Current?.State.IsQuorate ?? false;

    private bool IsPresent(NodeId node) =>
        quorumStates.Current?.State.Members.Any(member => member.Node == node && member.IsPresent) ?? false;

    private Proto.NodeChoice DescribeNodeChoice(FailoverState state, ResourceStatus resource, NodeConfiguration node)
    {
        if (!state.IsPrimary)
            return new Proto.NodeChoice
            {
                Node = node.Id.Value,
                Name = node.Name,
                Reason = IsQuorate ? SynchronizingReason : "this partition has no quorum and makes no placement decisions",
                Code = IsQuorate ? ReasonCodes.Synchronizing : ReasonCodes.NoQuorum,
            };
        var obstacle = resource.Obstacles.Where(obstacle => obstacle.Node == node.Id).Cast<Obstacle?>().FirstOrDefault();
        var isChosen = resource.Wanted == node.Id;
        var (reason, code) = isChosen ? (resource.Reason, resource.Code)
            : resource.Spec.CopyOf is not null && !resource.Spec.MayRunOn(node.Id)
                ? ($"node {node.Name} is not the node of this copy", ReasonCodes.NotAllowed)
            : state.LeftCleanly.Contains(node.Id) ? ($"node {node.Name} was stopped cleanly and is not a member", ReasonCodes.Absent)
            : !IsPresent(node.Id) ? ($"node {node.Name} is not a member", ReasonCodes.Absent)
            : obstacle is { } found ? (found.Reason, found.Code)
            : resource.Spec.CopyOf is not null ? (resource.Reason, resource.Code)
            : ($"node {node.Name} is eligible", ReasonCodes.Eligible);
        return new Proto.NodeChoice
        {
            Node = node.Id.Value,
            Name = node.Name,
            Chosen = isChosen,
            Possible = isChosen || (IsPresent(node.Id) && obstacle is null && code != ReasonCodes.NotAllowed),
            Reason = names.Format(reason),
            Code = code,
        };
    }

    /// <summary>Lists the remedies, and then what else would change the placement.</summary>
    private IEnumerable<NodeText> ListPossibleChanges(FailoverState state, ResourceStatus resource, OutlookMapper outlooks)
    {
        var name = resource.Spec.Name;
        List<Remedy> remedies = [.. state.IsPrimary ? resource.Outlook.Remedies : []];
        if (resource.IsStopped) remedies.Add(new Remedy(RemedyKind.StartResource, Resource: name));
        if ((resource.IsHeld ? name : resource.PinnedBy) is { } held) remedies.Add(new Remedy(RemedyKind.Release, Resource: held));
        if (resource.Owner is not null)
        {
            remedies.AddRange(
                from failure in resource.Failures
                where failure.Value.IsFinalFor(resource.Spec)
                select new Remedy(RemedyKind.RepairResource, failure.Key, name));
            remedies.AddRange(resource.AwaitedProbes.Select(node => new Remedy(RemedyKind.SkipProbe, node, name)));
            remedies.AddRange(
                state.Standby.Where(node => configuration.Value.FindNode(node) is not null)
                    .Select(static node => new Remedy(RemedyKind.BringOnline, node)));
            remedies.AddRange(state.WithoutKeeper.Select(static node => new Remedy(RemedyKind.RestartKeeper, node)));
        }

        foreach (var remedy in remedies) yield return RemedyText.Format(outlooks.Remedies.Describe(remedy));
        if (resource.MovedTo is { } moved)
            yield return $"The manual move to node {moved} is cancelled as soon as that node can no longer run it";
    }
}
