using System.Globalization;
using System.Text;
using Membership.Cpg;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Node;

/// <summary>
/// Formats a node's events as text. Logs, scenarios and simulator traces share this format, so a production log can be compared with a
/// trace.
/// </summary>
/// <remarks>Nodes are shown by numeric id. Every result is a single line.</remarks>
public static class NodeEventFormatter
{
    /// <summary>Formats a view, for example <c>view regular 1.2a.9f3c51d0 members=(1,2) joined=(2)</c></summary>
    public static string Format(View view)
    {
        var text = new StringBuilder(view.IsTransitional ? "view transitional " : "view regular ").Append(view.Id).Append(" members=");
        AppendMembers(text, view.Members);
        if (view.Joined.Count > 0) AppendMembers(text.Append(" joined="), view.Joined);
        if (view.Left.Count > 0) AppendMembers(text.Append(" left="), view.Left);
        return text.ToString();
    }

    /// <summary>Formats a delivery, for example <c>deliver safe from=3 seq=12.0 counter=4 ring=1.2a.9f3c51d0 size=5</c></summary>
    public static string Format(in Delivery delivery, int size) => string.Create(
        CultureInfo.InvariantCulture,
        $"deliver {FormatEnumName(delivery.Level)} from={delivery.Sender} seq={delivery.Seq}.{delivery.Index} counter={delivery.Counter} "
        + $"ring={delivery.Ring} size={size}");

    /// <summary>
    /// Formats a group change, for example <c>group "chat" node-down left=(3.1) members=(1.1,2.1) change=4</c>. Members are shown as
    /// node.session.
    /// </summary>
    public static string Format(GroupChange change)
    {
        var text = new StringBuilder("group \"").Append(change.Group).Append("\" ").Append(FormatEnumName(change.Reason));
        if (change.Joined.Count > 0) AppendMembers(text.Append(" joined="), change.Joined);
        if (change.Left.Count > 0) AppendMembers(text.Append(" left="), change.Left);
        AppendMembers(text.Append(" members="), change.Members);
        return text.Append(CultureInfo.InvariantCulture, $" change={change.Change}").ToString();
    }

    /// <summary>Formats a group message, for example <c>group "chat" message from=3.1 level=safe seq=12.0 counter=4 size=5</c></summary>
    public static string Format(in GroupDelivery message, int size) => string.Create(
        CultureInfo.InvariantCulture,
        $"group \"{message.Group}\" message from={message.Sender.Node}.{message.Sender.Session} "
        + $"level={FormatEnumName(message.Order.Level)} seq={message.Order.Seq}.{message.Order.Index} counter={message.Order.Counter} "
        + $"size={size}");

    /// <summary>
    /// Formats a quorum state, for example <c>quorum yes epoch=4 view=1.2a.9f3c51d0: 3 of 5 votes, need 3; nodes 4 and 5 are missing</c>
    /// </summary>
    public static string Format(QuorumState state)
    {
        var word = state.IsQuorate ? "yes" : "no";
        var synchronizing = state.IsSynchronizing ? " synchronizing" : "";
        return string.Create(
            CultureInfo.InvariantCulture, $"quorum {word}{synchronizing} epoch={state.Epoch} view={state.View?.Id}: {state.Reason}");
    }

    /// <summary>
    /// Formats an input as the method name and the services that received deliveries, for example <c>tick</c>, <c>acquire-locks</c> or
    /// <c>datagram+locks</c>.
    /// </summary>
    public static string Format(in NodeInput input)
    {
        var call = input.MethodName.StartsWith("On", StringComparison.Ordinal) ? input.MethodName[2..] : input.MethodName;
        return input.Delivered == DeliveryKinds.Nothing
            ? ToKebabCase(call)
            : $"{ToKebabCase(call)}+{input.Delivered.ToString().ToLowerInvariant().Replace(", ", "+", StringComparison.Ordinal)}";
    }

