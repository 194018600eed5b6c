using System.Runtime.CompilerServices;
using Membership.Cpg;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Node;

/// <summary>Everything a node needs to begin: settings and what the host drew or read.</summary>
/// <param name="Links">Settings of the links.</param>
/// <param name="Totem">Settings of the ring.</param>
/// <param name="Quorum">Settings of quorum; valid ones.</param>
/// <param name="QuorumRecord">What <see cref="INodeEffects.PersistQuorum"/> last made durable in an earlier start; null on the first.</param>
/// <param name="Groups">Limits of process groups.</param>
/// <param name="Boot">128 random bits of this start.</param>
/// <param name="RingSequence">Highest ring sequence that an earlier start may have used (the newest valid reservation).</param>
/// <param name="ReservedUpTo">Ring sequences up to this one are already durable for this start.</param>
/// <param name="Seed">Seed of the node's one random source.</param>
public sealed record NodeStart(
    LinkOptions Links, TotemOptions Totem, QuorumOptions Quorum, QuorumRecord? QuorumRecord, CpgOptions Groups, BootId Boot, ulong RingSequence, ulong ReservedUpTo, int Seed)
{
    /// <summary>All that this node's file says for every node; quorum keeps it with who counts.</summary>
    public string ConfigurationText { get; init; } = "";

    /// <summary>Resources of this node's file.</summary>
    public IReadOnlyList<ResourceSpec> Resources { get; init; } = [];

    /// <summary>Large tables reach a member that needs them in pieces of about this length.</summary>
    public int PieceBytes { get; init; } = 60_000;

    /// <summary>What programs of this node have said about locks, and is not ordered yet, may be so much.</summary>
    public int LockOperationsMax { get; init; } = 65536;

    /// <summary>Gets all that this node decides about votes and resources, and from what; null: nobody wants it.</summary>
    public DecisionLog? Decisions { get; init; }

    /// <summary>What <see cref="INodeEffects.PersistTables"/> last made durable in an earlier start; null on the first.</summary>
    public TableRecord? Tables { get; init; }
}

/// <summary>One node's whole stack behind three kinds of input: a datagram, a tick, a command. Decides everything, touches nothing.</summary>
/// <remarks>Single-threaded; the daemon, the simulator and the replayer run this same type.</remarks>
public sealed partial class MembershipNode : IDisposable
{
    private readonly LinkLayer _links;
    private readonly TotemNode _totem;
    private readonly QuorumNode _quorum;
    private readonly CpgNode _groups;
    private readonly ResourceReplica _resources;
    private readonly LockReplica _locks;
    private readonly Replica[] _replicas;
    private readonly Wiring _wiring;
    private TimeSpan _shortStall;
    private TimeSpan _longStall;
    private Instant _lastInput;
    private string _lastCall = "";
    private Instant _expected = Instant.Never;
    private bool _isDiscarding;

    public MembershipNode(NodeStart start, ICipherSuite ciphers)
    {
        _links = new LinkLayer(start.Links, start.Boot, ciphers, new Random(start.Seed));
        _totem = new TotemNode(start.Totem, start.Boot.Short, start.RingSequence, start.ReservedUpTo, _links.FrameBytesMax);
        _quorum = new QuorumNode(TimedAs(start.Quorum, start.Totem), start.Boot.Short, start.QuorumRecord, start.ConfigurationText);

        // Groups must not give the ring what it refuses: a control message of theirs has no other way.
        _groups = new CpgNode(start.Groups with { MessageBytesMax = Math.Min(start.Groups.MessageBytesMax, start.Totem.MessageBytesMax) });
        var tables = new ReplicationOptions { Self = start.Totem.Self, KnowsRules = start.Quorum.KnowsRules };
        _resources = new ResourceReplica(tables, start.Boot.Short, start.Resources, start.Tables, start.Decisions);
        _locks = new LockReplica(tables with { PieceBytes = start.PieceBytes, OperationsMax = start.LockOperationsMax }, start.Boot.Short, _resources.Failover, start.Totem.MessageBytesMax);
        _replicas = [_resources, _locks];
        _wiring = new Wiring(_links, _totem, _quorum, _groups, _replicas, start.Totem.Nodes, start.Decisions);
        SetStalls(start.Totem.LinkDown);
    }

    /// <summary>When <see cref="OnTick"/> is next due.</summary>
    public Instant NextDeadline
    {
        get
        {
            var earliest = Earlier(Earlier(_links.NextDeadline, _totem.NextDeadline), _quorum.NextDeadline);
            foreach (var replica in _replicas) earliest = Earlier(earliest, replica.NextDeadline);
            return earliest;
        }
    }

