using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>
/// Tests the faults that the lan timing profile must tolerate without a view change. bench/detect has minute-long versions.
/// </summary>
public class StabilityTests(ITestOutputHelper output) : ClusterTest(output)
{
    private static readonly TimeSpan FaultDuration = TimeSpan.FromSeconds(
        Environment.GetEnvironmentVariable("MEMBERSHIP_TEST_DEPTH") == "system" ? 10 : 6);
    private static readonly TimeSpan PauseLength = TimeSpan.FromMilliseconds(300);
    private static readonly TimeSpan DeliveryTimeout = TimeSpan.FromSeconds(10);
    private const int Seed = 7;

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Ten_percent_packet_loss_under_load_causes_no_view_change_and_no_message_loss()
    {
        await StartAsync(new NamespaceClusterOptions { NodeCount = 5 });
        var recorders = await Cluster.StartRecordingAsync([.. Cluster.Nodes]);
        foreach (var node in Cluster.Nodes) Cluster.Network.AddPacketLoss(node.Id, percent: 10);

        await AssertStableUnderLoadAsync(recorders, () => Task.Delay(FaultDuration));
    }

    [RootFact]
    [Trait("Depth", "system")]
    public async Task Pauses_of_300_ms_on_random_nodes_cause_no_view_change_and_no_message_loss()
    {
        await StartAsync(new NamespaceClusterOptions { NodeCount = 5 });
        var recorders = await Cluster.StartRecordingAsync([.. Cluster.Nodes]);
        var random = new Random(Seed);

        await AssertStableUnderLoadAsync(recorders, async () =>
        {
            for (var pauses = FaultDuration / (PauseLength * 2); pauses > 0; pauses--)
            {
                var daemon = Cluster.Nodes[random.Next(Cluster.Nodes.Count)].Daemon;
                daemon.Pause();
                await Task.Delay(PauseLength);
                daemon.Resume();
                await Task.Delay(PauseLength * random.NextDouble() * 2);
            }
        });
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Packet_duplication_and_corruption_cause_no_view_change_and_no_message_loss()
    {
        await StartAsync(new NamespaceClusterOptions { NodeCount = 5 });
        var recorders = await Cluster.StartRecordingAsync([.. Cluster.Nodes]);
        foreach (var node in Cluster.Nodes)
        {
            Cluster.Network.AddDuplication(node.Id, link: 0, percent: 50);
            Cluster.Network.AddCorruption(node.Id, percent: 5);
        }

        await AssertStableUnderLoadAsync(recorders, () => Task.Delay(FaultDuration / 2));

        Assert.All(await Task.WhenAll(Cluster.Nodes.Select(node => node.Api.GetStatusAsync())), status => Assert.NotEmpty(status.Dropped));
    }

    private async Task AssertStableUnderLoadAsync(IReadOnlyList<RingRecorder> recorders, Func<Task> fault)
    {
        await using var one = new RingLoadGenerator(Node(1), perSecond: 300, sizeBytes: 300);
        await using var other = new RingLoadGenerator(Node(4), perSecond: 300, sizeBytes: 300);
        await fault();
        await one.StopAsync();
        await other.StopAsync();

        HistoryAssert.NoViewChange(recorders);
        Assert.Equal((one.SentCount, null), (one.DeliveredCount, one.Error));
        Assert.Equal((other.SentCount, null), (other.DeliveredCount, other.Error));
        await Eventually.HoldsAsync(
            "all messages at each node", DeliveryTimeout,
            () => recorders.All(recorder => recorder.MessageCount == one.SentCount + other.SentCount),
            () => $"{one.SentCount + other.SentCount} sent; {string.Join(", ", recorders.Select(recorder => recorder.MessageCount))}");
        HistoryAssert.InvariantsHold(recorders);
    }
}
