using Membership.Daemon.Outlooks;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;
using Membership.Requests;
using ProblemLevel = Membership.V1.ProblemLevel;

namespace Membership.Daemon.Problems;

/// <summary>The rule "no ready successor": a resource has a node, but another could not take it over. The cause chooses the name.</summary>
internal static class SuccessorProblems
{
    public static IEnumerable<Problem> Detect(ProblemFacts facts)
    {
        if (facts.Resources is not { State: { IsPrimary: true } state } known) yield break;
        var (outlooks, groups) = (known.CreateOutlookMapper(facts.NameOf), new ColocationGroups(state.Resources));
        var wanted = state.Resources.Where(static resource => resource is { IsStopped: false, IsRemoved: false }).ToList();
        foreach (var resource in wanted.Where(static resource => resource.Owner is not null))
        {
            if (DetectUnprobedNodes(facts, resource, outlooks) is { } blocked) yield return blocked;
            if (DetectUnreadyNodes(facts, resource, groups.FindHead(resource), outlooks) is { } unready) yield return unready;
        }

        if (DetectUnfenceableNodes(facts, state, wanted) is { } unfenceable) yield return unfenceable;
    }

    /// <summary>No probe is coming from an absent node, or from one whose probe fails.</summary>
    private static Problem? DetectUnprobedNodes(ProblemFacts facts, ResourceStatus resource, OutlookMapper outlooks)
    {
        var name = resource.Spec.Name;
        var nodes = resource.AwaitedProbes
            .Where(node => !IsMember(facts, node) || resource.NotReady.Contains(new NotReadyNode(node, NotReadyCause.ProbeFails))).ToList();
        if (resource is not { State: ResourceState.Running, Spec.Exclusive: true, IsHeld: false } || nodes.Count == 0) return null;
        IEnumerable<Remedy> remedies =
        [
            .. Remedy.BringBack(nodes.Where(node => !IsMember(facts, node))),
            .. nodes.Where(node => IsMember(facts, node)).Select(node => new Remedy(RemedyKind.RepairStatusQuery, node, name)),
            .. nodes.Select(node => new Remedy(RemedyKind.SkipProbe, node, name)),
        ];
        var text = $"{name} is running, but cannot fail over, move or restart until it has been probed on {Join(facts, nodes)}.";
        return new Problem(ProblemKind.ResourceCannotFailOver, name, text, "").WithOutlook(outlooks.ToProto(new Outlook.Serving(remedies)));
    }

    /// <summary>The head's obstacles cover its whole group: a standby must be ready for all of it.</summary>
    private static Problem? DetectUnreadyNodes(ProblemFacts facts, ResourceStatus resource, ResourceStatus head, OutlookMapper outlooks)
    {
        var name = resource.Spec.Name;
        if (resource is { IsKeeperStateUnwritable: true, Owner: { } full })
            return Create(
                ProblemLevel.Warning, $"could not be restarted on {facts.NameOf(full)}: the keeper's directory is full or read-only",
                [new Remedy(RemedyKind.PrepareNode, full, name)]);
        List<(NodeId Node, string Reason, RemedyKind Remedy)> gaps =
        [
            .. from obstacle in resource.Spec.With is null ? resource.Obstacles : []
               where obstacle.Code == ReasonCodes.RequiredProbeFails
               select (obstacle.Node, "a required probe fails", RemedyKind.RepairProbedService),
            .. from each in resource.NotReady
               where each.Node != resource.Owner
               where each.Cause != NotReadyCause.RouterListening && !HasObstacle(each.Node, ReasonCodes.NotAllowed, ReasonCodes.NoCopy)
               select (each.Node, each.Reason, RemedyKind.PrepareNode),
        ];
        if (gaps.Count == 0) return null;
        var hasStandby = (facts.Quorum?.Members ?? []).Any(member =>
            member.IsPresent && member.Node != resource.Owner && gaps.TrueForAll(gap => gap.Node != member.Node)
            && head.Obstacles.All(each => each.Node != member.Node || each.Code is ReasonCodes.WorseConnected or ReasonCodes.Unhealthy));
        var causes = gaps.GroupBy(static gap => gap.Reason, static gap => gap.Node).Select(same => $"on {Join(facts, same)}, {same.Key}");
        var hasDeadService =
            resource.NotReady.Any(each => each.Cause == NotReadyCause.ServiceDown && !HasObstacle(each.Node, ReasonCodes.Standby));
        return Create(
            hasStandby && !hasDeadService ? ProblemLevel.Note : ProblemLevel.Warning,
            $"{(hasStandby ? "could not fail over to every node" : "has no ready standby")}: {string.Join("; ", causes)}",
            gaps.DistinctBy(static gap => gap.Reason).Select(gap => new Remedy(gap.Remedy, gap.Node, name)));

        bool HasObstacle(NodeId node, params string[] codes) => head.Obstacles.Any(each => each.Node == node && codes.Contains(each.Code));

        Problem Create(ProblemLevel level, string text, IEnumerable<Remedy> remedies)
        {
            var outlook = outlooks.ToProto(new Outlook.Serving(remedies));
            if (outlook.Remedies.All(static each => each.Command.Length == 0)) outlook.Remedies[0].Command = $"mbr why {name}";
            return new Problem(ProblemKind.ResourceNotReady, name, level, $"{name} {text}.", "").WithOutlook(outlook);
        }
    }

    /// <summary>The nodes share one problem, because one change of the configuration fixes all of them.</summary>
    private static Problem? DetectUnfenceableNodes(ProblemFacts facts, FailoverState state, List<ResourceStatus> wanted)
    {
        var voters = facts.Configuration.Nodes.Where(static node => !node.IsNonVotingMember).ToList();
        var exclusive = wanted.ConvertAll(static resource => resource.Spec)
            .FindAll(spec => spec.Exclusive && voters.Count(node => spec.MayRunOn(node.Id)) > 1);
        var members = facts.Quorum?.Members ?? [];
        List<NodeId> nodes =
        [
            .. from node in voters
               where exclusive.Exists(spec => spec.MayRunOn(node.Id)) && !state.WithoutKeeper.Contains(node.Id)
               where !members.Any(member => member.Node == node.Id && !member.IsPresent)
               where !state.Fencing.Any(each => each.Node == node.Id && (each.Capabilities.Count > 0 || each.Watchdog > TimeSpan.Zero))
               // Only other members report a node's devices.
               where node.FencingLevels.Count == 0 || members.Any(member => member.Node != node.Id && member.IsPresent)
               select node.Id,
        ];
        if (nodes.Count == 0) return null;
        var (have, one) = nodes.Count == 1 ? ("has", "it") : ("have", "one of them");
        return new Problem(
            ProblemKind.FencingNotConfigured, facts.Configuration.ClusterName,
            $"{Join(facts, nodes)} {have} no fence device and no usable watchdog. If {one} is lost, "
            + $"{NameListFormatter.Join(exclusive.ConvertAll(static spec => spec.Name), "or")} stays blocked until an operator "
            + "confirms that the node is down.",
            facts.Configuration.Quorum is { Mode: QuorumMode.TwoNode, Witness: null }
                ? "Configure `fence` for each of these nodes, or add a witness, without which a `watchdog` does not work in a pair."
                : "Configure `fence` or `watchdog` for each of these nodes.");
    }

    private static bool IsMember(ProblemFacts facts, NodeId node) => facts.Quorum?.View?.Members.Any(each => each.Node == node) == true;

    private static string Join(ProblemFacts facts, IEnumerable<NodeId> nodes) => NameListFormatter.Join([.. nodes.Select(facts.NameOf)]);
}