    /// <summary>The state of the ring protocol.</summary>
    public TotemState State => _totem.State;

    /// <summary>The regular view in force; null before the first.</summary>
    public View? View => _totem.View;

    /// <summary>The verdict about quorum in force.</summary>
    public QuorumState Quorum => _quorum.State;

    /// <summary>What that verdict follows from.</summary>
    public QuorumQuestion QuorumQuestion => _quorum.Question;

    /// <summary>What is in force for the whole cluster, and what its members' files say.</summary>
    public ClusterConfigurationState Configuration => _quorum.Configuration;

    /// <summary>The nodes that the host has to give this one by <see cref="Reconfigure"/>, ascending: those of the configuration, and those that are in the ring now.</summary>
    public IReadOnlyList<NodeId> NodesWanted => [.. Configuration.Nodes.Union(_totem.NodesNeeded).Order()];

    /// <summary>The process groups, for reading only.</summary>
    public CpgNode Groups => _groups;

    /// <summary>Bytes waiting for the token.</summary>
    public int QueuedBytes => _totem.QueuedBytes;

    /// <summary>Messages waiting for the token.</summary>
    public int QueuedMessages => _totem.QueuedMessages;

    /// <summary>The links, for status only.</summary>
    public LinkLayer Links => _links;

    /// <summary>The reachable nodes, by their positions in the host's latest configuration, which the links may not have adopted yet.</summary>
    public NodeSet Reachable => _wiring.ForHost(_links.Reachable);

    /// <summary>The status of the peers, with positions as in <see cref="Reachable"/>.</summary>
    public IReadOnlyList<PeerStatus> DescribePeers(Instant now) =>
        [.. _links.Describe(now).Select(peer => peer with { Hears = _wiring.ForHost(peer.Hears) })];

    /// <summary>Messages of quorum that broke the format since the start. Anything but zero: another node runs an incompatible version, or a defect.</summary>
    public long QuorumMalformed => _quorum.Malformed;

    /// <summary>No ring sequence above this one was used, or seen.</summary>
    public ulong HighestSequence => _totem.HighestSequence;

    /// <summary>What this node was fed with last.</summary>
    public NodeInput LastInput => new(_lastInput, _lastCall, _wiring.Brought);

    /// <summary>Counters of the ring, for status and metrics.</summary>
    public TotemCounters Counters => _totem.Counters;

    /// <summary>Begins: hellos go out, the first ring is gathered.</summary>
    public void Start(Instant now, INodeEffects effects)
    {
        _lastInput = now;
        _wiring.Begin(now, effects);
        _links.Start(now, _wiring);
        _wiring.DrainEvidence();
        foreach (var replica in _replicas) replica.Start(now, _wiring);
        _totem.Start(now, _wiring);
        End();
    }

    /// <summary>A datagram from the network. <paramref name="source"/>: configured owner of the source address on that link, or null.</summary>
    public void OnDatagram(Instant now, LinkId link, NodeId? source, ReadOnlySpan<byte> datagram, INodeEffects effects)
    {
        Begin(now, effects);
        if (_isDiscarding) return;
        _links.OnDatagram(now, link, source, datagram, _wiring);
        _wiring.DrainEvidence();
    }

    /// <summary>All datagrams at hand have been fed: queued sends go out, deliveries are complete. Called once per receive batch.</summary>
    public void OnBatchEnd(Instant now, INodeEffects effects)
    {
        _isDiscarding = false;
        _wiring.Begin(now, effects);
        End();
    }

    /// <summary>A deadline came. Early or repeated calls do nothing.</summary>
    public void OnTick(Instant now, INodeEffects effects)
    {
        Begin(now, effects);
        _isDiscarding = false;
        _links.OnTick(now, _wiring);
        _wiring.DrainEvidence();
        _totem.OnTick(now, _wiring);
        _quorum.OnTick(now, _wiring);
        foreach (var replica in _replicas) replica.OnTick(now);
        End();
    }

    /// <summary>A message of the raw ring to be ordered. On Accepted it will be delivered here too, or <see cref="INodeObserver.Failed"/> is called.</summary>
    public SubmitResult Submit(Instant now, ReadOnlySpan<byte> payload, DeliveryLevel level, INodeEffects effects)
    {
        _wiring.Begin(now, effects);
        return _wiring.Submit([], payload, level, ServiceId.Raw);
    }

