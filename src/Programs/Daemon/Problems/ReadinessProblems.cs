using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Requests;
using Membership.V1;
using NotReadyNode = Membership.Failover.NotReadyNode;
using ResourceStatus = Membership.Failover.ResourceStatus;

namespace Membership.Daemon.Problems;

/// <summary>Detects standby nodes that lack a resource's unit, program or interface, and owners that lack a carrier.</summary>
internal static class ReadinessProblems
{
    private const string InstallAdvice = "Install the service";
    private const string FreeSpaceAdvice = "Free space in the keeper's directory (below /run with systemd)";

    public static IEnumerable<Problem> Detect(ProblemFacts facts)
    {
        if (facts is not { Resources.State: { IsPrimary: true } state, Quorum.Members: not null }) yield break;
        ColocationGroups? groups = null;
        foreach (var resource in state.Resources)
        {
            if (resource is { LacksCarrier: true, State: Failover.ResourceState.Running, IsHeld: false, Owner: { } unplugged })
                yield return CreateCarrierProblem(resource.Spec.Name, facts.NameOf(unplugged));
            if (resource is { IsKeeperStateUnwritable: true, Owner: { } full })
            {
                yield return CreateUnwritableProblem(resource.Spec.Name, facts.NameOf(full));
                continue;
            }

            if (resource is { Owner: not null, IsStopped: false, IsRemoved: false, Spec.With: null }
                && resource.Obstacles.Where(static each => each.Code == ReasonCodes.RequiredProbeFails).ToList() is [_, ..] excluded)
            {
                yield return CreateProbeProblem(facts, resource, excluded);
                continue;
            }

            if (resource is not { NotReady.Count: > 0, Owner: { } owner, IsStopped: false, IsRemoved: false }) continue;
            groups ??= new ColocationGroups(state.Resources);
            var head = groups.FindHead(resource);
            var notReady = resource.NotReady
                .Where(each => each.Cause != NotReadyCause.RouterListening && !IsExcludedAnyway(head, each.Node)).ToList();
            if (notReady.Count == 0) continue;

            var hasReadyStandby = ListStandbys(facts, head).Any(node => node != owner && notReady.TrueForAll(each => each.Node != node));
            yield return CreateProblem(facts, resource.Spec.Name, notReady, hasReadyStandby);
        }
    }

    /// <summary>The head's obstacles cover its whole group: a standby must be ready for all of it.</summary>
    private static IEnumerable<NodeId> ListStandbys(ProblemFacts facts, ResourceStatus head) =>
        from member in facts.Quorum?.Members ?? []
        where member.IsPresent && head.Obstacles.All(
            obstacle => obstacle.Node != member.Node || obstacle.Code is ReasonCodes.WorseConnected or ReasonCodes.Unhealthy)
        select member.Node;

    private static Problem CreateProbeProblem(ProblemFacts facts, ResourceStatus head, List<Failover.Obstacle> excluded)
    {
        var (name, hasStandby) = (head.Spec.Name, ListStandbys(facts, head).Any(node => node != head.Owner));
        var nodes = NameListFormatter.Join([.. excluded.Select(each => facts.NameOf(each.Node))]);
        return new Problem(
            ProblemKind.ResourceNotReady, name, hasStandby ? ProblemLevel.Note : ProblemLevel.Warning,
            $"{name} {(hasStandby ? "could not fail over to every node" : "has no ready standby")}: a required probe fails on {nodes}.",
            $"Repair what the probe checks on {nodes}.")
        { SuggestedCommand = $"mbr why {name}" };
    }

    private static Problem CreateUnwritableProblem(string name, string owner) => new(
        ProblemKind.ResourceNotReady, name, ProblemLevel.Warning,
        $"{name} could not be restarted on {owner}: the keeper's directory is full or read-only.", $"{FreeSpaceAdvice} on {owner}.");

    private static Problem CreateCarrierProblem(string name, string owner) => new(
        ProblemKind.ResourceDown, name, ProblemLevel.Critical, $"{name} is unreachable: its network interface on {owner} has no carrier.",
        $"Check the cable, the switch and the interface on {owner}.")
    { SuggestedCommand = $"mbr why {name}" };

    private static Problem CreateProblem(ProblemFacts facts, string name, List<NotReadyNode> notReady, bool hasReadyStandby)
    {
        string Join(IEnumerable<NotReadyNode> nodes) => NameListFormatter.Join([.. nodes.Select(each => facts.NameOf(each.Node))]);
        var causes = string.Join("; ", notReady.GroupBy(static each => each.Reason).Select(same => $"on {Join(same)}, {same.Key}"));
        var repair = notReady.Select(static each => each.Cause switch
        {
            NotReadyCause.InterfaceMissing or NotReadyCause.NoCarrier => "Check the cable and the interface",
            NotReadyCause.DeviceMissing => "Attach the device",
            NotReadyCause.ForwardingOff => "Turn on IP forwarding for all interfaces",
            NotReadyCause.ProbeFails => "Repair its probe",
            NotReadyCause.StateUnwritable => FreeSpaceAdvice,
            _ => InstallAdvice,
        }).Distinct().ToList() is [var common] ? common : InstallAdvice;
        return new Problem(
            ProblemKind.ResourceNotReady, name, hasReadyStandby ? ProblemLevel.Note : ProblemLevel.Warning,
            hasReadyStandby ? $"{name} could not fail over to every node: {causes}." : $"{name} has no ready standby: {causes}.",
            $"{repair} on {Join(notReady)}, or list the nodes that may run it under only:.")
        { SuggestedCommand = $"mbr why {name}" };
    }

    private static bool IsExcludedAnyway(ResourceStatus head, NodeId node) =>
        head.Obstacles.Any(obstacle => obstacle.Node == node && obstacle.Code is ReasonCodes.NotAllowed or ReasonCodes.NoCopy);
}
