using Membership.Links;
using Membership.Totem;

namespace Membership.Invariants.Tests;

/// <summary>Builds a history for the checker event by event. Each event advances the clock by one millisecond.</summary>
internal sealed class HistoryBuilder
{
    private readonly List<ViewMember> _viewMembers = [];
    private readonly Dictionary<(int Sender, ulong Counter), (ulong Hash, DeliveryLevel Level)> _sent = [];
    private readonly Dictionary<int, ulong> _counters = [];

    public HistoryChecker Checker { get; } = new();

    public long Now { get; private set; }

    /// <summary>
    /// Starts an incarnation of a node and returns its index. The incarnation id distinguishes restarts of the same node.
    /// </summary>
    public int StartNode(ushort id, ulong incarnation = 1, bool hasDisk = true)
    {
        var name = new ViewMember(new NodeId(id), incarnation);
        var index = Checker.AddIncarnation(name, hasDisk);
        while (_viewMembers.Count <= index) _viewMembers.Add(default);
        _viewMembers[index] = name;
        return index;
    }

    public static RingId Ring(ulong sequence, ushort representative = 1) => new(new NodeId(representative), sequence, 7UL << 32);

    public ViewMember[] GetViewMembers(params int[] nodes) => [.. nodes.Select(node => _viewMembers[node])];

    /// <summary>Installs a regular view of all <paramref name="members"/> on each of them.</summary>
    public void FormView(RingId ring, params int[] members)
    {
        foreach (var member in members) InstallRegular(member, ring, members);
    }

    public void InstallRegular(int node, RingId ring, params int[] members) =>
        Checker.RecordViewInstall(node, AdvanceClock(), ViewId.Regular(ring), GetViewMembers(members));

    public void InstallTransitional(int node, RingId next, RingId old, params int[] members) =>
        Checker.RecordViewInstall(node, AdvanceClock(), new ViewId(next, old), GetViewMembers(members));

    /// <summary>Moves a node to the next ring by installing the transitional view and then the regular view.</summary>
    public void MoveToRing(int node, RingId old, RingId next, int[] transitionalMembers, int[] members)
    {
        InstallTransitional(node, next, old, transitionalMembers);
        InstallRegular(node, next, members);
    }

    /// <summary>Records that the node accepted a message for sending, and returns the message's counter.</summary>
    public ulong Send(int node, DeliveryLevel level = DeliveryLevel.Agreed)
    {
        var counter = _counters[node] = _counters.GetValueOrDefault(node) + 1;
        var hash = (counter * 1000) + (ulong)node;
        _sent[(node, counter)] = (hash, level);
        Checker.RecordSend(node, AdvanceClock(), counter, hash, 10, level);
        return counter;
    }

    public void Deliver(int node, RingId ring, ulong seq, int sender, ulong counter, ulong? hash = null)
    {
        var (sent, level) = _sent.GetValueOrDefault((sender, counter), (99UL, DeliveryLevel.Agreed));
        var delivery = new Delivery(ring, new Seq(seq), 0, _viewMembers[sender].Node, _viewMembers[sender].Incarnation, counter, level, 0);
        Checker.RecordDelivery(node, AdvanceClock(), delivery, hash ?? sent, 10);
    }

    public void Crash(int node) => Checker.RecordCrash(node, AdvanceClock());

    /// <summary>Ends the history without claiming that the cluster is quiescent, so that only safety is checked.</summary>
    public void Finish() => Checker.RunFinalChecks(new HistoryEnding());

    /// <summary>Ends the history with a quiescent cluster, so that liveness is checked too.</summary>
    public void FinishQuiesced(long? stableSince = null, params int[][] cliques) =>
        Checker.RunFinalChecks(
            new HistoryEnding { IsQuiesced = true, StableSince = stableSince, ConnectedPartitions = cliques.Length > 0 ? cliques : null });

    private long AdvanceClock() => Now += 1_000_000;
}