    /// <summary>A message to a group of one of this node's memberships. On Accepted it comes back by <see cref="INodeObserver.GroupMessage"/>, <see cref="INodeObserver.GroupDropped"/> or <see cref="INodeObserver.Failed"/>. <see cref="OnSubmitted"/> follows a batch.</summary>
    public SendResult SendToGroup(Instant now, uint slot, ReadOnlySpan<byte> payload, DeliveryLevel level, INodeEffects effects)
    {
        _wiring.Begin(now, effects);
        return _groups.Send(slot, payload, level, _wiring);
    }

    /// <summary>A session of this host asks to join a group; see <see cref="CpgNode.Join"/>. A node that holds the token reports the change before it answers.</summary>
    public JoinResult JoinGroup(Instant now, uint session, uint pid, string group, INodeEffects effects)
    {
        Begin(now, effects);
        var result = _groups.Join(session, pid, group, _wiring);
        End();
        return result;
    }

    /// <summary>A membership asks to leave its group; see <see cref="CpgNode.Leave"/>.</summary>
    public GroupStatus LeaveGroup(Instant now, uint slot, INodeEffects effects)
    {
        Begin(now, effects);
        var status = _groups.Leave(slot, _wiring);
        End();
        return status;
    }

    /// <summary>A session of this host is gone; see <see cref="CpgNode.EndSession"/>.</summary>
    public void EndSession(Instant now, uint session, INodeEffects effects)
    {
        Begin(now, effects);
        _groups.EndSession(session, _wiring);
        End();
    }

    /// <summary>Reports the messages of a group although nobody here may be in it; see <see cref="CpgNode.Watch"/>.</summary>
    public void WatchGroup(string group) => _groups.Watch(group);

    /// <summary>Ends one <see cref="WatchGroup"/>.</summary>
    public void UnwatchGroup(string group) => _groups.Unwatch(group);

    /// <summary>An operator's change of votes or expected votes; ends in <see cref="INodeObserver.QuorumChangeDone"/>, maybe at once.</summary>
    public void ChangeQuorum(Instant now, QuorumChange change, ulong tag, INodeEffects effects)
    {
        Begin(now, effects);
        _quorum.Change(now, change, tag, _wiring);
        End();
    }

    /// <summary>This node's file was read again. What it says comes into force when all members say the same; see <see cref="INodeObserver.ConfigurationChanged"/>.</summary>
    /// <param name="now">The present.</param>
    /// <param name="file">What it says; null where it has mistakes.</param>
    /// <param name="problem">The first mistake; empty without one.</param>
    /// <param name="resources">Of the file; null where it has mistakes.</param>
    /// <param name="effects">Gets what follows.</param>
    public void OnFileRead(Instant now, Electorate? file, string problem, IReadOnlyList<ResourceSpec>? resources, INodeEffects effects)
    {
        Begin(now, effects);
        _quorum.OnFileRead(now, file, problem, _wiring);
        if (resources is not null) _resources.OnFileRead(resources);
        End();
    }

    /// <summary>Every member of the view, this node included, is to read its file again: <see cref="INodeObserver.ReadFile"/> at each.</summary>
    public void AskToRead(Instant now, ulong request, INodeEffects effects)
    {
        Begin(now, effects);
        _quorum.AskToRead(request, _wiring);
        End();
    }

    /// <summary>Tells every member's host what this one notices: <see cref="INodeObserver.Reported"/>. It replaces what has not gone out yet; whoever comes later has to be told anew.</summary>
    /// <returns>False: not now, because the ring is being formed, or a member would take it for a message of a client: those that know no rules do.</returns>
    public bool Report(Instant now, ReadOnlySpan<byte> payload, INodeEffects effects)
    {
        if (_totem.State != TotemState.Operational || _quorum.State is not { RulesNumber: > 0, IsSynchronizing: false, Outdated.Count: 0 }) return false;
        Begin(now, effects);
        _wiring.SubmitReport(payload);
        End();
        return true;
    }

    /// <summary>A record handed out by <see cref="INodeEffects.PersistQuorum"/> is durable.</summary>
    public void OnQuorumPersisted(Instant now, QuorumRecord record, INodeEffects effects)
    {
        Begin(now, effects);
        _quorum.OnPersisted(now, record, _wiring);
        End();
    }

    /// <summary>What the witness says to this node; null: the session with it, or its lease, is gone.</summary>
    public void OnWitness(Instant now, WitnessAnswer? answer, INodeEffects effects)
    {
        Begin(now, effects);
        _quorum.OnWitness(now, answer, _wiring);
        End();
    }

    /// <summary>The newest number of terms that the witness has on its disk; told again in each view.</summary>
    public void OnWitnessTerms(Instant now, ulong number, INodeEffects effects)
    {
        Begin(now, effects);
        _quorum.OnWitnessTerms(number, _wiring);
        End();
    }

