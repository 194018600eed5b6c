using System.Diagnostics;
using Membership.Failover.Activity;
using Membership.Failover.Fencing;
using Membership.Failover.Lifecycle;
using Membership.Failover.Outlooks;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Explanation;

/// <summary>Turns what an instance is waiting for into sentences that name the node.</summary>
internal sealed class WaitSentences(NodeEvidence nodes, FencingPolicy fencing, WaitOutlooks outlooks)
{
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
            DoubtCause.LostGrant when doubt.Terms.Kind == LeaseExpiryKind.Stopping
                && !FencingPolicy.NeedsProof(nodes, instance, doubt) => new(
                ReasonCodes.AwaitsStopLimit,
                $"it was on node {node}, where only its stop commands can end it; {then} when its stop limit of "
                + $"{doubt.Terms.Grace.TotalSeconds:F0} s has passed or that node is known to be off"),
            DoubtCause.LostGrant when doubt.Terms.Kind == LeaseExpiryKind.Awaited
                && !FencingPolicy.NeedsProof(nodes, instance, doubt) => new(
                ReasonCodes.AwaitsGrace,
                $"it was on node {node}, which may be back in a moment; {then} when the grace has passed or that node is known to be off"),
            DoubtCause.LostGrant when !FencingPolicy.NeedsProof(nodes, instance, doubt) => DescribeLeaseWait(instance),
            DoubtCause.LostGrant when nodes.IsKeeperStarting(node) =>
                new(ReasonCodes.LostGrant, $"it was on node {node}, whose keeper is starting; {then} when that keeper answers"),
            DoubtCause.LostGrant when nodes.IsMember(node) => new(
                ReasonCodes.LostGrant,
                $"it was on node {node}, whose keeper does not answer, so it may still be active there"),
            DoubtCause.LostGrant =>
                new(ReasonCodes.LostGrant, $"it was on node {node}, which is absent and may still run it{DescribeFencing(node)}"),
            DoubtCause.Unmanaged when nodes.IsMember(node) => new(
                ReasonCodes.Unmanaged,
                $"an unmanaged copy is active on {ListNodes(instance.GetNodesInDoubt(DoubtCause.Unmanaged))}, and it must not run twice; "
                + $"{then} when that copy is stopped"),
            DoubtCause.Unmanaged =>
                new(ReasonCodes.Unmanaged, $"an unmanaged copy was active on node {node}, which is absent{DescribeFencing(node)}"),
            DoubtCause.MayHaveActed when nodes.IsMember(node) => new(
                ReasonCodes.MayHaveActed, $"node {node} may have started it while it was absent; {then} when that node's keeper answers"),
            DoubtCause.MayHaveActed when nodes.PossiblyActive.Contains(node) && fencing.Records.Find(node) is { HasLeftCleanly: true } =>
                new(
                    ReasonCodes.MayHaveActed,
                    $"node {node} stopped cleanly, but the witness cannot rule out that it has been started and had quorum since"
                    + $"{DescribeFencing(node)}"),
            DoubtCause.MayHaveActed when nodes.PossiblyActive.Contains(node) => new(
                ReasonCodes.MayHaveActed, $"node {node} may have been quorate last and may have it{DescribeFencing(node)}"),
            DoubtCause.MayHaveActed =>
                new(ReasonCodes.MayHaveActed, $"node {node} can act alone and may have it{DescribeFencing(node)}"),
            _ => DescribeMissingProbe(instance.Name, node),
        };
    }

    public static CodedSentence DescribeDiskWait(IReadOnlyList<NodeId> disks) =>
        new(ReasonCodes.AwaitsDisks, $"it starts when {ListNodes(disks, "or")} has written its placement to disk");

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
        { Kind: RefusalKind.LeasesNotExpired } => DescribeLeaseWait(instance),
        _ when nodes.IsAnswering(refusal.Node) => new(ReasonCodes.DaemonRestarting, $"the daemon of node {refusal.Node} is restarting"),
        _ => new(ReasonCodes.KeeperStarting, $"the keeper of node {refusal.Node} has not answered yet"),
    };

    private static string DescribeReplaced(InstanceActivity other) =>
        other.IsRemoved ? $"the removed resource {other.Name}" : $"the earlier form of {other.Name}";

    private NodeText DescribeRemains(InstanceActivity removed, string successor) => removed.CurrentGrant is { } grant
        ? $"it has not stopped on node {grant.Node} yet"
        : Describe(removed, removed.Doubts[0], $"{successor} starts").Text;

    private CodedSentence DescribeLeaseWait(InstanceActivity instance) =>
        !instance.Traits.ServesBothPartitions && fencing.Unaccounted.ToList() is { Count: > 0 } alone
            ? new(ReasonCodes.MayHaveActed, $"{ListNodes(alone)} can act alone and may have it{DescribeFencing(alone[0])}")
            : new(ReasonCodes.LeasesNotExpired, "waiting for the leases of absent nodes to expire");

    private CodedSentence DescribeMissingProbe(string name, NodeId node) => new(
        ReasonCodes.NotProbed,
        !nodes.IsMember(node) ? $"node {node} is absent and has not been probed for it{DescribeFencing(node)}"
        : outlooks.IsProbeFailing(name, node) ? $"the probe on node {node} cannot tell whether it is active there"
        : nodes.IsAnswering(node) ? $"waiting for the probe on node {node}"
        : (NodeText)$"node {node} has not been probed for it, because its keeper does not answer");

    private NodeText DescribeFencing(NodeId node) => outlooks.GetFencing(node) is { } outlook ? $"; {Describe(outlook)}" : NodeText.Empty;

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
