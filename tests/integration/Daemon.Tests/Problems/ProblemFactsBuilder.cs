using System.Diagnostics;
using System.Text;
using Membership.Configuration;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Metrics;
using Membership.Daemon.Problems;
using Membership.Daemon.Resources;
using Membership.Daemon.Views;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;
using Problem = Membership.Daemon.Problems.Problem;

namespace Membership.Daemon.Tests.Problems;

/// <summary>
/// Builds the problem detectors' input: a cluster n1, n2, ... as seen from one node. The cluster is healthy until a test changes it.
/// </summary>
internal sealed class ProblemFactsBuilder
{
    private static readonly Instant Now = new(3_600_000_000_000);

    private readonly ClusterConfiguration _configuration;
    private readonly CurrentConfiguration _current;
    private readonly int _self;
    private readonly Dictionary<int, PeerStatus> _peers = [];

    /// <param name="nodes">The number of nodes.</param>
    /// <param name="self">The id of the node that runs the detectors.</param>
    /// <param name="extraYaml">Additional lines for the configuration file.</param>
    public ProblemFactsBuilder(int nodes, int self = 1, string extraYaml = "")
    {
        var list = string.Concat(
            Enumerable.Range(1, nodes).Select(id => $"  - {{ name: n{id}, id: {id}, links: [\"10.0.0.{id}:5405\"] }}\n"));
        var result = ConfigurationReader.Read(
            "m.yaml", Encoding.UTF8.GetBytes($"cluster: lab\nkey_file: k\n{extraYaml}nodes:\n{list}"), $"n{self}");
        Assert.Empty(result.Errors.Select(static error => error.ToString()));
        _configuration = result.Configuration!;   // not null: there are no errors
        _current = new CurrentConfiguration(_configuration);
        _self = self - 1;
        NodeStates = [.. Enumerable.Repeat((NodeMembershipState.Member, default(Instant)), nodes)];
        AbsenceReasons = [.. Enumerable.Repeat("", nodes)];
        ReachableNodes = _configuration.NodeTable.All;
        for (var position = 0; position < nodes; position++)
        {
            if (position != _self)
                _peers[position] = new PeerStatus(
                    NodeIdAt(position), default, DaemonVersion.Text, PeerState.Reachable, _configuration.NodeTable.All,
                    [CreateLinkStatus(true, true)]);
        }
    }

    public (NodeMembershipState NodeStates, Instant Since)[] NodeStates { get; }

    public string[] AbsenceReasons { get; }

    public NodeSet ReachableNodes { get; set; }

    public NodeSet ConnectedTripwires { get; set; }

    public FailoverState? Resources { get; set; }

    /// <summary>The current time on the clock of <see cref="Resources"/>.</summary>
    public Instant ResourceTime { get; init; } = Now;

    public V1.WitnessState? Witness { get; init; }

    /// <summary>The quorum state. It does not follow changes to the nodes.</summary>
    public QuorumState Quorum { get; set; } = new(null, true, 3, 2, 3, "", [], 1, false, false, default);

    public ProblemFacts Facts => new(
        _configuration, _configuration.Nodes[_self], Ring, IsFresh: true, Quorum,
        Resources is null
            ? null
            : new ResourceSnapshot(Resources, 1, 0) { ClockOrigin = Stopwatch.GetTimestamp() - ResourceTime.Nanoseconds },
        ProcessMetricsSnapshot.Capture(new DaemonCounters(TimeProvider.System), "k", "/"),
        new QuorumProtoMapper(_current, new ViewProtoMapper(_current), () => Witness));

    private RingSnapshot Ring => new(
        _configuration, Now, TotemState.Operational, null, Quorum, "", ReachableNodes, [.. _peers.Values],
        NodeStates, AbsenceReasons, [], new Dictionary<string, long>(), new Dictionary<string, long>())
    { ConnectedTripwires = ConnectedTripwires };

    public static LinkStatus CreateLinkStatus(bool hears, bool heardByPeer) => new(
        new LinkId(0),
        (hears, heardByPeer) switch { (true, true) => LinkState.Up, (false, false) => LinkState.Down, _ => LinkState.OneWay }, hears,
        heardByPeer, null, null, 0, null, new DurationHistogram().TakeSnapshot());

    /// <summary>Makes a node unreachable from all other nodes.</summary>
    public ProblemFactsBuilder MakeNodeUnreachable(int node, string absenceReason = "")
    {
        var position = node - 1;
        (NodeStates[position], AbsenceReasons[position]) = ((NodeMembershipState.Unreachable, default), absenceReason);
        ReachableNodes = ReachableNodes.Without(position);
        ChangePeerStatus(node, peer => peer with { State = PeerState.Dead, Links = [CreateLinkStatus(false, false)] });
        foreach (var other in _peers.Keys.ToList()) _peers[other] = _peers[other] with { Hears = _peers[other].Hears.Without(position) };
        return this;
    }

    /// <summary>Makes nodes that were members unreachable, without a known cause, some time ago.</summary>
    public ProblemFactsBuilder Silence(int seconds, params int[] nodes)
    {
        foreach (var node in nodes)
        {
            MakeNodeUnreachable(node);
            NodeStates[node - 1].Since = new Instant(Now.Nanoseconds - (seconds * 1_000_000_000L));
        }

        return this;
    }

    /// <summary>Changes the local node's status record of a peer.</summary>
    public ProblemFactsBuilder ChangePeerStatus(int node, Func<PeerStatus, PeerStatus> change)
    {
        _peers[node - 1] = change(_peers[node - 1]);
        return this;
    }

    /// <summary>Runs all problem detectors. Disk space problems are omitted, because they depend on the test host.</summary>
    public IReadOnlyList<Problem> DetectProblems(Func<ProblemFacts, ProblemFacts>? change = null) =>
        [
            .. ProblemDetectors.DetectAll((change ?? (static facts => facts))(Facts))
                .Where(static problem => problem.Kind != ProblemKind.DiskFull && problem.Kind != ProblemKind.DiskLow),
        ];

    public static NodeId NodeIdAt(int position) => new((ushort)(position + 1));

    /// <summary>Creates the status of a systemd resource named web.</summary>
    public static ResourceStatus CreateResourceStatus(
        ResourceState state, int? owner = 1, string reason = "it is so", params (int Node, int Count, string Reason)[] failures) => new(
        new ResourceSpec("web", "systemd", "{}"), state, owner is { } node ? NodeIdAt(node - 1) : null, null, reason, 1, false, false, null,
        [
            .. failures.Select(
                static failure => KeyValuePair.Create(NodeIdAt(failure.Node - 1), new ResourceFailure(1, failure.Count, failure.Reason))),
        ], [], null, state switch
        {
            ResourceState.Running => Outlook.Serving.Plain,
            ResourceState.Stopped or ResourceState.Backup => new Outlook.Idle(),
            ResourceState.Failed => new Outlook.Needs(
                new Remedy(RemedyKind.RepairResource, NodeIdAt(failures.Select(static each => each.Node).LastOrDefault(1) - 1), "web")),
            _ => Within(state switch
            {
                ResourceState.Starting => WaitStep.Start,
                ResourceState.Stopping => WaitStep.Stop,
                _ => WaitStep.Leases,
            }),
        });

    /// <summary>Returns a step of web on n1 that ends in a minute.</summary>
    public static Outlook Within(WaitStep step) => new Outlook.Until(new Wait(step, NodeIdAt(0), "web"), Now + TimeSpan.FromMinutes(1));

    public static FailoverState CreateFailoverState(params ResourceStatus[] resources) =>
        new(true, true, new LogPosition(1, 1), resources, [], [], [], []);
}
