using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Failover.Tests;

/// <summary>
/// A small test cluster in virtual time. The test defines the partitions; a partition with more than half of the nodes is quorate.
/// </summary>
internal sealed class FailoverTestCluster
{
    /// <summary>The time between two token visits.</summary>
    private static readonly TimeSpan TokenRotationTime = TimeSpan.FromMilliseconds(10);

    /// <param name="nodes">The number of nodes.</param>
    /// <param name="resources">The resources in every node's configuration file, in the syntax of <see cref="ResourceSpecParser"/>.</param>
    /// <param name="quorateAloneCount">How many nodes, counted from node 1, can be quorate alone.</param>
    public FailoverTestCluster(int nodes, string resources = "", int quorateAloneCount = 0)
    {
        QuorumStateOverride = static state => state with { ProtocolVersion = ProtocolVersions.Newest };
        _quorateAloneNodes = [.. Enumerable.Range(1, quorateAloneCount).Select(id => new NodeId((ushort)id))];
        for (var id = 1; id <= nodes; id++) Nodes.Add(new TestNode(this, id, ResourceSpecParser.Parse(resources)));
    }

    private readonly NodeId[] _quorateAloneNodes;

    private static readonly LeaseDurations Times = new(TimeSpan.FromMilliseconds(2200), TimeSpan.FromMilliseconds(600));

    /// <summary>The duration of a node's resource lease.</summary>
    public static TimeSpan LeaseDuration { get; } = ReplicationOptions.LeaseDurationFor(Times.LinkDown);

    public List<TestNode> Nodes { get; } = [];

    public Instant Now { get; private set; }

    /// <summary>The sequence number of the newest ring.</summary>
    public uint RingSequence { get; set; }

    /// <summary>The number of messages that have been sent through the ring.</summary>
    public int MessageCount { get; set; }

    /// <summary>Every message sent to the ring and every record written to a disk, in hexadecimal.</summary>
    public List<string> RecordedBytes { get; } = [];

    /// <summary>The actions of all keepers, in order.</summary>
    public List<string> KeeperActionLog { get; } = [];

    /// <summary>The resources whose address another host on the network has, so that they start on no node.</summary>
    public HashSet<string> DuplicateAddresses { get; } = [];

    /// <summary>The fence devices of the nodes.</summary>
    public FakeFenceDevices FenceDevices => field ??= new FakeFenceDevices(this);

    private IEnumerable<TestNode> PoweredOnNodes => Nodes.Where(node => node.PartitionMembers.Length > 0);

    public TestNode this[int id] => Nodes[id - 1];

    /// <summary>Creates a cluster in which all nodes are in one view and at rest.</summary>
    public static FailoverTestCluster CreateFormed(int nodes, string resources = "")
    {
        var cluster = new FailoverTestCluster(nodes, resources);
        cluster.FormViews([.. Enumerable.Range(1, nodes)]);
        cluster.RunForSeconds(2);
        cluster.KeeperActionLog.Clear();
        return cluster;
    }

    /// <summary>
    /// Modifies each quorum state, for example to set the protocol version. A change reaches the nodes with
    /// <see cref="DeliverQuorumState"/> or the next view.
    /// </summary>
    public Func<QuorumState, QuorumState> QuorumStateOverride { get; set; }

    /// <summary>The resource states as text. Asserts that all members of the primary view report the same.</summary>
    public string ResourceStatesText
    {
        get
        {
            var texts = PoweredOnNodes.Where(node => node.Failover.State.IsPrimary)
                .Select(node => string.Join("; ", node.Failover.State.Resources.Select(FormatStatus)))
                .Distinct();
            return Assert.Single(texts);
        }
    }

    /// <summary>Returns the status of a resource on the first member of a primary view.</summary>
    public ResourceStatus StatusOf(string name) =>
        PoweredOnNodes.First(static node => node.Failover.State.IsPrimary).Failover.State.Resources
            .Single(resource => resource.Spec.Name == name);

    /// <summary>Asserts that a resource is blocked for the given reason.</summary>
    public void AssertBlocked(string name, string code) =>
        Assert.Equal((ResourceState.Blocked, code), (StatusOf(name).State, StatusOf(name).Code));

    /// <summary>Reloads the configuration on every node that is powered on.</summary>
    public void ReloadResources(string resources)
    {
        foreach (var node in PoweredOnNodes) node.ReloadResources(resources);
        Settle();
    }

    /// <summary>
    /// Forms a new ring for each partition and processes all resulting work. A node that is in no partition is powered off.
    /// </summary>
    public void FormViews(params int[][] partitions)
    {
        InstallTransitionalViews(partitions);
        InstallRegularViews();
        Settle();
    }

