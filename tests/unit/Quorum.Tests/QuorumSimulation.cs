using Membership.Links;
using Membership.Totem;

namespace Membership.Quorum.Tests;

/// <summary>
/// Thrown when the simulation finds a violated guarantee. The message names the guarantee and includes the end of the trace.
/// </summary>
internal sealed class GuaranteeViolatedException(string message) : Exception(message);

/// <summary>
/// Simulates quorum nodes on ideal extended virtual synchrony: each ring totally orders its messages, each member receives a prefix of
/// them, and members that move to the next ring together deliver the same messages.
/// </summary>
/// <remarks>
/// The seed determines the whole run. Checks I29 (at most one quorate partition), I30 (consecutive primary views share a member) and I32
/// (one quorum state per log position).
/// </remarks>
internal sealed class QuorumSimulation
{
    private static readonly TimeSpan StepTime = TimeSpan.FromMilliseconds(50);

    private readonly Func<NodeId, QuorumOptions> _options;
    private readonly Random _random;
    private readonly Dictionary<(RingId Ring, int Place), string> _statesByPosition = [];
    private readonly List<string> _trace = [];
    private readonly Dictionary<RingId, RingId> _primaries = [];
    private ulong _ringSequence;
    private ulong _lastIncarnation;
    private SimulatedQuorumNode[] _lastPrimary = [];
    private NodeId[] _lastPrimaryNodes = [];
    private RingId? _ringGrantedByWitness;
    private ulong _witnessGrantCount;
    private ulong _witnessVotingNumber;
    private readonly Dictionary<(RingId Ring, uint Rules), HashSet<NodeId>> _nodesByProtocolVersion = [];
    private uint _activeProtocolVersion;   // the highest protocol version that all members of a primary view have used

    public QuorumSimulation(int seed, int nodes, Func<NodeId, QuorumOptions> options)
    {
        _random = new Random(seed);
        _options = options;
        HasWitness = options(new NodeId(1)).Witness != WitnessAlgorithm.None;
        Nodes = [.. Enumerable.Range(1, nodes).Select(i => new SimulatedQuorumNode(this, new NodeId((ushort)i)))];
    }

    public IReadOnlyList<SimulatedQuorumNode> Nodes { get; }

    public Instant Now { get; private set; }

    /// <summary>One line for each ordered message and each persisted record, with its bytes in hex.</summary>
    public List<string> MessageAndRecordHexLog { get; } = [];

    public Random Random => _random;

    /// <summary>
    /// Whether any configuration file has a witness. If so, consecutive primary views may share only the witness and no node.
    /// </summary>
    public bool HasWitness { get; set; }

    /// <summary>
    /// Whether to check that at most one partition is quorate. Set to false after one of the documented exceptions has occurred.
    /// </summary>
    public bool ChecksForSplitBrain { get; set; } = true;

    /// <summary>Whether to check that all members have the same quorum state at the same log position.</summary>
    public bool ChecksForAgreement { get; set; } = true;

    public int PrimaryViewCount { get; private set; }

    public int QuorumChangeCount { get; set; }

    public IEnumerable<string> Trace => _trace;

    public IEnumerable<SimulatedQuorumNode> RunningNodes => Nodes.Where(node => node.Core is not null);

    public void AddTrace(string line) => _trace.Add($"{Now} {line}");

    public void Start(SimulatedQuorumNode node)
    {
        node.Start(_options(node.Id), ++_lastIncarnation);
        AddTrace($"start {node.Id} record "
            + $"{(node.PersistedRecord is null ? "none" : $"epoch {node.PersistedRecord.Epoch} voting number {node.PersistedRecord.Voting.Number}")}, file {string.Join(' ', _options(node.Id).Voters)}");
    }

    public void Stop(SimulatedQuorumNode node, bool losesDisk)
    {
        node.Stop(losesDisk);
        // A version that no remaining disk records may be forgotten.
        _activeProtocolVersion =
            Math.Min(_activeProtocolVersion, Nodes.Max(static other => other.PersistedRecord?.HighestProtocolVersion ?? 0));
        AddTrace($"stop {node.Id}{(losesDisk ? " and loses its disk" : "")}");
    }

