using Grpc.Core;
using Membership.Exploration.Hosts.Daemons;
using Membership.Explorer;

namespace Membership.Exploration.Hosts.Suites;

/// <summary>Explores fast-path sessions, whose requests the ring thread reads and whose responses it may write, while the client or the daemon stops at any time.</summary>
/// <remarks>The safety and liveness properties are the same as in <see cref="Sessions"/>.</remarks>
internal static class Lanes
{
    /// <summary>Ends a fast-path session in one of four ways: the client completes it, the client crashes, the client stops reading and then crashes, or the daemon stops.</summary>
    public static void End(IExploration exploration) => Sessions.Run(exploration, 1, async (world, nodes) =>
    {
        var node = nodes[0];
        var witness = SessionClient.Open(world, node, "witness");
        witness.Join("g");
        await witness.UntilAsync(() => witness.IsIn());
        var ending = SessionClient.Open(world, node, "ending", usesLane: true);
        ending.Join("g");
        ending.Send(2);
        var sending = world.Spawn("sending", async () =>
        {
            await Task.Yield();
            ending.Send(1, bytes: 20_000);   // too large to count as a small request
            ending.Send(1);
        });
        var (isDone, isLeaving) = (world.DrawBoolean(), world.DrawBoolean());
        if (world.DrawBoolean()) await ending.UntilOrEndAsync(() => ending.IsIn());
        if (isDone && !isLeaving)
        {
            await sending;
            ending.Complete();
        }
        else if (isLeaving) await node.StopAsync();
        else
        {
            if (world.DrawBoolean()) ending.StopReading();
            ending.Vanish();
        }
        await sending;
        await ending.Serving;
        await ending.Reading;
        if (isLeaving) world.Check(ending.Ended?.StatusCode is StatusCode.Unavailable, $"a session must end with UNAVAILABLE when its daemon stops, but ended with {ending.Ended}");
        else if (isDone) world.Check(ending.Ended?.StatusCode is StatusCode.OK && ending.Receipts.Count == ending.Sent, $"a completed session must end with OK after {ending.Sent} receipts, but got {ending.Receipts.Count} receipts and ended with {ending.Ended}");
        if (isLeaving) return;
        await witness.CatchUpAsync();
        world.Check(node.Groups.SessionCount == 1, "a session that has ended must no longer be counted");
        witness.Complete();
        await witness.Serving;
        await node.StopAsync();
    });
}
