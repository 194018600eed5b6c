using Membership.V1;
using ClaimConflict = Membership.Failover.ClaimConflict;
using ReasonCodes = Membership.Failover.ReasonCodes;
using ResourceState = Membership.Failover.ResourceState;
using ResourceStatus = Membership.Failover.ResourceStatus;

namespace Membership.Daemon.Problems;

/// <summary>
/// Detects resources that should be running but are not, and conditions that prevent their failover. Reports nothing without quorum,
/// because the resource state is then unknown.
/// </summary>
internal static class ResourceProblems
{
    /// <summary>The duration after which a start or stop is as critical as an outage. Most take seconds.</summary>
    private static readonly TimeSpan TransitionCriticalAfter = TimeSpan.FromMinutes(1);

    /// <summary>Returns the problems of all resources.</summary>
    public static IEnumerable<Problem> Detect(ProblemFacts facts) =>
        facts.Resources?.State is { IsPrimary: true } state
            ? state.Resources.SelectMany(resource => DetectForResource(facts, resource)).Concat(DetectConflicts(state.Resources))
            : [];

    private static IEnumerable<Problem> DetectConflicts(IReadOnlyList<ResourceStatus> resources) =>
        from conflict in ClaimConflict.FindAll([.. from each in resources where !each.IsRemoved select (each.Spec, each.Claims)])
        select new Problem(
            ProblemKind.ResourceConflict,
            conflict.Second,
            $"{conflict.First} and {conflict.Second} use the same {conflict.Claim.Noun}, so neither starts while the other runs.",
            $"Correct or remove one of them in the configuration. If you repair a host instead, then clear {conflict.Second}.");

    private static IEnumerable<Problem> DetectForResource(ProblemFacts facts, ResourceStatus resource)
    {
        // The problem of the node covers its copies.
        if (resource is { Code: ReasonCodes.NodeUnavailable, State: ResourceState.Stopped or ResourceState.Unknown }) yield break;
        var name = resource.Spec.Name;
        if (resource.IsHeld)
            yield return new Problem(
                ProblemKind.ResourceOnHold, name, $"{name} was put on hold by an operator. The cluster neither moves nor restarts it.",
                "Release the hold to let the cluster manage it again.")
            { SuggestedCommand = $"mbr resource release {name}" };
        if (resource is { IsStopped: true, IsHeld: true, State: ResourceState.Running, Owner: { } node })
            yield return new Problem(
                ProblemKind.ResourceStopped, name, $"{name} was stopped by an operator, but runs on {facts.NameOf(node)} during its hold.",
                "Release the hold to let the cluster stop it.")
            { SuggestedCommand = $"mbr resource release {name}" };
        else if (resource is { IsStopped: true, State: not (ResourceState.Stopping or ResourceState.Unknown) })
            yield return new Problem(
                ProblemKind.ResourceStopped, name, $"{name} was stopped by an operator.",
                "Start it again when it is needed.")
            { SuggestedCommand = $"mbr resource start {name}" };
        else if ((DetectHeldProblem(facts, resource) ?? DetectStateProblem(facts, resource)) is { } down)
            yield return down.Kind == ProblemKind.ResourceDown ? down with { RootCause = resource.RootCause ?? name } : down;
        if (FailureProblems.Detect(facts, resource) is { } failures) yield return failures;
        if (DetectUnmanagedInstance(facts, resource) is { } unmanaged) yield return unmanaged;
        if (BlockedResourceProblems.DetectBlockedFailover(facts, resource) is { } noFailover) yield return noFailover;
        if (BlockedResourceProblems.DetectPin(facts, resource) is { } pin) yield return pin;
        if (resource is { MayRunOutside: true, Owner: { } owner }) yield return CreateSplitBrainProblem(facts, name, facts.NameOf(owner));
    }

    /// <summary>Reports a held resource that should be serving but is not. The cluster does nothing about it during the hold.</summary>
    private static Problem? DetectHeldProblem(ProblemFacts facts, ResourceStatus resource)
    {
        if (resource is not { IsHeld: true, IsStopped: false, IsRemoved: false }) return null;
        var name = resource.Spec.Name;
        var reason = facts.Formatter.Format(resource.Reason).TrimEnd('.');
        var text = resource switch
        {
            { Code: ReasonCodes.HeldCheckFails or ReasonCodes.HeldNotRunning } =>
                $"{name}: {reason}. The cluster does not recover it during the hold.",
            { State: ResourceState.Stopped } => $"{name} is on hold and is not running. The cluster does not start it during the hold.",
            { State: ResourceState.Unknown } => $"{name} is on hold and may not be running: {reason}.",
            _ => null,
        };
        return text is null
            ? null
            : new Problem(
                ProblemKind.HeldResourceFaulty, name, text,
                BlockedResourceProblems.AdviseOnLostHold(facts, resource)
                    ?? "When the maintenance is finished, release the hold so that the cluster recovers it.")
            { SuggestedCommand = $"mbr resource release {name}" };
    }

