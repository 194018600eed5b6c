using Membership.Ideal;
using Membership.Links;
using Membership.Totem;
using Xunit;

namespace Membership.Node.Tests;

/// <summary>Tests changes to the node list on complete running nodes, which apply the change at different times or never.</summary>
public sealed class ReconfigureTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);
    private static readonly NodeTable OldNodeTable = TableOf(2, 3, 4), NewNodeTable = TableOf(1, 2, 3, 4);

    [Theory]
    [InlineData(0, true)]
    [InlineData(3, false)]
    [InlineData(300, true)]
    public void Lower_node_id_added_on_each_member_at_a_different_time_joins_without_message_loss(
        int gapMs, bool startsBeforeReconfiguration)
    {
        var cluster = new ReconfigurableCluster(OldNodeTable);
        cluster.Form(2, 3, 4);
        if (startsBeforeReconfiguration) cluster.Start(1, NewNodeTable);
        foreach (var number in new[] { 4, 2, 3 })
        {
            cluster.GenerateLoad(TimeSpan.FromMilliseconds(gapMs), 2, 3, 4);
            cluster[number].Reconfigure(NewNodeTable);
        }

        cluster.GenerateLoad(TimeSpan.FromMilliseconds(10), 2, 3, 4);
        if (!startsBeforeReconfiguration) cluster.Start(1, NewNodeTable);
        Assert.True(cluster.RunUntil(() => cluster.Nodes.All(host => host.Core.View?.Members.Count == 4), 3 * Second));
        cluster.GenerateLoad(TimeSpan.FromMilliseconds(10), 2, 3, 4);
        cluster.RunFor(Second);

        Assert.Single(cluster.Nodes.Select(host => host.Core.View!.Id).Distinct());
        AssertNothingIsLost(cluster, 2, 3, 4);
        Assert.All(new[] { 2, 3, 4 }, number =>
            Assert.Equal(new NodeId(1), Assert.Single(cluster[number].Views.SelectMany(view => view.Joined)).Node));
    }

    [Fact]
    public void Members_stay_in_one_view_whatever_the_delay_between_their_reconfigurations()
    {
        for (var gap = TimeSpan.Zero; gap < TimeSpan.FromMilliseconds(4); gap += TimeSpan.FromMicroseconds(70))
        {
            var cluster = new ReconfigurableCluster(OldNodeTable);
            cluster.Form(2, 3, 4);
            foreach (var number in new[] { 3, 4, 2 })
            {
                cluster[number].Reconfigure(NewNodeTable);
                cluster.GenerateLoad(TimeSpan.Zero, 2, 3, 4);
                cluster.RunFor(gap);
            }

            cluster.RunFor(Second);

            AssertNothingIsLost(cluster, 2, 3, 4);
            Assert.All(new[] { 2, 3, 4 }, number => Assert.Empty(cluster[number].Views.SelectMany(view => view.Joined)));
        }
    }

    [Fact]
    public void Removing_a_departed_node_keeps_a_member_with_the_old_configuration_in_the_ring()
    {
        var cluster = new ReconfigurableCluster(NewNodeTable);
        cluster.Form(1, 2, 3, 4);
        cluster[1].Leave();
        cluster.RunFor(Second);
        foreach (var host in cluster.Nodes) host.Views.Clear();

        foreach (var number in new[] { 4, 2 })
        {
            cluster[number].Reconfigure(OldNodeTable);
            cluster.GenerateLoad(TimeSpan.FromMilliseconds(3), 2, 3, 4);
        }

        cluster.RunFor(10 * Second);

        AssertNothingIsLost(cluster, 2, 3, 4);
        Assert.All(new[] { 2, 3, 4 }, number => Assert.Empty(cluster[number].Views.SelectMany(view => view.Joined)));
        Assert.Equal(
            (3, 4),
            (cluster[2].Core.Links.GetPeerStatuses(cluster.Now).Count + 1, cluster[3].Core.Links.GetPeerStatuses(cluster.Now).Count + 1));
    }

    [Fact]
    public void Member_that_is_never_configured_with_a_new_node_stays_in_the_ring()
    {
        var cluster = new ReconfigurableCluster(OldNodeTable);
        cluster.Form(2, 3, 4);
        cluster.Start(1, NewNodeTable);
        foreach (var number in new[] { 2, 3 }) cluster[number].Reconfigure(NewNodeTable);

        cluster.RunFor(20 * Second);
        cluster.GenerateLoad(TimeSpan.FromMilliseconds(3), 2, 3, 4);
        cluster.RunFor(Second);

        AssertNothingIsLost(cluster, 2, 3, 4);
        Assert.All(new[] { 2, 3, 4 }, number => Assert.Equal(3, cluster[number].Core.View!.Members.Count));
    }

    [Fact]
    public void Status_uses_the_new_node_positions_while_a_reconfiguration_is_pending()
    {
        var cluster = new ReconfigurableCluster(NewNodeTable);
        cluster.Form(1, 2, 3, 4);
        var node = cluster[2].Core;
        var reachable = node.ReachableNodes;

        cluster[2].Reconfigure(OldNodeTable);   // node 1 is still a member, so the links keep the larger table

        Assert.Equal(reachable, node.Links.ReachableNodes);
        Assert.Equal(OldNodeTable.TranslateSetFrom(reachable, NewNodeTable), node.ReachableNodes);
        Assert.All(node.GetPeerStatuses(cluster.Now), static peer => Assert.Equal(peer.Hears & OldNodeTable.All, peer.Hears));
    }

    private static void AssertNothingIsLost(ReconfigurableCluster cluster, params int[] numbers)
    {
        Assert.All(numbers, number => Assert.Equal(cluster.SentMessageCount, cluster[number].DeliveredMessageNumbers.Count));
        Assert.All(numbers, number => Assert.Equal(cluster[numbers[0]].DeliveredMessageNumbers, cluster[number].DeliveredMessageNumbers));
        Assert.All(numbers, number => Assert.Empty(cluster[number].Views.SelectMany(view => view.Left)));
        Assert.All(
            numbers,
            number => Assert.DoesNotContain(
                cluster[number].LogEvents,
                logEvent => logEvent is NodeLogEvent.Ring
                {
                    Event: TotemLogEvent.FlappingNodeExcluded or TotemLogEvent.MalformedPacketDropped
                }
                    or NodeLogEvent.Incompatible));
    }

    private static NodeTable TableOf(params ushort[] ids) => new(ids.Select(id => new NodeId(id)));

    /// <summary>A cluster of four nodes, each with its own node table.</summary>
    private sealed class ReconfigurableCluster : IdealCluster<ReconfigurableHost>
    {
        private static readonly TimeSpan SendInterval = TimeSpan.FromMicroseconds(500);

        public ReconfigurableCluster(NodeTable table)
            : base(NewNodeTable.Count) =>
            Nodes.AddRange(NewNodeTable.ToNodeIds(NewNodeTable.All).Select(node => new ReconfigurableHost(this, node, table)));

        public int SentMessageCount { get; private set; }

        public void Start(int number, NodeTable table) => this[number].Start(table);

        public void Form(params int[] numbers)
        {
            foreach (var number in numbers) this[number].Start(this[number].Table);
            Assert.True(RunUntil(() => numbers.All(number => this[number].Core.View?.Members.Count == numbers.Length), 2 * Second));
            RunFor(Second);
            foreach (var number in numbers) this[number].Views.Clear();
        }

        /// <summary>Sends one message from each of the given nodes every 0.5 ms for the given time, and at least once.</summary>
        public void GenerateLoad(TimeSpan time, params int[] numbers)
        {
            var end = Now + time;
            do
            {
                foreach (var number in numbers) this[number].Submit(++SentMessageCount);
                RunFor(time < SendInterval ? time : SendInterval);
            }
            while (Now < end);
        }
    }

    private sealed class ReconfigurableHost(ReconfigurableCluster cluster, NodeId id, NodeTable table)
        : IdealHost(cluster, id, table), INodeObserver
    {
        public List<View> Views { get; } = [];

        public List<int> DeliveredMessageNumbers { get; } = [];

        public List<NodeLogEvent> LogEvents { get; } = [];

        private LinkOptions Links =>
            new()
            {
                ClusterName = "test",
                Nodes = Table,
                Self = Id,
                Keys = [new ClusterKey(1, true, new byte[32])],
                ConfigurationDigest = (ulong)Table.Count,
            };

        private TotemOptions Totem => new() { Nodes = Table, Self = Id };

        public void Start(NodeTable table)
        {
            Table = table;
            BuildProtocolStack(Links, Totem, NewNodeTable, new AesGcmSuite(), Id.Value);
            Start();
        }

        public void Reconfigure(NodeTable table)
        {
            Table = table;
            Core.Reconfigure(Now, Links, Totem, this);
        }

        public void Leave() => Core.Leave(Now, this);

        public void Submit(int number) =>
            Assert.Equal(
                SubmitStatus.Accepted,
                Submit(BitConverter.GetBytes(number), number % 3 == 0 ? DeliveryLevel.Safe : DeliveryLevel.Agreed).Status);

        public void Deliver(in Delivery delivery, ReadOnlySpan<byte> payload) => DeliveredMessageNumbers.Add(BitConverter.ToInt32(payload));

        public void InstallView(View view) => Views.Add(view);

        public void LogEvent(NodeLogEvent nodeEvent) => LogEvents.Add(nodeEvent);

        public override void LeaveCompleted() => IsUp = false;

        public override void NeighboursChanged(NodeSet neighbours) => Assert.True(Table.All.Contains(neighbours));

        public override void DiscardReceivedDatagrams() =>
            Assert.Fail("unexpected discard of received packets: no node stalls in these tests");
    }
}
