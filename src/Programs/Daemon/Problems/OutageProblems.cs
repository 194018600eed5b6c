using Membership.Failover;
using Membership.KeeperContract;
using Membership.Quorum;
using Membership.Requests;
using ProblemLevel = Membership.V1.ProblemLevel;

namespace Membership.Daemon.Problems;

/// <summary>
/// The rule "wanted but not serving". The outlook of the resource decides that there is a problem and what to do, and the cause chooses the
/// problem's name. Without quorum the state is unknown, and that is the problem.
/// </summary>
internal static class OutageProblems
{
    /// <summary>The duration after which a start or stop is as critical as an outage. Most take seconds.</summary>
    private static readonly TimeSpan TransitionCriticalAfter = TimeSpan.FromMinutes(1);

    /// <summary>How long a start may wait for the probes of members before that is a problem. They normally answer at once.</summary>
    private static readonly TimeSpan ProbeWaitListedAfter = TimeSpan.FromSeconds(5);

    private static readonly ProblemKind[] Kinds =
    [
        ProblemKind.ResourceDown, ProblemKind.ResourceUnknown, ProblemKind.ResourceMoving, ProblemKind.HeldResourceFaulty,
        ProblemKind.WritesBlocked, ProblemKind.BalancerEmpty, ProblemKind.WeightedProbesFail,
    ];

    /// <summary>Returns true if a problem means that its subject is not serving.</summary>
    public static bool IsOutage(V1.Problem problem) =>
        problem.Level != ProblemLevel.Note && Array.Exists(Kinds, kind => kind.Matches(problem.Id));

    public static IEnumerable<Problem> Detect(ProblemFacts facts)
    {
        if (facts.Resources is not { State: { IsPrimary: true } state } known) yield break;
        var (outlooks, groups) = (known.CreateOutlookMapper(facts.NameOf), new ColocationGroups(state.Resources));
        var byName = state.Resources.ToDictionary(static resource => resource.Spec.Name);
        Dictionary<object, string> firstByCause = [];
        var reached = ReachedServices.Select(state.Resources.Select(static each => each.Spec), spec => byName[spec.Name].IsOut)
            .ToDictionary(static each => each.Spec.Name, static each => (ReachedServices.Role?)each.Role);
        foreach (var current in state.Resources.Where(static resource => resource.IsOut))
        {
            var (resource, root) = (current, current.RootCause is { } name ? byName[name] : current);
            if (FindFailureBehindRetry(facts, root) is { } failed)
                (resource, root) = (current.RootCause is null ? failed : current with { Outlook = failed.Outlook }, failed);
            var cause = GetCause(root, groups);
            firstByCause.TryAdd(cause, root.Spec.Name);
            var problem = Describe(facts, resource).WithOutlook(outlooks.ToProto(resource.Outlook));
            yield return problem with
            {
                RootCause = firstByCause[cause],
                WaitsFor = root.Spec.Name,
                Duration = problem.Kind == ProblemKind.ResourceDown && problem.Level == ProblemLevel.Critical
                    ? facts.Services.GetValueOrDefault(current.Spec.Name)?.DownFor
                    : null,
                ReachedAs = reached.GetValueOrDefault(current.Spec.Name),
                ListedAfter = resource.Outlook is Outlook.Until { Wait.Step: WaitStep.Probe } ? ProbeWaitListedAfter : TimeSpan.Zero,
            };
        }
    }

    /// <summary>A retry on a node where every start has failed is no reason for hope, so the outage stays the same meanwhile.</summary>
    private static ResourceStatus? FindFailureBehindRetry(ProblemFacts facts, ResourceStatus resource) =>
        resource is { Outlook: Outlook.Until, IsStopped: false, IsHeld: false, IsRemoved: false }
        && (resource.Owner ?? resource.Wanted) is { } node
        && facts.Services.GetValueOrDefault(resource.Spec.Name) is { IsExhausted: true } record && record.Failures.ContainsKey(node)
            ? resource with
            {
                State = ResourceState.Failed,
                Failures = [.. record.Failures],
                Outlook = new Outlook.Needs(new Remedy(RemedyKind.RepairResource, node, resource.Spec.Name)),
            }
            : null;

    /// <summary>Resources have one outage if they wait for the same step or remedies, or are on hold in one group.</summary>
    private static object GetCause(ResourceStatus resource, ColocationGroups groups) =>
        resource.IsHeld ? ("held", groups.FindHead(resource).Spec.Name)
        : resource.Outlook is Outlook.Until { Wait: { Resource.Length: 0 } wait } ? wait
        : resource.Outlook is Outlook.Needs needs
            ? string.Join(' ', needs.Remedies.Select(static each => (each.Kind, each.Node, each.Resource)))
        : resource.Spec.Name;

