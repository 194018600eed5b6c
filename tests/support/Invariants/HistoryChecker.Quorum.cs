using Membership.Quorum;
using Membership.Totem;

namespace Membership.Invariants;

/// <summary>Checks the invariants that a reported quorum state can violate: I29, I30 and I32.</summary>
public sealed partial class HistoryChecker
{
    private readonly Dictionary<int, (View View, QuorumState State)> _quorumStates = [];
    private readonly Dictionary<RingId, List<string>> _quorumStatesByRing = [];
    private readonly Dictionary<(int Incarnation, RingId Ring), int> _quorumReportCounts = [];
    private readonly HashSet<RingId> _primaries = [];
    private View? _lastPrimary;

    /// <summary>
    /// Whether I29 and I30 apply: the configuration guarantees at most one quorate partition at any time, and no exception to that
    /// guarantee has occurred.
    /// </summary>
    public bool RequiresSingleQuoratePartition { get; set; } = true;

    /// <summary>
    /// Whether each primary view must share a member with the previous one (I30). This does not hold with a witness, which may grant its
    /// votes to a disjoint partition once no other partition counts them.
    /// </summary>
    public bool RequiresPrimaryViewOverlap { get; set; } = true;

    /// <summary>The number of reported quorum states, summed over all incarnations.</summary>
    public long QuorumReportCount { get; private set; }

    /// <summary>The number of views that were quorate on at least one node.</summary>
    public int PrimaryViewCount => _primaries.Count;

    /// <summary>Records and checks a quorum state that a node reported.</summary>
    public void RecordQuorumState(int incarnation, long at, QuorumState state)
    {
        QuorumReportCount++;
        if (state.View is not { } view) return;
        var node = _incarnations[incarnation];

        // Which nodes block an upgrade depends on the node's own release, so a report of only that is not common to all members.
        var isLocalNews = _quorumStates.TryGetValue(incarnation, out var last) && last.View.Id == view.Id && !last.State.IsSynchronizing
            && Summarize(last.State) == Summarize(state) && !last.State.NodesBlockingUpgrade.SequenceEqual(state.NodesBlockingUpgrade)
            && last.State.ProtocolVersion == state.ProtocolVersion;
        _quorumStates[incarnation] = (view, state);
        if (!view.Members.Contains(node.Name))
            ReportViolation("I32", $"{node} reported a quorum state for view {view.Id}, of which it is not a member");
        if (state.IsQuorate && state.IsSynchronizing)
            ReportViolation("I32", $"{node} reported quorum in view {view.Id} before all members' quorum reports had arrived");
        if (state is { IsSynchronizing: false, IsWithdrawn: false } && !isLocalNews) CheckQuorumStateAgreement(node, view, state);
        if (state.IsQuorate) CheckSingleQuoratePartition(node, view, at);
    }

    /// <summary>Checks that all members of a ring report the same sequence of quorum states for it, or a prefix of that sequence.</summary>
    private void CheckQuorumStateAgreement(IncarnationRecord node, View view, QuorumState state)
    {
        var ring = view.Id.Ring;
        var reported = Summarize(state);
        if (!_quorumStatesByRing.TryGetValue(ring, out var ringStates)) _quorumStatesByRing.Add(ring, ringStates = []);
        var position = _quorumReportCounts.GetValueOrDefault((node.IndexInFrame, ring));
        _quorumReportCounts[(node.IndexInFrame, ring)] = position + 1;
        if (position == ringStates.Count) ringStates.Add(reported);
        else if (ringStates[position] != reported)
            ReportViolation(
                "I32",
                $"quorum state {position + 1} of ring {ring} differs: {node} reported '{reported}', "
                + $"another member reported '{ringStates[position]}'");
    }

    private void CheckSingleQuoratePartition(IncarnationRecord node, View view, long at)
    {
        if (!RequiresSingleQuoratePartition) return;
        foreach (var (other, reported) in _quorumStates)
        {
            if (!reported.State.IsQuorate || _incarnations[other].StopReason is not null || HaveCommonNode(reported.View, view)) continue;
            ReportViolation(
                "I29",
                $"split brain at {at / 1e6:F3} ms: {node} is quorate in {FormatViewMembers(view)} while {_incarnations[other]} is quorate "
                + $"in {FormatViewMembers(reported.View)}");
        }

        if (!_primaries.Add(view.Id.Ring)) return;
        if (RequiresPrimaryViewOverlap && _lastPrimary is { } last && !HaveCommonNode(last, view))
            ReportViolation(
                "I30", $"primary view {FormatViewMembers(view)} shares no member with the previous primary view {FormatViewMembers(last)}");
        _lastPrimary = view;
    }

    private static string Summarize(QuorumState state) =>
        $"{(state.IsQuorate ? "quorate" : "not quorate")} {state.Votes}/{state.Needed}/{state.Expected} epoch {state.Epoch}: {state.Reason}";

    private static bool HaveCommonNode(View left, View right) =>
        left.Members.Any(member => right.Members.Any(other => other.Node == member.Node));

    private static string FormatViewMembers(View view) => $"({string.Join(',', view.Members.Select(member => member.Node))})";
}
