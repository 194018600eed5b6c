using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using ProblemLevel = Membership.V1.ProblemLevel;

namespace Membership.Daemon.Problems;

/// <summary>Finds the advice for a resource that cannot start or stop, from the root of its chain of waits.</summary>
internal static class BlockedResourceProblems
{
    /// <summary>How long a start may wait for the probes of members before that is a problem. They normally answer at once.</summary>
    private static readonly TimeSpan ProbeWaitListedAfter = TimeSpan.FromSeconds(5);

    /// <summary>Adds the next step to the problem of such a resource.</summary>
    public static Problem Advise(ProblemFacts facts, ResourceStatus resource, Problem problem)
    {
        var state = GetState(facts);
        var root = state.Resources.FirstOrDefault(each => each.Spec.Name == resource.RootCause) ?? resource;
        var name = root.Spec.Name;
        if (root is { Code: ReasonCodes.NotProbed, NeedsOperator: false })
            return With(
                problem with { ListedAfter = ProbeWaitListedAfter }, "The cluster will start it when the probes have answered.",
                $"mbr why {name}");
        if (root.Code == ReasonCodes.NotProbed && FindUnprobedNodes(facts, root) is [_, ..] unprobed)
            return AdviseOnProbes(facts, name, unprobed, problem);
        if (!resource.NeedsOperator) return With(problem, "The cluster will start it automatically.", "");
        if (AdviseOnLostHold(facts, root) is { } advice) return With(problem, advice, $"mbr resource release {name}");
        if ((root.PinnedBy ?? (root.IsHeld ? name : null)) is { } held)
            return With(problem, $"Release the hold on {held} when its maintenance is finished.", $"mbr resource release {held}");
        if (root is { IsStopped: true, State: ResourceState.Stopped }) return With(problem, $"Start {name}.", $"mbr resource start {name}");
        if (root is { Code: ReasonCodes.StopFailed, Owner: { } stuck }) return AdviseOnFailedStop(root, facts.NameOf(stuck), problem);
        if (root.Wanted is null && root.Obstacles.Any(static obstacle => obstacle.Code == ReasonCodes.NoCapacity))
            return With(
                problem,
                $"No member has room for {name}. Bring an absent node back, stop a resource that needs the same capacity, or raise has:.",
                $"mbr why {name}");
        if (root is { Code: ReasonCodes.RecordMayBeStale, CopySet: { } set }
            && CopyProblems.AdviseOnUnheardNodes(facts, set, problem) is { } statement)
            return statement;

        if (root.Code == ReasonCodes.RecordMayBeStale
            && state.Resources.FirstOrDefault(each => each.Spec.CopyOf == name && each is { LostWith: not null, NeedsOperator: true })
                is { LostWith: { } awaited })
            return AdviseOnLostNode(facts, name, awaited, problem);

        // Nothing is fenced for a resource that no member may run.
        if (root.LostWith is { } lost)
            return (root.Wanted is null ? FindStandbyAdvice(facts, root, problem) : null) ?? AdviseOnLostNode(facts, name, lost, problem);
        var own = root.State == ResourceState.Failed ? FailureProblems.CreateFailedProblem(facts, root)
            : root.Code == ReasonCodes.Unmanaged ? ResourceProblems.DetectUnmanagedInstance(facts, root)
            : null;
        if (own is not null) return With(problem, own.NextStep, own.SuggestedCommand) with { NodeToRunCommandOn = own.NodeToRunCommandOn };
        if (root.Code == ReasonCodes.ClaimTaken)
            return With(problem, "Correct or remove one of the two resources in the configuration.", $"mbr why {name}");
        return FindObstacleAdvice(facts, root, problem)
            ?? With(problem, $"Run `mbr why {name}` to see what prevents it from running on each node.", "");
    }

    /// <summary>Returns the next step for a resource whose hold keeps it on an absent node, or null for any other.</summary>
    public static string? AdviseOnLostHold(ProblemFacts facts, ResourceStatus resource) =>
        resource.HeldOn is { } node && !IsMember(facts, node)
            ? $"The hold on {resource.Spec.Name} keeps its group on {facts.NameOf(node)}, which is absent. "
                + "Bring that node back, or release the hold to let the group start elsewhere. If the group may still run there, also "
                + $"power that host off and run `mbr node confirm-down {facts.NameOf(node)}`."
            : null;

    /// <summary>Reports a running exclusive resource that could not start on another node, because some node cannot be probed.</summary>
    public static Problem? DetectBlockedFailover(ProblemFacts facts, ResourceStatus resource)
    {
        if (resource is not { State: ResourceState.Running, Spec.Exclusive: true, IsHeld: false, IsStopped: false }
            || FindUnprobedNodes(facts, resource) is not [_, ..] unprobed)
            return null;
        var (name, nodes) = (resource.Spec.Name, NameListFormatter.Join(unprobed.ConvertAll(facts.NameOf)));
        var text = $"{name} is running, but cannot fail over, move or restart until it has been probed on {nodes}.";
        return AdviseOnProbes(facts, name, unprobed, new Problem(ProblemKind.ResourceCannotFailOver, name, text, ""));
    }

