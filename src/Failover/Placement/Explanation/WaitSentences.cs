using System.Diagnostics;
using Membership.Failover.Activity;
using Membership.Failover.Fencing;
using Membership.Failover.Lifecycle;
using Membership.Failover.Planner;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Explanation;

/// <summary>Turns what an instance is waiting for into sentences that name the node and the ways out.</summary>
internal sealed class WaitSentences(NodeEvidence nodes, FencingPolicy fencing, IReadOnlyList<Candidate> members)
{
    private readonly Dictionary<NodeId, FencingOutlook?> _outlooks = [];

    /// <summary>Returns the fencing outlook for a node. It depends on all instances, so it is computed once per node.</summary>
    public FencingOutlook? GetOutlook(NodeId node) =>
        _outlooks.TryGetValue(node, out var outlook) ? outlook : _outlooks[node] = fencing.GetOutlook(node);

    /// <summary>Returns true if the member's last probe of the instance gave no definite answer.</summary>
    public bool IsProbeFailing(string name, NodeId node) =>
        members.Any(member => member.Node == node && member.NotReady?.GetValueOrDefault(name) == NotReadyCause.ProbeFails);

    public CodedSentence Describe(InstanceActivity instance, in StartWait wait) => wait.Kind switch
    {
        WaitKind.Refused => Describe(instance, wait.Refusal, "it starts"),
        WaitKind.KeeperStarting =>
            new(ReasonCodes.KeeperStarting, $"the keeper of node {wait.Node} is starting; the first placement waits for all keepers"),
        WaitKind.Leader => new(ReasonCodes.AwaitsLeader, $"it starts after {wait.Other}, which does not run on node {wait.Node} yet"),
        WaitKind.SetLeaving =>
            new(ReasonCodes.AwaitsLeader, $"it shares a node with {wait.Other}, which has not stopped on node {wait.Node} yet"),
        WaitKind.Dependency => new(ReasonCodes.AwaitsDependency, $"it starts after {wait.Other}, which does not run yet"),
        WaitKind.Separation =>
            new(ReasonCodes.AwaitsSeparation, $"it has to be apart from {wait.Other}, which has not left node {wait.Node} yet"),
        WaitKind.Copy => new(ReasonCodes.AwaitsCopy, $"it starts after {wait.Other}, whose copy does not run on node {wait.Node} yet"),
        WaitKind.Capacity =>
            new(ReasonCodes.AwaitsCapacity, $"it starts when the resources that are leaving node {wait.Node} have freed {wait.Other}"),
        WaitKind.EarlierForm =>
            new(ReasonCodes.PredecessorActive, $"it replaces {wait.Other}, which has not stopped on node {wait.Node} yet"),
        WaitKind.Dependent =>
            new(ReasonCodes.AwaitsDependency, $"{wait.Other} depends on it, and has to stop on node {wait.Node} first"),
        _ => throw new UnreachableException($"wait kind {wait.Kind}"),
    };

