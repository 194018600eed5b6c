using Membership.Configuration;
using Membership.Links;
using Membership.Quorum;
using Proto = Membership.V1;

namespace Membership.Daemon.Views;

/// <summary>The identity and configuration of this daemon.</summary>
/// <param name="Configuration">The active cluster configuration.</param>
/// <param name="Self">The local node as configured at startup. Its name and id do not change while the daemon runs.</param>
/// <param name="Incarnation">The incarnation id, which identifies this run of the daemon.</param>
/// <param name="AllowFaultInjection">True if the daemon was started with --allow-fault-injection.</param>
internal sealed record DaemonIdentity(
    CurrentConfiguration Configuration, NodeConfiguration Self, IncarnationId Incarnation, bool AllowFaultInjection);

/// <summary>The data from which a status response is built.</summary>
/// <param name="Ring">The most recent snapshot from the ring thread, or null if that thread has never responded.</param>
/// <param name="IsFresh">False if the ring thread did not respond in time.</param>
/// <param name="Problems">The current problems, most severe first.</param>
/// <param name="NextFailure">One sentence that describes the impact of the next failure. Empty if that is not known yet.</param>
internal sealed record StatusInputs(RingSnapshot? Ring, bool IsFresh, IReadOnlyList<Proto.Problem> Problems, string NextFailure)
{
    /// <summary>The wanted services that are not serving, as users know them.</summary>
    public IReadOnlyList<string> DownServices { get; init; } = [];
}

/// <summary>Builds the GetStatus response from a snapshot of the ring. Has no side effects.</summary>
internal sealed class StatusResponseBuilder(DaemonIdentity identity, ViewProtoMapper protoViews, QuorumProtoMapper protoQuorum)
{
    private const string Stalled = "stalled";

    /// <summary>Builds the complete status response.</summary>
    /// <param name="snapshot">The ring snapshot, or null if the ring thread has never responded.</param>
    /// <param name="isFresh">False if the ring thread did not respond in time, so that the snapshot is the last known one.</param>
    /// <param name="quorumEntry">The latest quorum state with its view. If there is none yet, the snapshot's quorum state is used.</param>
    /// <param name="problems">All current problems.</param>
    /// <param name="now">The current time on the ring clock.</param>
    /// <param name="monotonicNanoseconds">The current time in CLOCK_MONOTONIC nanoseconds.</param>
    public Proto.GetStatusResponse Build(
        RingSnapshot? snapshot,
        bool isFresh,
        QuorumHistoryEntry? quorumEntry,
        IReadOnlyList<Proto.Problem> problems,
        Instant now,
        long monotonicNanoseconds)
    {
        var view = quorumEntry?.View;
        var quorum = quorumEntry?.State ?? snapshot?.Quorum;
        var configuration = snapshot?.Configuration ?? identity.Configuration.Value;
        var response = new Proto.GetStatusResponse
        {
            Cluster = configuration.ClusterName,
            Node = identity.Self.Id.Value,
            NodeName = identity.Self.Name,
            Version = DaemonVersion.Text,
            View = view is null ? null : protoViews.ToProto(view),
            ViewSinceMs = view is null ? 0 : (monotonicNanoseconds - view.Time) / 1_000_000,
            Quorate = quorum?.IsQuorate ?? false,
            Votes = quorum?.Votes ?? 0,
            VotesNeeded = quorum?.Needed ?? 0,
            VotesExpected = quorum?.Expected ?? 0,
            QuorumReason = quorum is null ? "the ring thread has not responded yet" : protoQuorum.Format(quorum.Explanation),
            RingState = snapshot is null || !isFresh ? Stalled : snapshot.State.ToString().ToLowerInvariant(),
            FaultInjection = identity.AllowFaultInjection,
            UptimeMs = now.Nanoseconds / 1_000_000,
            Profile = configuration.Timing.Profile,
            Boot = ViewProtoMapper.FormatIncarnationId(identity.Incarnation.ShortId),
            TNs = monotonicNanoseconds,
            ConfigurationWaits = snapshot is null ? "" : protoQuorum.Format(snapshot.PendingConfigurationReason),
            UpgradeWaits = quorum is not null && problems.Any(static problem => problem.Id.StartsWith("upgrade:", StringComparison.Ordinal))
                ? protoQuorum.DescribePendingUpgrade(quorum)
                : "",
            WitnessTrouble = quorum is null ? "" : protoQuorum.DescribeWitnessProblem(quorum),
            Problems = { problems },
        };
        for (var position = 0; position < configuration.Nodes.Count; position++)
        {
            var node = configuration.Nodes[position];
            var isMember = view?.View.Members.Any(member => member.Node == node.Id) ?? false;
            var status = BuildNodeStatus(
                node, snapshot?.NodeStates[position] ?? (isMember ? NodeMembershipState.Member : NodeMembershipState.Unreachable, default),
                quorum, now);
            if (snapshot is not null) AddObservedState(status, snapshot, position);
            response.Nodes.Add(status);
        }

        if (snapshot is not null)
        {
            foreach (var (name, value) in snapshot.Counters) response.Counters[name] = value;
            foreach (var (name, value) in snapshot.Dropped) response.Dropped[name] = value;
            response.Counters["snapshot_age_ms"] = Math.Max(0, (now - snapshot.Now).Ticks / TimeSpan.TicksPerMillisecond);
        }
        response.State = !response.Quorate ? Proto.ClusterState.NoQuorum
            : problems.Any(DegradesCluster) ? Proto.ClusterState.Degraded
            : Proto.ClusterState.Healthy;
        return response;
    }

