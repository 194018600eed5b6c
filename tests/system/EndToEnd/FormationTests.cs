using System.Text;
using Grpc.Core;
using Membership.Namespaces;
using Membership.V1;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests that daemons form a cluster and deliver messages in a total order.</summary>
public class FormationTests(ITestOutputHelper output) : ClusterTest(output)
{
    private const int MessagesPerNode = 3334;
    private const int MessageBytesMax = 16 * 1024 * 1024;
    private static readonly TimeSpan DeliveryTimeout = TimeSpan.FromSeconds(30);

    [RootFact]
    public async Task Three_daemons_form_one_quorate_view_over_two_links()
    {
        var view = await StartAsync(NamespaceClusterOptions.Wan with { LinkCount = 2 });

        Assert.Equal([1u, 2u, 3u], view.Members.Select(member => member.Node));
        Assert.False(view.Transitional);
        await Eventually.HoldsAsync("all links up at all nodes and a quorate, healthy cluster", TimeSpan.FromSeconds(5), async () =>
        {
            var statuses = await Task.WhenAll(Cluster.Nodes.Select(node => node.Api.GetStatusAsync()));
            return statuses.All(status => status is { State: ClusterState.Healthy, Quorate: true, Votes: 3 }
                && status.Nodes.SelectMany(node => node.Links).Count(link => link.State == LinkState.Up) == 4);
        });
    }

    [RootFact]
    public async Task Ten_thousand_messages_are_delivered_exactly_once_and_in_the_same_order_on_all_nodes()
    {
        await StartAsync(NamespaceClusterOptions.Wan);
        var recorders = await Cluster.StartRecordingAsync([.. Cluster.Nodes]);

        var receipts = await Task.WhenAll(Cluster.Nodes.Select(node =>
            node.Api.SendAsync(
                [.. Enumerable.Range(0, MessagesPerNode).Select(number => Encoding.ASCII.GetBytes($"{node.Name} {number}"))])));
        var wanted = MessagesPerNode * Cluster.Nodes.Count;
        await Eventually.HoldsAsync(
            $"{wanted} messages at each node", DeliveryTimeout, () => recorders.All(recorder => recorder.MessageCount >= wanted),
            () => string.Join(", ", recorders.Select(recorder => recorder.MessageCount)));

        Assert.All(receipts.SelectMany(all => all), receipt => Assert.Equal("", receipt.Failure));
        foreach (var recorder in recorders)
        {
            Assert.Equal(LogPositions(recorders[0]), LogPositions(recorder));
            Assert.Equal(wanted, LogPositions(recorder).Distinct().Count());
        }

        HistoryAssert.InvariantsHold(recorders);
    }

    [RootFact]
    public async Task Oversized_message_is_rejected_and_a_message_of_maximum_size_is_delivered()
    {
        await StartAsync(NamespaceClusterOptions.Wan);
        var recorders = await Cluster.StartRecordingAsync([.. Cluster.Nodes]);

        var largest = await Node(1).Api.SendAsync([new byte[MessageBytesMax]]);
        var error = await Record.ExceptionAsync(async () =>
        {
            var receipts = await Node(1).Api.SendAsync([new byte[MessageBytesMax + 1]]);
            Assert.NotEqual("", Assert.Single(receipts).Failure);
        });

        Assert.Equal("", Assert.Single(largest).Failure);
        Assert.True(
            error is null
                or RpcException { StatusCode: StatusCode.ResourceExhausted or StatusCode.InvalidArgument or StatusCode.OutOfRange },
            $"{error}");
        await Eventually.HoldsAsync(
            "the largest message at each node", DeliveryTimeout, () => recorders.All(recorder => recorder.MessageCount == 1));
        Assert.All(recorders, recorder => Assert.Equal((uint)MessageBytesMax, recorder.Messages[0].Event.Message.Size));
    }

    private static List<(string, ulong, uint, uint, ulong)> LogPositions(RingRecorder recorder) =>
        [
            .. recorder.Messages.Select(item =>
                (item.RingId, item.Event.Message.Seq, item.Event.Message.Index, item.Event.Message.Sender, item.Event.Message.Counter)),
        ];
}