    /// <summary>Reports a resource that should leave its node, but stays for one on hold.</summary>
    public static Problem? DetectPin(ProblemFacts facts, ResourceStatus resource) =>
        resource is { State: ResourceState.Running, PinnedBy: { } held, Owner: { } node }
        && GetState(facts).IsStopRefusedForHold(resource)
            ? new Problem(
                ProblemKind.ResourcePinned,
                resource.Spec.Name,
                ProblemLevel.Warning,
                $"{resource.Spec.Name} should stop on {facts.NameOf(node)}, but stays, because {held} is on hold and depends on it.",
                $"Release the hold on {held} when its maintenance is finished.")
            { SuggestedCommand = $"mbr resource release {held}" }
            : null;

    private static Problem AdviseOnFailedStop(ResourceStatus resource, string node, Problem problem)
    {
        var name = resource.Spec.Name;
        return resource.CausesFencing
            ? With(problem, $"{node} is fenced, so that {name} can start elsewhere. A hold prevents that.", $"mbr resource hold {name}")
            : With(
                problem,
                $"Remove the obstacle on {node}; the keeper keeps trying. Or confirm the stop, if you are certain that {name} is not "
                + "running there.",
                $"mbr resource confirm-stopped {name} {node}");
    }

    private static Problem AdviseOnProbes(ProblemFacts facts, string name, List<NodeId> nodes, Problem problem)
    {
        var steps = nodes.GroupBy(node => IsMember(facts, node), facts.NameOf).Select(
            same => same.Key
                ? $"Repair its probe on {NameListFormatter.Join([.. same])}."
                : $"Bring {NameListFormatter.Join([.. same])} back.");
        var skip = $"mbr resource start {name}{string.Concat(nodes.Select(node => $" --without {facts.NameOf(node)}"))}";
        return With(
            problem, $"{string.Join(' ', steps)} Or, if you are certain that {name} is not running there, run `{skip}`.",
            $"mbr why {name}");
    }

    private static Problem? FindStandbyAdvice(ProblemFacts facts, ResourceStatus resource, Problem problem)
    {
        var resting = resource.Obstacles.Select(static obstacle => obstacle.Node).Intersect(GetState(facts).Standby)
            .Where(node => resource.Spec.MayRunOn(node) && resource.CopySet?.Record?.HasNode(node) != false);
        return resting.Select(facts.NameOf).FirstOrDefault() is { } name
            ? With(problem, $"Bring {name} online, or see `mbr why {resource.Spec.Name}`.", $"mbr node online {name}")
            : null;
    }

    private static Problem AdviseOnLostNode(ProblemFacts facts, string name, NodeId lost, Problem problem)
    {
        var (state, node) = (GetState(facts), facts.NameOf(lost));
        if (state.LeftCleanly.Contains(lost))
            return With(
                problem with { NodeToRunCommandOn = node },
                $"{node} was stopped cleanly, but {name} may still be running there. Start membershipd on {node}. "
                + $"If that host cannot be started, power it off and run `mbr node confirm-down {node}`.",
                "systemctl start membershipd");
        var canBeFenced = state.Fencing.Any(each => each.Node == lost && (each.Capabilities.Count > 0 || each.Watchdog > TimeSpan.Zero));
        return With(
            problem,
            canBeFenced
                ? $"Check the host of {node} and power it off manually if it is on. Confirm that it is down only when you are certain."
                : $"Bring {node} back, or confirm that it is down. Confirm only when you are certain that its host is powered off.",
            $"mbr node confirm-down {node}");
    }

    /// <summary>Returns the advice if a silent keeper, a node in standby or an absent node is in the way.</summary>
    private static Problem? FindObstacleAdvice(ProblemFacts facts, ResourceStatus resource, Problem problem)
    {
        var state = GetState(facts);
        var concerned = resource.AwaitedProbes.Concat(resource.Owner is { } owner ? [owner] : []).Concat(
            resource.Obstacles.Where(_ => resource.Wanted is null).Select(static obstacle => obstacle.Node)).Where(resource.Spec.MayRunOn);
        if (concerned.Intersect(state.WithoutKeeper).Select(facts.NameOf).FirstOrDefault() is { } silent)
            return With(
                problem with { NodeToRunCommandOn = silent }, $"Start or restart membership-keeper on {silent}.",
                KeeperProblems.RestartCommand);
        if (resource.Wanted is not null) return null;
        var why = $"mbr why {resource.Spec.Name}";
        if (FindStandbyAdvice(facts, resource, problem) is { } online) return online;
        return resource.Spec.Only.Where(node => !IsMember(facts, node)).Select(facts.NameOf).ToList() is [_, ..] absent
            ? With(problem, $"Bring {NameListFormatter.Join(absent)} back, or allow another node with only:.", why)
            : null;
    }

    /// <summary>Returns the awaited nodes from which no probe is coming: those that are absent, and those whose probe fails.</summary>
    private static List<NodeId> FindUnprobedNodes(ProblemFacts facts, ResourceStatus resource) =>
    [
        .. resource.AwaitedProbes.Where(
            node => !IsMember(facts, node) || resource.NotReady.Contains(new NotReadyNode(node, NotReadyCause.ProbeFails))),
    ];

    private static bool IsMember(ProblemFacts facts, NodeId node) => facts.Quorum?.View?.Members.Any(each => each.Node == node) == true;

    // Not null: the resources came from this state.
    private static FailoverState GetState(ProblemFacts facts) => facts.Resources!.State;

    private static Problem With(Problem problem, string next, string command) =>
        problem with { NextStep = next, SuggestedCommand = command };
}