    /// <summary>Restarts a node, given by id, with a release that supports the protocol versions up to the given one.</summary>
    public void Install(int id, uint version, bool isEarlierRelease = false, bool losesDisk = false)
    {
        var node = Nodes[id - 1];
        Stop(node, losesDisk);
        (node.SupportedProtocolVersion, node.IsEarlierRelease) = (version, isEarlierRelease);
        Start(node);
    }

    /// <summary>Bootstraps the cluster with a primary view of all nodes, then restarts every node with its saved state.</summary>
    public void BootstrapAndRestart()
    {
        BeginPartition([[.. Nodes]]);
        Quiesce();
        foreach (var node in Nodes) Stop(node, losesDisk: false);
        foreach (var node in Nodes) Start(node);
    }

    /// <summary>
    /// Performs one random step on a random node: orders, receives or delivers a message, completes a disk write or handles a timer tick.
    /// </summary>
    public void Step()
    {
        Now += StepTime * _random.NextDouble();
        var node = Nodes[_random.Next(Nodes.Count)];
        if (node.Core is null) return;
        if (node.PendingTransition is not null)
        {
            // Between two rings, a node can only install the next view.
            if (_random.Next(3) == 0) node.InstallNextRing();
        }
        else
        {
            switch (_random.Next(5))
            {
                case 0: node.OrderNext(); break;
                case 1: node.CompleteWrite(); break;
                case 2: node.Core.OnTick(Now, node); break;
                default: node.Deliver(); break;
            }
        }

        if (HasWitness && _random.Next(20) == 0) SimulateWitness();
        CheckNoSplitBrain();
    }

    /// <summary>Runs the simulation until all pending views, messages and disk writes have completed. Advances time by 60 s.</summary>
    public void Quiesce()
    {
        for (var quiet = 0; quiet < 3; quiet++)
        {
            foreach (var node in RunningNodes)
            {
                if (node.PendingTransition is not null) node.InstallNextRing();
            }

            var isBusy = true;
            while (isBusy)
            {
                isBusy = false;
                foreach (var node in RunningNodes)
                {
                    node.Core!.OnTick(Now, node);
                    isBusy |= node.OrderNext() | node.CompleteWrite() | node.Deliver();
                }

                CheckNoSplitBrain();
            }

            Now += TimeSpan.FromSeconds(20);
        }
    }

    /// <summary>
    /// Starts to partition the running nodes into the given groups. Members of one old ring that stay together deliver the same messages
    /// before they install the new view.
    /// </summary>
    public void BeginPartition(IReadOnlyList<SimulatedQuorumNode[]> groups)
    {
        foreach (var node in RunningNodes)
        {
            while (node.PendingTransition is not null) node.InstallNextRing();
        }

        foreach (var group in groups)
        {
            if (group.Length == 0) continue;
            var ring = new RingId(group[0].Id, ++_ringSequence, group[0].Incarnation);
            var log = new RingLog(ring, group);
            foreach (var companions in group.GroupBy(node => node.CurrentRing))
            {
                if (companions.Key is { } old && old.Members.Select(m => m.Id).SequenceEqual(group.Select(m => m.Id))
                    && old.Incarnations.SequenceEqual(group.Select(m => m.Incarnation)))
                    continue;
                var received = companions.Max(node => node.ReceivedMessageCount);
                var regular = companions.Max(node => node.DeliveredMessageCount);
                regular += received > regular ? _random.Next(received - regular + 1) : 0;
                var departed = companions.Key?.Members.Where(member => member.AnnouncedLeave).Select(member => member.Id).ToHashSet() ?? [];
                foreach (var node in companions)
                    node.PendingTransition = new RingTransition(log, [.. companions], received, regular, departed);
            }
        }

        AddTrace($"views {string.Join(" | ", groups.Select(group => string.Join(',', group.Select(node => node.Id))))}");
    }