    /// <summary>Returns the problem that a resource's state represents, or null if it is running or stopped as intended.</summary>
    private static Problem? DetectStateProblem(ProblemFacts facts, ResourceStatus resource)
    {
        var name = resource.Spec.Name;
        var reason = facts.Formatter.Format(resource.Reason);
        var owner = resource.Owner is { } node ? facts.NameOf(node) : "";
        switch (resource.State)
        {
            case ResourceState.Running or ResourceState.Stopped or ResourceState.Backup: return null;
            case ResourceState.Stopping when resource.NeedsOperator:
                return BlockedResourceProblems.Advise(
                    facts, resource, new(ProblemKind.ResourceMoving, name, ProblemLevel.Critical, $"{name} does not stop: {reason}.", ""));
            case ResourceState.Starting or ResourceState.Stopping:
                var step = resource.State == ResourceState.Starting ? "started" : "stopped";
                return new Problem(
                    ProblemKind.ResourceMoving, name, ProblemLevel.Warning, $"{name} is being {step} on {owner}: {reason}.",
                    $"Wait. If this persists, read the keeper's log on that node.{AnnounceFencing(facts, resource)}")
                { CriticalAfter = TransitionCriticalAfter };
            case ResourceState.Failed: return FailureProblems.CreateFailedProblem(facts, resource);
            case ResourceState.Blocked:
                return BlockedResourceProblems.Advise(
                    facts, resource, new(ProblemKind.ResourceDown, name, $"{name} is blocked: {reason}.", ""));
            case ResourceState.Unknown when resource.Owner is null:
                return new Problem(
                    ProblemKind.ResourceUnknown, name,
                    resource.IsStopped || resource.IsRemoved ? ProblemLevel.Warning : ProblemLevel.Critical,
                    $"The state of {name} is unknown: {reason}.", "Check the node on which it may still be running.")
                { SuggestedCommand = $"mbr why {name}" };
            default:
                return new Problem(
                    ProblemKind.ResourceUnknown, name, $"The state of {name} on {owner} is unknown: {reason}.",
                    $"Check {name} and membership-keeper on {owner}.")
                {
                    SuggestedCommand = resource.Code == ReasonCodes.KeeperSilent ? KeeperProblems.RestartCommand : "",
                    NodeToRunCommandOn = owner,
                };
        }
    }

    private static string AnnounceFencing(ProblemFacts facts, ResourceStatus resource) =>
        resource is { State: ResourceState.Stopping, Spec: { FencesOnStopFailure: true } spec, IsHeld: false, Owner: { } node }
        && facts.Resources!.State.Fencing.Any(each => each.Node == node && each.Capabilities.Count > 0)
            ? $" If the stop fails or times out, {facts.NameOf(node)} may be fenced. A hold on {spec.ConfiguredName} prevents that."
            : "";

    /// <summary>Reports a copy that the cluster did not start. An operator may start the only copy of a held resource by hand.</summary>
    public static Problem? DetectUnmanagedInstance(ProblemFacts facts, ResourceStatus resource)
    {
        var copies = Failover.UnmanagedCopies.FindNodes(resource);
        var unwanted = copies.Where(each => !resource.IsHeld || each != resource.Owner).ToList();
        if (unwanted.Count == 0) return null;
        var (name, nodes) = (resource.Spec.Name, NameListFormatter.Join([.. unwanted.Select(facts.NameOf)]));
        var runsElsewhereToo = resource.Owner is { } owner && !unwanted.Contains(owner);
        return new Problem(
            ProblemKind.UnmanagedInstance, name,
            $"{name} is {(runsElsewhereToo ? "also " : "")}running on {nodes}, where the cluster did not start it.",
            $"Stop it on {nodes} and disable its automatic start there.")
        {
            SuggestedCommand = FailureProblems.FindSystemdUnit(resource) is { } unit ? $"systemctl disable --now {unit}"
                : resource.Spec.Replication is null ? $"mbr resource stop {name} --unmanaged-on {facts.NameOf(unwanted[0])}"
                : "",
            NodeToRunCommandOn = facts.NameOf(unwanted[0]),
        };
    }

    private static Problem CreateSplitBrainProblem(ProblemFacts facts, string name, string owner)
    {
        var others = facts.Configuration.Nodes.Select(static node => node.Name).Where(node => node != owner).ToList();
        return new Problem(
            ProblemKind.PossibleSplitBrain, name,
            $"Possible split brain: {name} may be running on both {owner} and {NameListFormatter.Join(others, "or")}. "
            + $"They cannot reach each other, and split: serve-both allows both to run it.",
            "Repair the network between them. When they reconnect, only one keeps the service.");
    }
}