    /// <summary>Describes a doubt and how it ends.</summary>
    /// <param name="instance">The instance in doubt.</param>
    /// <param name="doubt">The doubt.</param>
    /// <param name="then">The consequence when the doubt ends, such as "it starts".</param>
    public CodedSentence Describe(InstanceActivity instance, in Doubt doubt, string then)
    {
        var node = doubt.Node;
        return doubt.Cause switch
        {
            DoubtCause.LostGrant when nodes.IsRestarting(node) =>
                new(ReasonCodes.DaemonRestarting, $"it stays on node {node} while the daemon restarts"),
            DoubtCause.LostGrant when doubt.Terms.Kind == LeaseExpiryKind.Timed && !FencingPolicy.NeedsProof(nodes, instance, doubt) => new(
                ReasonCodes.AwaitsGrace,
                $"it was on node {node}, where it may still run; {then} when its own grace has passed or that node is known to be off"),
            DoubtCause.LostGrant when doubt.Terms.Kind == LeaseExpiryKind.Awaited
                && !FencingPolicy.NeedsProof(nodes, instance, doubt) => new(
                ReasonCodes.AwaitsGrace,
                $"it was on node {node}, which may be back in a moment; {then} when the grace has passed or that node is known to be off"),
            DoubtCause.LostGrant when !FencingPolicy.NeedsProof(nodes, instance, doubt) => DescribeLeaseWait(instance, then),
            DoubtCause.LostGrant when nodes.IsKeeperStarting(node) =>
                new(ReasonCodes.LostGrant, $"it was on node {node}, whose keeper is starting; {then} when that keeper answers"),
            DoubtCause.LostGrant when nodes.IsMember(node) => new(
                ReasonCodes.LostGrant,
                $"it was on node {node}, whose keeper does not answer, so it may still be active there; {then} when that keeper answers, "
                + $"or when that node is powered off and an operator confirms that it is down"),
            DoubtCause.LostGrant =>
                new(ReasonCodes.LostGrant, $"it was on node {node}, which is absent and may still run it; {DescribeWaysOut(node, then)}"),
            DoubtCause.Unmanaged when nodes.IsMember(node) => new(
                ReasonCodes.Unmanaged,
                $"an unmanaged copy is active on {ListNodes(instance.GetNodesInDoubt(DoubtCause.Unmanaged))}, and it must not run twice; "
                + $"{then} when that copy is stopped"),
            DoubtCause.Unmanaged =>
                new(ReasonCodes.Unmanaged, $"an unmanaged copy was active on node {node}, which is absent; {DescribeWaysOut(node, then)}"),
            DoubtCause.MayHaveActed when nodes.IsMember(node) => new(
                ReasonCodes.MayHaveActed, $"node {node} may have started it while it was absent; {then} when that node's keeper answers"),
            DoubtCause.MayHaveActed when nodes.PossiblyActive.Contains(node) => new(
                ReasonCodes.MayHaveActed, $"node {node} may have been quorate last and may have it; {DescribeWaysOut(node, then)}"),
            DoubtCause.MayHaveActed =>
                new(ReasonCodes.MayHaveActed, $"node {node} can act alone and may have it; {DescribeWaysOut(node, then)}"),
            _ => DescribeMissingProbe(instance.Name, node, then),
        };
    }

    public static CodedSentence DescribeDiskWait(IReadOnlyList<NodeId> disks) => new(
        ReasonCodes.AwaitsDisks,
        $"it starts when {ListNodes(disks, "or")} has written its placement to disk; "
        + $"if that disk hangs, repair it or start an absent node");

    public static NodeText ListNodes(IReadOnlyList<NodeId> list, string conjunction = "and") =>
        NodeText.Join($" {conjunction} ", list.Select(static NodeText (node) => $"node {node}"));

    /// <summary>Describes why the safety rule refuses a grant, and how that ends.</summary>
    public CodedSentence Describe(InstanceActivity instance, in Refusal refusal, string then) => refusal switch
    {
        { Kind: RefusalKind.Granted } => new(ReasonCodes.StillActive, $"it has not stopped on node {refusal.Node} yet"),
        { Kind: RefusalKind.Doubted } when instance.FindDoubt(refusal.Node, refusal.Cause) is { } doubt =>
            Describe(instance, doubt, then),
        { Kind: RefusalKind.ClaimTaken, Rival: { IsReplaced: false } rival } => new(
            ReasonCodes.ClaimTaken,
            $"it uses the same {refusal.Claim.Noun} as {rival.Name}, which may be active on node {refusal.Node}"),
        { Kind: RefusalKind.ClaimTaken, Rival: { } rival } => new(
            ReasonCodes.PredecessorActive,
            $"it uses the same {refusal.Claim.Noun} as {DescribeReplaced(rival)}: {DescribeRemains(rival, instance.Name)}"),
        { Rival: { } rival } => new(
            ReasonCodes.PredecessorActive,
            $"{DescribeReplaced(rival)} may be the same service under another name: {DescribeRemains(rival, instance.Name)}"),
        { Kind: RefusalKind.LeasesNotExpired } => DescribeLeaseWait(instance, then),
        _ when nodes.IsAnswering(refusal.Node) => new(ReasonCodes.DaemonRestarting, $"the daemon of node {refusal.Node} is restarting"),
        _ => new(ReasonCodes.KeeperStarting, $"the keeper of node {refusal.Node} has not answered yet"),
    };

