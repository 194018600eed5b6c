using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Explanation;

/// <summary>The state of an instance, with the node that it refers to, the reason and what happens next.</summary>
internal readonly record struct Finding(ResourceState State, NodeId? Owner, CodedSentence Reason, Outlook Outlook)
{
    /// <summary>The node about which proof is needed.</summary>
    public NodeId? AwaitedNode { get; init; }

    /// <summary>The other instance for whose start or stop this one waits.</summary>
    public string? AwaitedInstance { get; init; }

    public static Finding Blocked(CodedSentence reason, Outlook outlook) => new(ResourceState.Blocked, null, reason, outlook);

    public static Finding Running(NodeId node, CodedSentence reason) => new(ResourceState.Running, node, reason, Outlook.Serving.Plain);

    /// <summary>Returns this finding for an instance whose next step needs one of these remedies. One that runs keeps serving.</summary>
    public Finding Needing(params IEnumerable<Remedy> remedies) =>
        this with { Outlook = State == ResourceState.Running ? new Outlook.Serving(remedies) : new Outlook.Needs(remedies) };
}
