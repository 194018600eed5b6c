using System.Globalization;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;
using Proto = Membership.V1;

namespace Membership.Testing;

/// <summary>Converts a node's views and quorum state to the API's protobuf messages.</summary>
internal static class ProtoConverter
{
    public static string FormatNodeName(NodeId node) => $"n{node.Value}";

    public static Proto.View ToProtoView(View view, ulong revision, Instant now) => new()
    {
        Id = view.Id.ToString(),
        Transitional = view.IsTransitional,
        Number = view.Number,
        Members = { view.Members.Select(ToProtoViewMember) },
        Previous = view.Previous?.ToString() ?? "",
        Joined = { view.Joined.Select(ToProtoViewMember) },
        Left = { view.Left.Select(ToProtoViewMember) },
        TNs = now.Nanoseconds,
        Revision = revision,
    };

    /// <summary>Converts a quorum state to its protobuf message.</summary>
    /// <param name="state">The quorum state.</param>
    /// <param name="view">The state's view as this node installed it, or null before the first view.</param>
    /// <param name="revision">The state's sequence number since the node started, beginning at 1.</param>
    /// <param name="now">The time at which the state was reached.</param>
    public static Proto.Quorum ToProtoQuorum(QuorumState state, Proto.View? view, ulong revision, Instant now) => new()
    {
        Quorate = state.IsQuorate,
        Votes = state.Votes,
        VotesNeeded = state.Needed,
        VotesExpected = state.Expected,
        Reason = FormatQuorumReason(state),
        Mode = "majority",
        View = view,
        Members =
        {
            state.Members.Select(member =>
                new Proto.QuorumMember
                {
                    Node = member.Node.Value,
                    Name = FormatNodeName(member.Node),
                    Votes = member.Votes,
                    Present = member.IsPresent,
                }),
        },
        Epoch = state.Epoch,
        Synchronizing = state.IsSynchronizing,
        Revision = revision,
        TNs = now.Nanoseconds,
        Flags = { state.Conditions.ToKeywords() },
        Rules = state.ProtocolVersion,
    };

    /// <summary>Adds the quorum lease times, with the remaining durations relative to now.</summary>
    public static void AddLeaseTimes(Proto.Quorum quorum, QuorumLease lease, Instant now)
    {
        quorum.QuorateUntilNs = lease.QuorateUntil.Nanoseconds;
        quorum.ExclusiveFromNs = lease.ExclusiveFrom.Nanoseconds;
        quorum.QuorateForMs = lease.QuorateUntil > now ? (long)(lease.QuorateUntil - now).TotalMilliseconds : 0;
        quorum.ExclusiveInMs = lease.ExclusiveFrom > now ? (long)Math.Ceiling((lease.ExclusiveFrom - now).TotalMilliseconds) : 0;
    }

    /// <summary>Formats the reason for a quorum state with node names instead of ids.</summary>
    public static string FormatQuorumReason(QuorumState state) => state.Explanation.Format(FormatNodeName);

    private static Proto.ViewMember ToProtoViewMember(ViewMember member) =>
        new()
        {
            Node = member.Node.Value,
            Name = FormatNodeName(member.Node),
            Boot = member.Incarnation.ToString("x16", CultureInfo.InvariantCulture),
        };
}
