using Grpc.Core;
using Membership.Exploration.Hosts.Daemons;
using Membership.Explorer;

namespace Membership.Exploration.Hosts.Suites;

/// <summary>
/// Explores fast-path sessions, whose requests the ring thread reads and whose responses it may write, while the client or the daemon stops
/// at any time.
/// </summary>
/// <remarks>The safety and liveness properties are the same as in <see cref="GroupSessionSuites"/>.</remarks>
internal static class FastPathSessionSuites
{
    /// <summary>
    /// Ends a fast-path session in one of four ways: the client completes it, the client crashes, the client stops reading and then
    /// crashes, or the daemon stops.
    /// </summary>
    public static void End(IExploration exploration) => GroupSessionSuites.Run(exploration, 1, async (world, nodes) =>
    {
        var node = nodes[0];
        var observer = GroupSessionTestClient.Open(world, node, "witness");
        observer.Join("g");
        await observer.WaitUntilAsync(() => observer.IsMember());
        var client = GroupSessionTestClient.Open(world, node, "ending", usesFastPath: true);
        client.Join("g");
        client.Send(2);
        var sending = world.StartActor("sending", async () =>
        {
            await Task.Yield();
            client.Send(1, bytes: 20_000);   // too large to count as a small request
            client.Send(1);
        });
        var (clientCompletes, daemonStops) = (world.ChooseBoolean(), world.ChooseBoolean());
        if (world.ChooseBoolean()) await client.WaitUntilOrEndAsync(() => client.IsMember());
        if (clientCompletes && !daemonStops)
        {
            await sending;
            client.CompleteRequestStream();
        }
        else if (daemonStops) await node.StopAsync();
        else
        {
            if (world.ChooseBoolean()) client.StopReading();
            client.Crash();
        }
        await sending;
        await client.ServerTask;
        await client.ReaderTask;
        if (daemonStops)
            world.AssertOrFailIteration(
                client.FinalStatus?.StatusCode is StatusCode.Unavailable,
                $"a session must end with UNAVAILABLE when its daemon stops, but ended with {client.FinalStatus}");
        else if (clientCompletes)
            world.AssertOrFailIteration(
                client.FinalStatus?.StatusCode is StatusCode.OK && client.Receipts.Count == client.SentCount,
                $"a completed session must end with OK after {client.SentCount} receipts, but got {client.Receipts.Count} receipts and "
                + $"ended with {client.FinalStatus}");
        if (daemonStops) return;
        await observer.CatchUpAsync();
        world.AssertOrFailIteration(node.GrpcGroupService.SessionCount == 1, "a session that has ended must no longer be counted");
        observer.CompleteRequestStream();
        await observer.ServerTask;
        await node.StopAsync();
    });
}