    private static string DescribeReplaced(InstanceActivity other) =>
        other.IsRemoved ? $"the removed resource {other.Name}" : $"the earlier form of {other.Name}";

    private NodeText DescribeRemains(InstanceActivity removed, string successor) => removed.CurrentGrant is { } grant
        ? $"it has not stopped on node {grant.Node} yet"
        : Describe(removed, removed.Doubts[0], $"{successor} starts").Text;

    private CodedSentence DescribeLeaseWait(InstanceActivity instance, string then) =>
        !instance.Traits.ServesBothPartitions && fencing.Unaccounted.ToList() is { Count: > 0 } alone
            ? new(ReasonCodes.MayHaveActed, $"{ListNodes(alone)} can act alone and may have it; {DescribeWaysOut(alone[0], then)}")
            : new(ReasonCodes.LeasesNotExpired, "waiting for the leases of absent nodes to expire");

    private CodedSentence DescribeMissingProbe(string name, NodeId node, string then)
    {
        var skip = $"if it is not active there, use mbr resource start {name} --without NODE";
        var text = !nodes.IsMember(node) ? $"node {node} is absent and has not been probed for it; {DescribeWaysOut(node, then)}; {skip}"
            : IsProbeFailing(name, node) ? $"the probe on node {node} cannot tell whether it is active there; repair that probe, or, {skip}"
            : nodes.IsAnswering(node) ? $"waiting for the probe on node {node}; repair that probe if it hangs, or, {skip}"
            : (NodeText)($"node {node} has not been probed for it, because its keeper does not answer; "
                + $"{then} when that keeper answers; {skip}");
        return new CodedSentence(ReasonCodes.NotProbed, text);
    }

    private NodeText DescribeWaysOut(NodeId node, string then) => GetOutlook(node) switch
    {
        { IsEnough: true } outlook => $"{Describe(outlook)}, and {then} when that node is known to be off",
        { } outlook => $"{then} when that node is back, or when an operator confirms that it is down; {Describe(outlook)}",
        null => (NodeText)$"{then} when that node is back, or when an operator confirms that it is down",
    };

    private static NodeText Describe(FencingOutlook outlook) => outlook.Kind switch
    {
        FencingOutlookKind.InProgress => (NodeText)$"node {outlook.Member} is fencing that node",
        FencingOutlookKind.Watchdog => $"its watchdog resets that node within {outlook.WatchdogWait.TotalSeconds:F0} s of lease expiry",
        FencingOutlookKind.Grace => "that node may still return within the grace",
        FencingOutlookKind.WillFence => $"node {outlook.Member} will fence that node unless it returns",
        FencingOutlookKind.WillFenceAfterStartup =>
            $"node {outlook.Member} will fence that node two minutes after its own start, unless it joins or you hold the resource",
        FencingOutlookKind.Querying => $"node {outlook.Member} is querying that node's fence devices",
        FencingOutlookKind.TooManyAttempts =>
            $"fencing was attempted {NodePowerRecord.AttemptsPerHourMax} times within an hour and is not tried again: inspect that node",
        FencingOutlookKind.DevicesSilent =>
            $"its fence devices do not answer node {outlook.Member} ({outlook.DeviceOutput}): check whether the node is off",
        _ => $"its fence devices report to node {outlook.Member}: {outlook.DeviceOutput}",
    };
}
