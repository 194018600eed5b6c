using System.Diagnostics;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover;

/// <summary>Why the table revoked a grant. The values are replicated, so they are never renumbered.</summary>
public enum StopReason : byte
{
    Removed = 0,
    OperatorStop = 1,
    OperatorMove = 2,
    OperatorRestart = 3,
    Standby = 4,
    NodeLeaving = 5,
    Failed = 6,
    NewSettings = 7,
    Failback = 8,

    /// <summary>The node can no longer run the instance, or another node suits it better.</summary>
    NodeIneligible = 9,

    /// <summary>An instance that it runs with is no longer on the node.</summary>
    SupportLost = 10,

    /// <summary>Two partitions have run the instance, and the other grant prevails.</summary>
    Superseded = 11,

    /// <summary>The instance was on hold when it was removed. It keeps running without the cluster.</summary>
    Forgotten = 12,

    /// <summary>The configuration no longer allows the node.</summary>
    NodeNotAllowed = 13,

    /// <summary>The configuration places the instance with another one.</summary>
    NewLeader = 14,

    /// <summary>The instance was running when a mount that it needs had to start.</summary>
    StartedBeforeMount = 15,
}

/// <summary>The last revocation of an instance's grant.</summary>
/// <param name="StartNumber">The number of the grant.</param>
/// <param name="Node">Its node.</param>
/// <param name="Reason">The reason, which concerns <paramref name="Origin"/> if that is set.</param>
/// <param name="Origin">The instance that had to stop and on which this one stood; empty if the reason is this instance's own.</param>
public sealed record RecordedStop(ulong StartNumber, NodeId Node, StopReason Reason, string Origin = "")
{
    /// <summary>The stable code, which the history, <c>mbr why</c> and the metrics show.</summary>
    public string Code => Origin.Length > 0 ? StopCodes.Leader : Describe().Code;

    /// <summary>The reason as a clause.</summary>
    public NodeText Text => Origin.Length > 0 ? $"it runs with {Origin}, which had to stop ({Describe().Text})" : Describe().Text;

    private (string Code, NodeText Text) Describe() => Reason switch
    {
        StopReason.Removed => (StopCodes.Configuration, "it was removed from the configuration"),
        StopReason.OperatorStop => (StopCodes.OperatorStop, "an operator stopped it"),
        StopReason.OperatorMove => (StopCodes.OperatorMove, "an operator moved it"),
        StopReason.OperatorRestart => (StopCodes.OperatorRestart, "an operator restarted it"),
        StopReason.Standby => (StopCodes.Standby, (NodeText)$"node {Node} was put in standby"),
        StopReason.NodeLeaving => (StopCodes.NodeLeft, $"node {Node} was shutting down"),
        StopReason.Failed => (StopCodes.Failed, $"it or a member of its group failed on node {Node}"),
        StopReason.NewSettings => (StopCodes.Configuration, "its settings changed"),
        StopReason.Failback => (StopCodes.Failback, "it failed back to a preferred node"),
        StopReason.NodeIneligible => (StopCodes.NodeIneligible, $"node {Node} no longer suited it"),
        StopReason.SupportLost => (StopCodes.Leader, $"a resource that it runs with had ended on node {Node}"),
        StopReason.Superseded => (StopCodes.Superseded, "it ran in two partitions, and the other copy prevailed"),
        StopReason.Forgotten => (StopCodes.Configuration, "it was removed during a hold, and keeps running without the cluster"),
        StopReason.NodeNotAllowed => (StopCodes.Configuration, $"the configuration changed: node {Node} may no longer run it"),
        StopReason.NewLeader => (StopCodes.Configuration, "the configuration changed: it now runs with another resource"),
        StopReason.StartedBeforeMount => (StopCodes.Leader, $"it was running on node {Node} before a resource that it needs had started"),
        _ => throw new UnreachableException($"stop reason {Reason}"),
    };
}

/// <summary>The stable codes of <see cref="RecordedStop"/>.</summary>
public static class StopCodes
{
    public const string Configuration = "configuration";
    public const string OperatorStop = "operator-stop";
    public const string OperatorMove = "operator-move";
    public const string OperatorRestart = "operator-restart";
    public const string Standby = "standby";
    public const string NodeLeft = "node-left";
    public const string Failed = "failed";
    public const string Failback = "failback";
    public const string NodeIneligible = "node-ineligible";
    public const string Leader = "leader";
    public const string Superseded = "superseded";
}