    /// <summary>All submits at hand have been fed: a held token may be used now.</summary>
    public void OnSubmitted(Instant now, INodeEffects effects)
    {
        Begin(now, effects);
        _totem.OnSubmitted(now, _wiring);
        End();
    }

    /// <summary>Unauthenticated evidence from the host (port unreachable, closed tripwire).</summary>
    public void OnHint(Instant now, NodeId peer, LinkHint hint, INodeEffects effects)
    {
        Begin(now, effects);
        _links.OnHint(now, peer, hint, _wiring);
        _wiring.DrainEvidence();
        End();
    }

    /// <summary>Seals and opens with other keys from now on; sessions stay. Exactly one of <paramref name="keys"/> is active.</summary>
    /// <exception cref="ArgumentException">The keys make no key ring; nothing has changed.</exception>
    public void ReplaceKeys(Instant now, IReadOnlyList<ClusterKey> keys, INodeEffects effects)
    {
        Begin(now, effects);
        _links.ReplaceKeys(keys, _wiring);
        _wiring.DrainEvidence();
        End();
    }

    /// <summary>Goes on with other nodes and times; the nodes must include every member of the view in force and of a ring that is being formed.</summary>
    /// <remarks>It happens at once, or where some members are just installing a ring, a few rotations of the token later. Every set of nodes that this call and later ones ask the host
    /// to send to is by the new nodes: the host has them before it calls.</remarks>
    /// <exception cref="ArgumentException">The times are not positive, or the nodes lack this one.</exception>
    /// <exception cref="InvariantBrokenException">The nodes lack a member.</exception>
    public void Reconfigure(Instant now, LinkOptions links, TotemOptions totem, INodeEffects effects)
    {
        _wiring.Reconfigure(links, totem);
        Begin(now, effects);
        SetStalls(totem.LinkDown);
        End();
    }

    /// <summary>The reservation asked for by <see cref="INodeEffects.Reserve"/> is durable.</summary>
    public void OnReserved(Instant now, ulong upTo, INodeEffects effects)
    {
        Begin(now, effects);
        _totem.OnReserved(now, upTo, _wiring);
        End();
    }

    /// <summary>Leave cleanly: what is queued is ordered first (for at most the token timeout), then the others are told; ends with <see cref="INodeEffects.Left"/>.</summary>
    public void Leave(Instant now, INodeEffects effects)
    {
        Begin(now, effects);
        _totem.Leave(now, _wiring);
        End();
    }

    /// <summary>Zeroes the keys; no other call may follow.</summary>
    public void Dispose() => _links.Dispose();

    private void SetStalls(TimeSpan linkDown)
    {
        _longStall = linkDown;
        _shortStall = linkDown / 4;
    }

    private static Instant Earlier(Instant left, Instant right) => left < right ? left : right;

    /// <summary>Leases are made of the ring's times. A host whose file may differ from what is in force says them itself.</summary>
    private static QuorumOptions TimedAs(QuorumOptions quorum, TotemOptions totem) =>
        quorum.LinkDown > TimeSpan.Zero ? quorum : quorum with { Lease = totem.Token + totem.Consensus, LinkDown = totem.LinkDown };

    private void End()
    {
        _wiring.DrainEvidence();
        foreach (var replica in _replicas) replica.Settle(_lastInput);
        _quorum.OnConfirmedDown(((IReplicatedTable)_resources.Failover).ConfirmedDown, _resources.Failover.GoneForGood, _wiring);
        _wiring.DrainControl();
        _links.Flush(_wiring);
        _expected = NextDeadline;
    }

    /// <summary>Begins an input. A deadline that passed long ago says that this node slept. What the links knew before is void; after a long sleep all is.</summary>
    private void Begin(Instant now, INodeEffects effects, [CallerMemberName] string call = "")
    {
        _wiring.Begin(now, effects);
        _quorum.EndGrant(now, _wiring);
        _wiring.Brought = Brought.Nothing;
        _lastCall = call;
        var awake = _expected < _lastInput ? _lastInput : _expected;
        _lastInput = now;
        foreach (var replica in _replicas) replica.Begin(now);
        if (_expected == Instant.Never || now <= awake) return;
        var slept = now - awake;
        if (slept < _shortStall) return;
        _expected = Instant.Never;
        var isLong = slept >= _longStall;
        _links.OnStall(now);
        if (isLong)
        {
            _isDiscarding = true;
            effects.DiscardReceived();
        }

        _totem.OnStall(now, slept, isLong, _wiring);
        End();
    }
}
