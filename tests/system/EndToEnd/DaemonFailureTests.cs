using System.Text;
using Membership.Namespaces;
using Membership.V1;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests daemons that crash or shut down, and then restart.</summary>
/// <remarks>The timeouts here are generous enough for a busy host. bench/detect measures the documented detection times.</remarks>
public class DaemonFailureTests(ITestOutputHelper output) : ClusterTest(output)
{
    /// <summary>
    /// The token and consensus timeouts of the lan profile, plus 500 ms. This bound holds even if link-level failure detection does not
    /// work.
    /// </summary>
    private static readonly TimeSpan DetectionTimeout = TimeSpan.FromMilliseconds(2700);

    private static readonly TimeSpan RestartTimeout = TimeSpan.FromSeconds(8);
    private const int Repetitions = 3;
    private const int QueuedMessageCount = 10_000;

    [RootFact]
    public async Task Killed_daemon_is_removed_from_the_view_and_rejoins_after_a_restart()
    {
        await StartAsync(new NamespaceClusterOptions { NodeCount = 5 });
        for (var i = 0; i < Repetitions; i++)
        {
            Node(3).Daemon.Kill();
            var view = await Cluster.WaitForViewAsync(DetectionTimeout, NodesOf(1, 2, 4, 5));
            Assert.Equal([1u, 2u, 4u, 5u], view.Members.Select(member => member.Node));

            await Node(3).Daemon.WaitForExitAsync(DetectionTimeout);
            Node(3).Start();
            await Cluster.WaitForViewAsync(RestartTimeout);
        }
    }

    [RootFact]
    public async Task Terminated_daemon_leaves_cleanly_with_exit_code_0()
    {
        await StartAsync();

        Node(3).Daemon.Terminate();
        await Cluster.WaitForViewAsync(DetectionTimeout, NodesOf(1, 2));

        Assert.Equal(0, await Node(3).Daemon.WaitForExitAsync(DetectionTimeout));
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Immediately_restarted_daemon_rejoins_as_a_new_incarnation()
    {
        var before = await StartAsync();
        var recorders = await Cluster.StartRecordingAsync(NodesOf(1, 2));

        Node(3).Daemon.Kill();
        await Node(3).Daemon.WaitForExitAsync(DetectionTimeout);
        Node(3).Start();
        await Eventually.HoldsAsync("a view with the new incarnation", RestartTimeout, async () =>
            await Node(1).GetCurrentViewAsync() is { } view
            && view.Members.Any(member => member.Node == 3 && member.Boot != IncarnationOf(before, 3)));
        var after = await Cluster.WaitForViewAsync(RestartTimeout);

        Assert.NotEqual(IncarnationOf(before, 3), IncarnationOf(after, 3));
        Assert.Equal(IncarnationOf(before, 1), IncarnationOf(after, 1));
        Assert.All(recorders, recorder => Assert.InRange(recorder.RegularViews.Count, 2, 3));
        HistoryAssert.InvariantsHold(recorders);
    }

    [RootFact]
    public async Task View_number_increases_after_all_daemons_are_killed_and_restarted()
    {
        var before = await StartAsync();

        foreach (var node in Cluster.Nodes) node.Daemon.Kill();
        foreach (var node in Cluster.Nodes) await node.Daemon.WaitForExitAsync(DetectionTimeout);
        foreach (var node in Cluster.Nodes) node.Start();
        var after = await Cluster.WaitForViewAsync(RestartTimeout);

        Assert.True(after.Number > before.Number, $"{after.Number} after {before.Number}");
    }

    [RootFact]
    public async Task Shutdown_with_ten_thousand_messages_in_flight_loses_no_accepted_message()
    {
        await StartAsync();
        var survivors = await Cluster.StartRecordingAsync(NodesOf(1, 2));

        var sending = Node(3).Api
            .TrySendAsync([.. Enumerable.Range(0, QueuedMessageCount).Select(number => Encoding.ASCII.GetBytes($"{number,64}"))]);
        await Eventually.HoldsAsync("the first messages", DetectionTimeout, () => survivors[0].MessageCount > 0);
        Node(3).Daemon.Terminate();
        var (receipts, broken) = await sending;
        var code = await Node(3).Daemon.WaitForExitAsync(RestartTimeout);
        await Cluster.WaitForViewAsync(DetectionTimeout, NodesOf(1, 2));

        // No outcome is in doubt: the survivors delivered exactly the messages that were confirmed to the sender.
        var confirmed = receipts.Where(receipt => receipt.Failure.Length == 0).Select(receipt => receipt.Counter).Order().ToArray();
        Output.WriteLine(
            $"{receipts.Count} receipts, {confirmed.Length} of them confirmations; survivors have {survivors[0].MessageCount}; "
            + $"{broken?.Status.Detail}");
        foreach (var refused in receipts.Where(receipt => receipt.Failure.Length > 0)
            .GroupBy(receipt => (IsTaken: receipt.Counter > 0, receipt.Failure)))
            Output.WriteLine($"{refused.Count()} {(refused.Key.IsTaken ? "accepted and then" : "")} rejected: {refused.Key.Failure}");
        await Eventually.HoldsAsync("exactly the confirmed messages at each survivor", DetectionTimeout, () =>
            survivors.All(survivor => survivor.Messages.Select(item => item.Event.Message.Counter).Order().SequenceEqual(confirmed)),
            () => $"{confirmed.Length} confirmed, {receipts.Count} receipts, "
                + $"survivors have {string.Join(", ", survivors.Select(survivor => survivor.MessageCount))}");
        Assert.DoesNotContain(receipts, receipt => receipt.Counter > 0 && receipt.Failure.Length > 0);
        Assert.Equal(0, code);
        HistoryAssert.InvariantsHold(survivors);
    }

    private static string IncarnationOf(View view, uint node) => view.Members.Single(member => member.Node == node).Boot;
}