    private static bool DegradesCluster(Proto.Problem problem) => problem is { HiddenMs: 0, Level: > Proto.ProblemLevel.Note };

    private Proto.NodeStatus BuildNodeStatus(
        NodeConfiguration node, (NodeMembershipState Standing, Instant Since) state, QuorumState? quorum, Instant now) => new()
        {
            Node = node.Id.Value,
            Name = node.Name,
            Addresses = { node.Links.Select(static link => $"{link}") },
            State = state.Standing switch
            {
                NodeMembershipState.Member => Proto.NodeState.Member,
                NodeMembershipState.HeldOut => Proto.NodeState.HeldOut,
                _ => Proto.NodeState.Unreachable,
            },
            Votes = quorum?.Members.Where(m => m.Node == node.Id).Select(m => (ulong?)m.Votes).FirstOrDefault() ?? node.Votes,
            Version = node.Id == identity.Self.Id ? DaemonVersion.Text : "",
            SinceMs = Math.Max(0, (now - state.Since).Ticks / TimeSpan.TicksPerMillisecond),
        };

    private void AddObservedState(Proto.NodeStatus status, RingSnapshot snapshot, int position)
    {
        var table = snapshot.Configuration.NodeTable;
        status.Groups = (uint)snapshot.GroupCounts[position];
        status.Absence = snapshot.AbsenceReasons[position];
        if (table[position] == identity.Self.Id) status.Hears.Add(ToNodeIds(table, snapshot.Reachable));
        else if (snapshot.Peers.FirstOrDefault(p => p.Node == table[position]) is { } peer)
        {
            status.Version = peer.ProductVersion;
            status.Hears.Add(ToNodeIds(table, peer.Hears));
            status.Links.Add(peer.Links.Select(link => BuildLinkStatus(link, snapshot.Now)));
        }
    }

    private static IEnumerable<uint> ToNodeIds(NodeTable table, NodeSet set) =>
        table.ToNodeIds(set & table.All).Select(id => (uint)id.Value);

    private static Proto.LinkStatus BuildLinkStatus(LinkStatus link, Instant now) => new()
    {
        Name = link.Link.ToString(),
        State = link.State switch
        {
            LinkState.Up => Proto.LinkState.Up,
            LinkState.OneWay => Proto.LinkState.OneWay,
            _ => Proto.LinkState.Down,
        },
        RttUs = link.Rtt is { } rtt ? rtt.Ticks / TimeSpan.TicksPerMicrosecond : 0,
        Loss = link.LossRate ?? 0,
        Hears = link.IsReceiving,
        HeardByPeer = link.IsPeerReceiving,
        DatagramBytes = (uint)link.PathMtuBytes,
        LastHeardMs = link.TimeSinceLastReceive is { } ago ? ago.Ticks / TimeSpan.TicksPerMillisecond : -1,
    };
}
