using System.Diagnostics;
using Membership.Configuration;
using Membership.Daemon.Outlooks;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;
using Proto = Membership.V1;

namespace Membership.Daemon.Views;

/// <summary>Converts quorum states to protobuf messages and operator texts, with node names instead of ids.</summary>
/// <param name="configuration">The active configuration, which provides the node names.</param>
/// <param name="protoViews">Converts views to protobuf messages.</param>
/// <param name="witness">Returns the state of the witness connection. If null, only the configured witness settings are shown.</param>
internal sealed class QuorumProtoMapper(
    CurrentConfiguration configuration, ViewProtoMapper protoViews, Func<Proto.WitnessState?>? witness = null)
{
    /// <summary>Converts one quorum state to its protobuf message.</summary>
    public Proto.Quorum ToProto(QuorumHistoryEntry entry)
    {
        var state = entry.State;
        var settings = configuration.Value.Quorum;
        var quorum = new Proto.Quorum
        {
            Quorate = state.IsQuorate,
            Votes = state.Votes,
            VotesNeeded = state.Needed,
            VotesExpected = state.Expected,
            Reason = Format(state.Explanation),
            Mode = FormatMode(settings.Mode),
            View = entry.View is null ? null : protoViews.ToProto(entry.View),
            Members = { state.Members.Select(ToProtoMember) },
            Epoch = state.Epoch,
            Synchronizing = state.IsSynchronizing,
            Revision = entry.Revision,
            TNs = entry.Time,
            Flags = { state.Conditions.ToKeywords() },
            Rules = state.ProtocolVersion,
            RulesAwait = { state.NodesBlockingUpgrade.Select(static node => (uint)node.Value) },
        };
        if (settings.Witness is { } witnessSettings) quorum.Witness = GetWitnessState(witnessSettings, state);
        if (!state.IsQuorate) quorum.Outlook = GetOutlook(state, new Instant(Stopwatch.GetTimestamp() - entry.ClockOrigin));
        if (state.Lease is { } lease) AddLeaseTimes(quorum, lease, entry.ClockOrigin);
        return quorum;
    }

    /// <summary>Returns how a partition gets quorum.</summary>
    /// <param name="state">The quorum state of this node.</param>
    /// <param name="now">The current time on the ring's clock.</param>
    public Proto.Outlook GetOutlook(QuorumState state, Instant now)
    {
        var votesBy = witness?.Invoke() is { Connected: true } session
            ? now + TimeSpan.FromMilliseconds(session.VotesInMs)
            : (Instant?)null;
        return new OutlookMapper(GetDisplayName, now) { IsFirstStart = state.IsFirstStart }
            .ToProto(QuorumOutlook.Find(state, votesBy, now));
    }

    private static void AddLeaseTimes(Proto.Quorum quorum, QuorumLease lease, long origin)
    {
        var now = Stopwatch.GetTimestamp(); // MonotonicClock has verified that this is CLOCK_MONOTONIC.
        var exclusiveFrom = origin + lease.ExclusiveFrom.Nanoseconds;
        quorum.EarlierLeasesEndInMs = (Math.Max(0, exclusiveFrom - now) + NanosecondsPerMillisecond - 1) / NanosecondsPerMillisecond;
        if (lease.QuorateUntil == default) return;
        var until = origin + lease.QuorateUntil.Nanoseconds;

        // If quorum depends on the witness's votes, it also ends when the witness's grant to this node expires.
        if (quorum.Witness is { Granted: true, LeaseMs: > 0 } witness && quorum.Votes - witness.Votes < quorum.VotesNeeded)
            until = Math.Min(until, now + (witness.LeaseMs * NanosecondsPerMillisecond));
        quorum.QuorateUntilNs = until;
        quorum.ExclusiveFromNs = exclusiveFrom;
        quorum.QuorateForMs = Math.Max(0, until - now) / NanosecondsPerMillisecond;
        quorum.ExclusiveInMs = quorum.EarlierLeasesEndInMs;
    }

    private const long NanosecondsPerMillisecond = 1_000_000;

    /// <summary>Formats a message with node names, as one bounded line, because it may quote program output from any node.</summary>
    public string Format(NodeText message) => Format(message, configuration.NameOf);

    /// <inheritdoc cref="Format(NodeText)"/>
    public static string Format(NodeText message, Func<NodeId, string?> nameOf) =>
        SingleLineText.Sanitize(message.Format(nameOf), TextLengthMax);

    /// <inheritdoc cref="CurrentConfiguration.GetDisplayName"/>
    public string GetDisplayName(NodeId node) => configuration.GetDisplayName(node);

    /// <summary>
    /// The maximum length of a message in characters. It is large because a reason can list every node with that node's own error text.
    /// </summary>
    private const int TextLengthMax = 8000;

    /// <summary>True if this node is connected to the witness.</summary>
    public bool IsWitnessConnected => witness?.Invoke()?.Connected ?? false;

    /// <summary>The witness's release, or null if this node is not connected to a witness.</summary>
    public string? WitnessVersion => witness?.Invoke() is { Connected: true } state ? state.Version : null;

    /// <summary>True if this node refuses the witness because of its release.</summary>
    public bool IsWitnessRefused => witness?.Invoke()?.Outdated ?? false;

    /// <summary>
    /// Explains why the witness would not help this node keep quorum if other nodes failed. Returns an empty string if it would help or if
    /// no witness is configured.
    /// </summary>
    /// <param name="localNode">How the message refers to the local node.</param>
    public string DescribeWitnessProblem(QuorumState state, string localNode = "this node")
    {
        if (configuration.Value.Quorum.Witness is not { } settings || GetWitnessState(settings, state) is not { } witnessState
            || witnessState is { Connected: true, Granted: true })
            return "";
        var problem = witnessState.Outdated ? $"is older than release 0.3.0, so {localNode} does not use its votes"
            : witnessState.Connected ? "grants no votes to this partition"
            : $"does not respond to {localNode}";
        var detail = witnessState is { Outdated: false, Reason.Length: > 0 } ? $" ({witnessState.Reason.TrimEnd('.')})" : "";
        return $"the witness {witnessState.Address} "
            + $"{problem}{detail}{(state.IsQuorate ? "; the next failure may cost this partition its quorum" : "")}";
    }

    /// <summary>
    /// Describes the nodes that are too old to participate, or that keep the cluster on an older protocol version. Returns an empty string
    /// if the newest version is active or nothing is known yet.
    /// </summary>
    public string DescribePendingUpgrade(QuorumState state)
    {
        if (state.OutdatedMembers.Count > 0)
        {
            var (run, be, them) = state.OutdatedMembers.Count == 1 ? ("runs", "is", "it") : ("run", "are", "them");
            return Format(
                $"{NodeText.FromNodeList([.. state.OutdatedMembers])} {run} an older version than the other nodes and {be} excluded from "
                + $"the cluster's decisions: upgrade {them}");
        }

        if (state.NodesBlockingUpgrade.Count == 0) return "";
        // The view is not null while nodes are awaited.
        var older = state.NodesBlockingUpgrade.Where(node => state.View!.Members.Any(member => member.Node == node)).ToList();
        var absent = state.NodesBlockingUpgrade.Except(older).ToList();
        List<NodeText> parts = [];
        if (older.Count > 0)
            parts.Add($"{NodeText.FromNodeList(older)} {(older.Count == 1 ? "runs" : "run")} an older version of the daemon: "
                + $"upgrade {(older.Count == 1 ? "it" : "them")}");
        if (absent.Count > 0) parts.Add($"{NodeText.FromNodeList(absent)} {(absent.Count == 1 ? "has" : "have")} to join the cluster once");
        return Format(
            $"the cluster uses an older protocol version until every node supports the newer one; {NodeText.Join(", and ", parts)}");
    }

    private static string FormatMode(QuorumMode mode) => mode switch
    {
        QuorumMode.TwoNode => "two-node",
        QuorumMode.LastManStanding => "last-man-standing",
        _ => "majority",
    };

    private Proto.QuorumMember ToProtoMember(QuorumMember member) =>
        new()
        {
            Node = member.Node.Value,
            Name = configuration.NameOf(member.Node) ?? "",
            Votes = member.Votes,
            Present = member.IsPresent,
        };

    private Proto.WitnessState GetWitnessState(WitnessConfiguration settings, QuorumState state)
    {
        var witnessState = witness?.Invoke() ?? new Proto.WitnessState
        {
            Address = $"{settings.Host}:{settings.Port}",
            Algorithm = settings.Algorithm == WitnessAlgorithm.LastManStanding ? "lms" : "ffsplit",
            Votes = settings.Votes,
        };
        witnessState.Granted = state.WitnessGranted;
        return witnessState;
    }
}