    /// <summary>
    /// Ends the current rings and installs transitional views, in which each node receives messages only from its own partition.
    /// </summary>
    public void InstallTransitionalViews(params int[][] partitions)
    {
        foreach (var node in Nodes) node.PartitionMembers = [];
        foreach (var partition in partitions)
        {
            foreach (var id in partition) this[id].PartitionMembers = [.. partition.Select(other => this[other])];
        }

        foreach (var node in Nodes)
        {
            if (node.View is not { } old || node.PartitionMembers.Length == 0) continue;
            var next = new ViewId(new RingId(node.PartitionMembers[0].Id, RingSequence + 1, 1), old.Id.Ring);
            node.InstallView(new View(next, Members(node), old.Id, [], []), CreateQuorumState(node, null));
        }
    }

    /// <summary>Installs the regular view of each partition.</summary>
    public void InstallRegularViews()
    {
        RingSequence++;
        foreach (var node in PoweredOnNodes)
        {
            var view =
                new View(ViewId.Regular(new RingId(node.PartitionMembers[0].Id, RingSequence, 1)), Members(node), node.View?.Id, [], []);
            node.InstallView(view, CreateQuorumState(node, view));
        }
    }

    /// <summary>Changes the quorum state of a node's partition within its current view.</summary>
    public void SetQuorumState(int id, bool isQuorate, uint grant = 0, uint minimumEra = 0)
    {
        foreach (var node in this[id].PartitionMembers)
            node.SetQuorumState(
                CreateQuorumState(node, node.View) with
                {
                    IsQuorate = isQuorate,
                    WitnessGranted = grant > 0,
                    WitnessGrantNumber = grant,
                    MinimumEra = minimumEra,
                });
        Settle();
    }

    /// <summary>Delivers a fresh quorum state to all members at the same position between two messages.</summary>
    public void DeliverQuorumState()
    {
        foreach (var node in PoweredOnNodes.Where(static node => node.View is not null))
            node.SetQuorumState(CreateQuorumState(node, node.View));
    }

    public void SubmitOperatorCommand(Operation operation)
    {
        PoweredOnNodes.First().SubmitOperatorCommand(operation);
        Settle();
    }

    /// <summary>Confirms that a node is down, as an operator would.</summary>
    public void ConfirmDown(int node) => SubmitOperatorCommand(new Operation.ConfirmDown(new NodeId((ushort)node)));

    public void ActOnResource(string name, ResourceAction action, int node = 0) =>
        SubmitOperatorCommand(new Operation.ResourceCommand(name, action, new NodeId((ushort)node)));

    public void SetStandby(int node, bool isOn = true) => SubmitOperatorCommand(new Operation.Standby(new NodeId((ushort)node), isOn));

    public void RunForSeconds(double seconds)
    {
        for (var end = Now + TimeSpan.FromSeconds(seconds); Now < end;)
        {
            var before = Now;
            Now += TokenRotationTime;
            foreach (var node in PoweredOnNodes) node.OnTokenReturned(before);
            Tick();
        }
    }

    /// <summary>Rotates the token once. Messages that the nodes submit in response stay queued.</summary>
    public void RotateToken()
    {
        var before = Now;
        Now += TokenRotationTime;
        foreach (var node in PoweredOnNodes) node.OnTokenReturned(before);
        foreach (var node in PoweredOnNodes) node.Tick();
    }

    /// <summary>Advances time while the token is lost.</summary>
    public void RunWithoutToken(double seconds)
    {
        for (var end = Now + TimeSpan.FromSeconds(seconds); Now < end;)
        {
            Now += TokenRotationTime;
            Tick();
        }
    }

    /// <summary>Processes all pending messages and keeper commands.</summary>
    public void Settle()
    {
        for (var isBusy = true; isBusy;)
        {
            isBusy = false;
            foreach (var node in PoweredOnNodes) isBusy |= node.Step();
        }
    }

    private void Tick()
    {
        foreach (var node in PoweredOnNodes) node.Tick();
        Settle();
    }

    private static ViewMember[] Members(TestNode node) =>
        [.. node.PartitionMembers.Select(other => new ViewMember(other.Id, other.Incarnation))];

    public QuorumState CreateQuorumState(TestNode node, View? view) => QuorumStateOverride(
        new(
            view, node.PartitionMembers.Length * 2 > Nodes.Count || _quorateAloneNodes.Length > 0, (ulong)node.PartitionMembers.Length,
            _quorateAloneNodes.Length > 0 ? 1 : ((ulong)Nodes.Count / 2) + 1, (ulong)Nodes.Count, "",
            [.. Nodes.Select(other => new QuorumMember(other.Id, 1, node.PartitionMembers.Contains(other)))], 0, false, false,
            _quorateAloneNodes.Length > 0 ? QuorumConditions.TwoNode : QuorumConditions.None)
        {
            LongestLeases = Times,
            NodesQuorateAlone = _quorateAloneNodes,
        });

    private static string FormatStatus(ResourceStatus resource)
    {
        var state = resource.State.ToString().ToLowerInvariant();
        return resource.Owner is { } owner ? $"{resource.Spec.Name}@{owner} {state}" : $"{resource.Spec.Name} {state}: {resource.Reason}";
    }
}
