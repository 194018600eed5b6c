using System.Text;
using Membership.Cpg;
using Membership.Distribution;
using Membership.Ideal;
using Membership.Links;
using Membership.Totem;

namespace Membership.Node.Tests;

/// <summary>A cluster of complete nodes that encrypt with real AES-GCM and record their events.</summary>
internal sealed class TestCluster : IdealCluster<TestHost>
{
    public TestCluster(int nodes, TimeSpan? linkDown = null) : base(nodes)
    {
        for (var i = 0; i < nodes; i++) Nodes.Add(new TestHost(this, i, linkDown ?? TimeSpan.FromMilliseconds(600)));
    }
}

/// <summary>The host of one node of a <see cref="TestCluster"/>.</summary>
internal sealed class TestHost : IdealHost, INodeObserver
{
    public TestHost(TestCluster cluster, int position, TimeSpan linkDown)
        : base(cluster, cluster.Table[position], cluster.Table)
    {
        Position = position;
        var links = new LinkOptions
        {
            ClusterName = "test",
            Nodes = Table,
            Self = Id,
            LinkDownTimeout = linkDown,
            Keys = [new ClusterKey(1, true, [.. Enumerable.Range(0, 32).Select(i => (byte)i)])],
        };
        BuildProtocolStack(
            links, new TotemOptions { Nodes = Table, Self = Id, LinkDownTimeout = linkDown }, Table, new AesGcmSuite(), position);
    }

    public int Position { get; }

    public bool IsRecording { get; set; } = true;

    public List<string> Log { get; } = [];

    /// <summary>The group changes and group messages that this node reported, in order.</summary>
    public List<string> GroupLog { get; } = [];

    public byte[]? LastTraceParent { get; private set; }

    public List<byte[]> HostMessages { get; } = [];

    public List<NodeId> ObsoleteRivals { get; } = [];

    public long GroupMessageCount { get; private set; }

    public List<View> Views { get; } = [];

    public List<NodeLogEvent> LogEvents { get; } = [];

    /// <summary>The file operations that the node has requested and the test has not yet performed.</summary>
    public Queue<DistributionTask> DistributionTasks { get; } = [];

    public long DeliveredMessageCount { get; private set; }

    public int ReceiveQueueDiscardCount { get; private set; }

    public uint Join(uint session, string group)
    {
        var result = Core.JoinGroup(Now, session, 100 + session, group, this);
        return result.Status == GroupRequestStatus.Accepted ? result.Slot : throw new InvalidOperationException($"join: {result.Status}");
    }

    public bool SendToHosts(ReadOnlySpan<byte> payload) => Core.SendToHosts(Now, payload, this);

    public SendResult Send(uint slot, ReadOnlySpan<byte> payload, DeliveryLevel level = DeliveryLevel.Agreed, byte[]? traceParent = null)
    {
        var result = Core.SendToGroup(Now, slot, payload, level, this, traceParent);
        Core.OnSubmitted(Now, this);
        return result;
    }

    public void Ask(uint slot, ReadOnlySpan<byte> payload, byte[]? traceParent = null)
    {
        Core.SendToGroup(Now, slot, payload, DeliveryLevel.Agreed, this, traceParent, expectsAnswers: true);
        Core.OnSubmitted(Now, this);
    }

    public void LeaveGroup(uint slot) => Core.LeaveGroup(Now, slot, this);

    public void EndSession(uint session) => Core.EndSession(Now, session, this);

    public void Deliver(in Delivery delivery, ReadOnlySpan<byte> payload)
    {
        DeliveredMessageCount++;
        if (IsRecording)
            Log.Add($"{delivery.Ring}/{delivery.Seq}.{delivery.Index} {Convert.ToHexString(payload[..Math.Min(8, payload.Length)])}");
    }

    void INodeObserver.GroupChanged(GroupChange change)
    {
        if (!IsRecording) return;
        GroupLog.Add(
            $"{change.Group}: {change.Reason} +({FormatMembers(change.Joined)}) -({FormatMembers(change.Left)}) = "
            + $"({FormatMembers(change.Members)})");
    }

    public void ObsoleteRivalFound(NodeId node) => ObsoleteRivals.Add(node);

    void INodeObserver.HostMessageReceived(NodeId from, ReadOnlySpan<byte> message) => HostMessages.Add(message.ToArray());

    void INodeObserver.GroupMessage(in GroupDelivery message, ReadOnlySpan<byte> payload)
    {
        GroupMessageCount++;
        LastTraceParent = message.TraceParent;
        if (IsRecording) GroupLog.Add($"{message.Group}: {FormatMembers([message.Sender])} says {Encoding.UTF8.GetString(payload)}");
    }

    void INodeObserver.RunDistributionTask(DistributionTask task) => DistributionTasks.Enqueue(task);

    void INodeObserver.GroupMessageDropped(ulong counter) => GroupLog.Add($"dropped {counter}");

    private static string FormatMembers(IEnumerable<GroupMember> members) =>
        string.Join(' ', members.Select(member => $"{member.Node}.{member.Session}"));

    public void InstallView(View view) => Views.Add(view);

    public override void DiscardReceivedDatagrams() => ReceiveQueueDiscardCount++;

    public void LogEvent(NodeLogEvent nodeEvent) => LogEvents.Add(nodeEvent);
}