    private static Problem Describe(ProblemFacts facts, ResourceStatus resource)
    {
        var (name, reason) = (resource.Spec.Name, facts.Formatter.Format(resource.Reason).TrimEnd('.'));
        var owner = resource.Owner is { } node ? facts.NameOf(node) : "";
        var isRoutine =
            resource.Outlook is Outlook.Until { Wait.Step: WaitStep.Start or WaitStep.Stop or WaitStep.Disks or WaitStep.Decision };
        return resource switch
        {
            { IsHeld: true, IsStopped: false, IsRemoved: false, State: ResourceState.Stopped or ResourceState.Unknown } =>
                Create(ProblemKind.HeldResourceFaulty, $"{name}: {reason}. The cluster does not recover it during the hold"),
            { Code: ReasonCodes.WritesBlocked } => Create(ProblemKind.WritesBlocked, $"{name}: {reason}. No acknowledged write is lost"),
            { LacksServers: true } => Create(ProblemKind.BalancerEmpty, BalancerProblems.DescribeLackOfServers(resource)),
            { State: ResourceState.Running } =>
                Create(ProblemKind.ResourceDown, $"{name} is unreachable: its network interface on {owner} has no carrier"),
            { State: ResourceState.Failed } when MayBeServedByPeer(facts, resource) => Create(
                ProblemKind.ResourceDown,
                $"{name} does not start here, because another host answers for its address. That is probably the other node, which "
                + "keeps serving while the cluster's link is down. Repair that link, and leave the address where it is"),
            { State: ResourceState.Failed } => Create(
                ProblemKind.ResourceDown, $"{name} is not running on any node. It {FailureProblems.DescribeFailures(facts, resource)}"),
            { State: ResourceState.Blocked } => Escalate(Create(ProblemKind.ResourceDown, $"{name} is blocked: {reason}"), isRoutine),
            { State: ResourceState.Stopping, Outlook: Outlook.Needs } or { Code: ReasonCodes.StopFailed } =>
                Escalate(Create(ProblemKind.ResourceMoving, $"{name} does not stop: {reason}"), isRoutine: false),
            { Code: ReasonCodes.ServiceDown } => Create(ProblemKind.ResourceDown, $"{name} cannot start on {owner}: {reason}"),
            { State: ResourceState.Starting } =>
                Escalate(Create(ProblemKind.ResourceMoving, $"{name} is being started on {owner}: {reason}")),
            { State: ResourceState.Stopping } => Escalate(
                Create(ProblemKind.ResourceMoving, $"{name} is being stopped on {owner}: {reason}{AnnounceFencing(facts, resource)}")),
            _ => Create(
                ProblemKind.ResourceUnknown, $"The state of {name}{(owner.Length > 0 ? $" on {owner}" : "")} is unknown: {reason}") with
            {
                Level = owner.Length == 0 && (resource.IsStopped || resource.IsRemoved) ? ProblemLevel.Warning : ProblemLevel.Critical,
            },
        };

        Problem Create(ProblemKind kind, string text) => new(kind, name, $"{text}.", "");
    }

    /// <summary>Returns true for an address that the other half of a partitioned pair probably serves.</summary>
    public static bool MayBeServedByPeer(ProblemFacts facts, ResourceStatus resource) =>
        resource is { Spec.ServesBothPartitions: true, Failures: [{ Value.Kind: RunFailureKind.AddressInUse }] }
        && facts.Resources!.State.Members.Count == 1;

    /// <summary>A step that every move and restart has is a warning at first.</summary>
    private static Problem Escalate(Problem problem, bool isRoutine = true) =>
        problem with { Level = isRoutine ? ProblemLevel.Warning : ProblemLevel.Critical, CriticalAfter = TransitionCriticalAfter };

    private static string AnnounceFencing(ProblemFacts facts, ResourceStatus resource) =>
        resource is { Spec: { FencesOnStopFailure: true } spec, IsHeld: false, Owner: { } node }
        && facts.Resources!.State.Fencing.Any(each => each.Node == node && each.Capabilities.Count > 0)
            ? $". If the stop fails or times out, {facts.NameOf(node)} may be fenced. A hold on {spec.ConfiguredName} prevents that"
            : "";
}