    /// <summary>Partitions the nodes, given by id, into these views and runs until all pending work has completed.</summary>
    public void FormViews(params int[][] partitions)
    {
        BeginPartition([.. partitions.Select(partition => partition.Select(id => Nodes[id - 1]).ToArray())]);
        Quiesce();
    }

    /// <summary>
    /// Requests a quorum change on a node and waits for the result. Returns null on success, or the reason for the refusal.
    /// </summary>
    public string? RequestChange(int id, QuorumChange change)
    {
        var node = Nodes[id - 1];
        node.RequestChange(change);
        Quiesce();
        return node.ChangeResults[(ulong)node.RequestedChangeCount];
    }

    /// <summary>
    /// Reloads the configuration file on all running nodes, then simulates that the witness has persisted their voting configuration
    /// numbers.
    /// </summary>
    public void ReloadFiles()
    {
        foreach (var node in RunningNodes) node.ReloadFile(_options(node.Id));
        Quiesce();
        foreach (var node in RunningNodes) node.Core!.OnWitnessVotingNumber(PersistedVotingNumberOf(node), node);
        Quiesce();
    }

    /// <summary>Simulates that the witness grants its votes to a node's ring.</summary>
    /// <param name="id">The id of the node that receives the grant.</param>
    /// <param name="number">The grant number.</param>
    /// <param name="lastGrantElsewhere">
    /// The number of the latest grant to a ring without that node, or null if the witness does not know it.
    /// </param>
    public void GrantWitnessVotes(int id, ulong number, ulong? lastGrantElsewhere = null)
    {
        var node = Nodes[id - 1];
        node.Core!.OnWitnessResponse(
            Now, new WitnessResponse(node.CurrentRing!.Id, true, number, "chosen") { LastGrantWithoutNode = lastGrantElsewhere }, node);
        Quiesce();
    }

    /// <summary>Checks I32: all members have the same quorum state at the same log position.</summary>
    public void CheckAgreement(SimulatedQuorumNode node)
    {
        if (!ChecksForAgreement) return;
        var state = node.Core!.State;
        if (node.CurrentRing is not { } log || state.IsSynchronizing || node.IsInTransition || state.View?.Id.Ring != log.Id) return;
        var description = $"{state.IsQuorate} {state.Votes}/{state.Needed}/{state.Expected} epoch {state.Epoch}: "
            + $"{state.Reason} [{string.Join(' ', state.Conditions.ToKeywords())}] {string.Join(',', state.Members)}, protocol version "
            + $"{state.ProtocolVersion} {state.IsProtocolUpgradePending} without {string.Join(',', state.OutdatedMembers)}";
        if (_statesByPosition.TryAdd((log.Id, node.DeliveredMessageCount), description)) return;
        var other = _statesByPosition[(log.Id, node.DeliveredMessageCount)];
        if (other != description)
            ReportViolation(
                $"I32: in ring {log.Id} at position {node.DeliveredMessageCount}, node {node.Id} reports '{description}' but another node "
                + $"reported '{other}'");
    }

