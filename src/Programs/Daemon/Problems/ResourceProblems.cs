using Membership.Daemon.Outlooks;
using Membership.Failover;
using Membership.Quorum;
using Membership.Requests;
using ProblemLevel = Membership.V1.ProblemLevel;

namespace Membership.Daemon.Problems;

/// <summary>Reports what an operator has done to a resource, and the copies and conflicts that the cluster has found.</summary>
internal static class ResourceProblems
{
    public static IEnumerable<Problem> Detect(ProblemFacts facts)
    {
        if (facts.Resources is not { State: { IsPrimary: true } state } known) yield break;
        var (outlooks, groups) = (known.CreateOutlookMapper(facts.NameOf), new ColocationGroups(state.Resources));

        // The problem of an unavailable node covers its copies.
        foreach (var resource in state.Resources.Where(static each =>
            each is not { Code: ReasonCodes.NodeUnavailable, State: ResourceState.Stopped or ResourceState.Unknown }))
        {
            if (resource.IsHeld) yield return DescribeHold(resource, groups, outlooks.Remedies);
            if (DetectStop(facts, state, resource) is { } stop) yield return stop;
            if (FailureProblems.Detect(facts, resource) is { } failures) yield return failures;
            if (DetectUnmanagedInstance(facts, resource, outlooks.Remedies) is { } unmanaged) yield return unmanaged;
            if (DetectPin(facts, state, resource, outlooks) is { } pin) yield return pin;
            if (resource is { MayRunOutside: true, Owner: { } owner })
                yield return CreateSplitBrainProblem(facts, resource.Spec.Name, facts.NameOf(owner));
        }

        foreach (var conflict in DetectConflicts(state.Resources)) yield return conflict;
    }

    private static Problem DescribeHold(ResourceStatus resource, ColocationGroups groups, RemedyCatalogue remedies)
    {
        var name = resource.Spec.Name;

        // One that does not run has a problem of its own, or is meant to be stopped.
        var level = resource is { State: ResourceState.Running, IsStopped: false } ? ProblemLevel.Warning : ProblemLevel.Note;
        return new Problem(
            ProblemKind.ResourceOnHold, name, level,
            $"{name} was put on hold by an operator. The cluster neither moves nor restarts it, so it cannot fail over.",
            "Release the hold to let the cluster manage it again.")
        {
            SuggestedCommand = remedies.Describe(new Remedy(RemedyKind.Release, Resource: name)).Command,
            RootCause = groups.FindHead(resource).Spec.Name,
        };
    }

    private static Problem? DetectStop(ProblemFacts facts, FailoverState state, ResourceStatus resource)
    {
        var name = resource.Spec.Name;
        return resource switch
        {
            { IsStopped: true, IsHeld: true, State: ResourceState.Running, Owner: { } node } => new Problem(
                ProblemKind.ResourceStopped, name, $"{name} was stopped by an operator, but runs on {facts.NameOf(node)} during its hold.",
                "Release the hold to let the cluster stop it.")
            { SuggestedCommand = $"mbr resource release {name}" },
            { IsStopped: true, State: ResourceState.Stopped, Spec: { Replication: not null, CopyOf: { } role } }
                when state.Resources.Any(each => each.Spec.Name == role && !each.IsStopped) => new Problem(
                    ProblemKind.ResourceStopped, name, ProblemLevel.Warning,
                    $"{name} was stopped by an operator, so {role} runs with one copy less.", "Start it again once it is repaired.")
                { SuggestedCommand = $"mbr resource start {name}" },
            { IsStopped: true, State: not (ResourceState.Stopping or ResourceState.Unknown) } =>
                new Problem(ProblemKind.ResourceStopped, name, $"{name} was stopped by an operator.", "Start it again when it is needed.")
                { SuggestedCommand = $"mbr resource start {name}" },
            _ => null,
        };
    }

    /// <summary>Reports a resource that should leave its node, but stays for one on hold.</summary>
    private static Problem? DetectPin(ProblemFacts facts, FailoverState state, ResourceStatus resource, OutlookMapper outlooks) =>
        resource is { State: ResourceState.Running, PinnedBy: { } held, Owner: { } node } && state.IsStopRefusedForHold(resource)
            ? new Problem(
                ProblemKind.ResourcePinned, resource.Spec.Name,
                $"{resource.Spec.Name} should stop on {facts.NameOf(node)}, but stays, because {held} is on hold and depends on it.", "")
                .WithOutlook(outlooks.ToProto(new Outlook.Serving(new Remedy(RemedyKind.Release, Resource: held))))
            : null;

    /// <summary>Reports a copy that the cluster did not start. An operator may start the only copy of a held resource by hand.</summary>
    private static Problem? DetectUnmanagedInstance(ProblemFacts facts, ResourceStatus resource, RemedyCatalogue remedies)
    {
        var unwanted = UnmanagedCopies.FindNodes(resource).Where(each => !resource.IsHeld || each != resource.Owner).ToList();
        if (unwanted.Count == 0) return null;
        var (name, nodes) = (resource.Spec.Name, NameListFormatter.Join([.. unwanted.Select(facts.NameOf)]));
        var runsElsewhereToo = resource.Owner is { } owner && !unwanted.Contains(owner);
        return new Problem(
            ProblemKind.UnmanagedInstance, name,
            $"{name} is {(runsElsewhereToo ? "also " : "")}running on {nodes}, where the cluster did not start it."
            + (resource.Spec.AwaitsProtection ? " It becomes exclusive once that has ended." : ""),
            $"Stop it on {nodes} and disable its automatic start there.")
        {
            SuggestedCommand = remedies.Describe(new Remedy(RemedyKind.StopUnmanaged, unwanted[0], name)).Command,
            NodeToRunCommandOn = facts.NameOf(unwanted[0]),
        };
    }

    private static IEnumerable<Problem> DetectConflicts(IReadOnlyList<ResourceStatus> resources) =>
        from conflict in ClaimConflict.FindAll([.. from each in resources where !each.IsRemoved select (each.Spec, each.Claims)])
        select new Problem(
            ProblemKind.ResourceConflict,
            conflict.Second,
            $"{conflict.First} and {conflict.Second} use the same {conflict.Claim.Noun}, so neither starts while the other runs.",
            $"Correct or remove one of them in the configuration. If you repair a host instead, then clear {conflict.Second}.");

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