    /// <summary>Formats a diagnostic event of a node.</summary>
    public static string Format(NodeLogEvent fact, NodeTable nodes) => fact switch
    {
        NodeLogEvent.Ring ring => Format(ring.Event, nodes),
        NodeLogEvent.Peer peer =>
            $"node {peer.Node} (incarnation {peer.Incarnation.ShortId:x16}) is {FormatEnumName(peer.State)} ({FormatEnumName(peer.Reason)})",
        NodeLogEvent.Link link => $"link {link.LinkId} to node {link.Node} is {FormatEnumName(link.State)}",
        NodeLogEvent.Incompatible other => $"node {other.Node} is incompatible: this node has {other.Local}, and it has {other.Remote}",
        NodeLogEvent.TablesDiverged other =>
            $"the replicated state of node {other.Node} had diverged at log position {other.Position.Era}.{other.Position.Step}",
        NodeLogEvent.LeaseExtended lease => $"promises have extended the lease, which ends in {(long)lease.Remaining.TotalMilliseconds}ms",
        NodeLogEvent.Disturbance disturbance => $"{disturbance.Summary}: {disturbance.Closeness}",
        NodeLogEvent.LocksFreed freed => $"released {freed.Locks.Count} locks of clients on node {freed.Locks.Node}",
        _ => fact.ToString(),
    };

    /// <summary>Formats a diagnostic event of the ring protocol.</summary>
    public static string Format(TotemLogEvent fact, NodeTable nodes) => fact switch
    {
        TotemLogEvent.StateChanged change => $"{FormatEnumName(change.From)} -> {FormatEnumName(change.To)} ring={change.Ring}",
        TotemLogEvent.Gathering gathering => FormatGathering(gathering),
        TotemLogEvent.ConsensusReached consensus => $"consensus on members={FormatNodes(consensus.Members, nodes)} ring={consensus.Ring}",
        TotemLogEvent.Committing committing =>
            $"commit of ring={committing.Ring} accepted: "
            + $"proposed={FormatNodes(committing.Members, nodes)} mine={FormatNodes(committing.Proposal, nodes)}",
        TotemLogEvent.CommitRefused refused =>
            $"commit of ring={refused.Ring} refused: "
            + $"proposed={FormatNodes(refused.Proposed, nodes)} mine={FormatNodes(refused.LocalProposal, nodes)}",
        TotemLogEvent.Recovering recovering =>
            string.Create(
                CultureInfo.InvariantCulture,
                $"recovering {recovering.Frames} frames of ring={recovering.OldRing} on ring={recovering.Ring}"),
        TotemLogEvent.FlappingNodeExcluded held => $"node {held.Peer} is not admitted for {FormatMilliseconds(held.Duration)}",
        TotemLogEvent.LocalNodeStalled stalled =>
            $"this node was not scheduled for {FormatMilliseconds(stalled.Duration)}{(stalled.Rejoins ? " and is rejoining" : "")}",
        TotemLogEvent.Withdrawn => "this node stays out of the cluster, because a write to its state directory does not complete",
        TotemLogEvent.MalformedPacketDropped malformed => $"malformed packet from node {malformed.Peer}: {malformed.Description}",
        TotemLogEvent.FailedToReceive failed => $"node {failed.Peer} fails to receive messages after seq={failed.Aru}",
        _ => fact.ToString(),
    };

    /// <summary>Formats an enum value in kebab case, for example <c>TokenLost</c> as <c>token-lost</c>.</summary>
    public static string FormatEnumName<T>(T value)
        where T : struct, Enum => ToKebabCase(value.ToString());

    private static string ToKebabCase(string name)
    {
        var text = new StringBuilder(name.Length + 4);
        for (var i = 0; i < name.Length; i++)
        {
            if (char.IsUpper(name[i]) && i > 0) text.Append('-');
            text.Append(char.ToLowerInvariant(name[i]));
        }
        return text.ToString();
    }

    private static string FormatGathering(TotemLogEvent.Gathering gathering)
    {
        var by = gathering.Peer is { } peer ? $" by node {peer}" : "";
        var after = gathering.Reason == GatherReason.TokenLost ? $" after {FormatMilliseconds(gathering.SinceToken)}" : "";
        return $"gather ({FormatEnumName(gathering.Reason)}{by}{after}) ring={gathering.Ring}";
    }

    private static string FormatMilliseconds(TimeSpan span) =>
        string.Create(CultureInfo.InvariantCulture, $"{span.TotalMilliseconds:F0}ms");

    private static string FormatNodes(NodeSet set, NodeTable nodes) => $"({string.Join(',', nodes.ToNodeIds(set & nodes.All))})";

    private static void AppendMembers(StringBuilder text, IReadOnlyList<GroupMember> members) =>
        text.Append('(').AppendJoin(',', members.Select(member => $"{member.Node}.{member.Session}")).Append(')');

    private static void AppendMembers(StringBuilder text, IReadOnlyList<ViewMember> members) =>
        text.Append('(').AppendJoin(',', members.Select(m => m.Node)).Append(')');
}