    /// <summary>
    /// Checks I30: each primary view shares a member with the previous one. Also checks that the protocol version never drops below one
    /// that all members of a primary view have used.
    /// </summary>
    public void OnChanged(SimulatedQuorumNode node, QuorumState state)
    {
        AddTrace($"{node.Id}: {(state.IsQuorate ? "quorate" : "not quorate")} {(state.IsSynchronizing ? "(synchronizing) " : "")}view "
            + $"{state.View?.Id} epoch {state.Epoch} {state.Reason}");
        if (state is { IsQuorate: true, IsSynchronizing: false, IsProtocolUpgradePending: false })
        {
            // All members started without saved state, so this is a new cluster.
            if (node.CurrentRing is { } log && log.Members.All(static member => member.HadNoRecord))
                _activeProtocolVersion = Math.Min(_activeProtocolVersion, state.ProtocolVersion);
            if (ChecksForSplitBrain && state.ProtocolVersion < _activeProtocolVersion)
                ReportViolation(
                    $"node {node.Id} uses protocol version {state.ProtocolVersion} after a primary view used version "
                    + $"{_activeProtocolVersion}");
            if (state.OutdatedMembers.Contains(node.Id))
                ReportViolation($"node {node.Id} decides quorum under a protocol version that it does not support");
            if (!_nodesByProtocolVersion.TryGetValue((state.View!.Id.Ring, state.ProtocolVersion), out var reportedNodes))
                _nodesByProtocolVersion[(state.View.Id.Ring, state.ProtocolVersion)] = reportedNodes = [];
            reportedNodes.Add(node.Id);
            // A conversion to the oldest version is not acknowledged, so a member that crashes at once may still run its older release.
            if (state.ProtocolVersion != ProtocolVersions.Oldest && state.View.Members.All(member => reportedNodes.Contains(member.Node)))
                _activeProtocolVersion = Math.Max(_activeProtocolVersion, state.ProtocolVersion);
        }

        if (!state.IsQuorate || state.View is not { } view || !_primaries.TryAdd(view.Id.Ring, view.Id.Ring)) return;
        PrimaryViewCount++;
        NodeId[] members = [.. view.Members.Select(member => member.Node)];

        // With a witness, the two views may share only the witness.
        if (ChecksForSplitBrain && !HasWitness && _lastPrimaryNodes.Length > 0 && !members.Intersect(_lastPrimaryNodes).Any())
            ReportViolation(
                $"I30: the primary view {string.Join(',', members)} shares no member with the previous one, "
                + $"{string.Join(',', _lastPrimaryNodes)}");
        _lastPrimaryNodes = members;
    }

    private void CheckNoSplitBrain()
    {
        if (!ChecksForSplitBrain) return;
        _lastPrimary = [];
        foreach (var node in RunningNodes)
        {
            if (!node.Core!.State.IsQuorate) continue;
            if (_lastPrimary.Length > 0 && !_lastPrimary.Intersect(node.CurrentRing!.Members).Any())
                ReportViolation(
                    $"I29: two disjoint partitions are quorate: {string.Join(',', _lastPrimary.Select(n => n.Id))} and "
                    + $"{string.Join(',', node.CurrentRing!.Members.Select(n => n.Id))}");
            _lastPrimary = node.CurrentRing!.Members;
        }
    }

    /// <summary>
    /// Simulates the witness. It grants its votes to one ring, and to another only when no node counts them or could count them after late
    /// messages arrive, because real leases outlast such delays. It tracks the highest voting configuration number that a node has
    /// persisted and refuses rings that know only lower ones.
    /// </summary>
    private void SimulateWitness()
    {
        foreach (var node in RunningNodes.Where(node => node.PendingTransition is null))
        {
            if (_random.Next(3) != 0) continue;
            _witnessVotingNumber = Math.Max(_witnessVotingNumber, PersistedVotingNumberOf(node));
            node.Core!.OnWitnessVotingNumber(_witnessVotingNumber, node);
            var isFree = RunningNodes.All(other =>
                other.CurrentRing == node.CurrentRing
                || !(other.Core!.State.WitnessGranted || other.HoldsWitnessGrant || other.HasPendingWitnessMessage));
            var isCurrent = RunningNodes.Any(
                other => other.CurrentRing == node.CurrentRing && PersistedVotingNumberOf(other) >= _witnessVotingNumber);
            var grants = isFree && isCurrent && _random.Next(4) != 0;
            if (grants && _ringGrantedByWitness != node.CurrentRing?.Id)
                (_ringGrantedByWitness, _witnessGrantCount) = (node.CurrentRing?.Id, _witnessGrantCount + 1);
            node.HoldsWitnessGrant = grants;
            node.Core.OnWitnessResponse(
                Now, grants ? new WitnessResponse(node.CurrentRing?.Id ?? RingId.None, true, _witnessGrantCount, "chosen") : null, node);
        }
    }

    private static ulong PersistedVotingNumberOf(SimulatedQuorumNode node) =>
        node.PersistedRecord is { } record ? record.Pending.Select(voting => voting.Number).Append(record.Voting.Number).Max() : 0;

    private void ReportViolation(string message) =>
        throw new GuaranteeViolatedException($"{message}\n{string.Join('\n', _trace.TakeLast(60))}");
}
