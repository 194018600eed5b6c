using Grpc.Core;
using Membership.Exploration.Hosts.Daemons;
using Membership.Exploration.Hosts.Steering;
using Membership.Explorer;
using Proto = Membership.V1;

namespace Membership.Exploration.Hosts.Suites;

/// <summary>Explores the group sessions of one daemon, with its ring thread, sessions, disk and clients interleaved in any order.</summary>
/// <remarks>
/// Safety: the invariants that <see cref="SessionClient"/> checks hold in each session, and members of a group on one daemon see the same messages in the same order.
/// Liveness: every accepted message gets a receipt or a rejection, or its stream ends. No task hangs, and nothing is delivered after a stream has ended.
/// </remarks>
internal static class Sessions
{
    /// <summary>Joins a group and sends on one of two nodes, while the other node leaves or crashes.</summary>
    public static void Subscribe(IExploration exploration) => Run(exploration, 2, async (world, nodes) =>
    {
        var node = nodes[0];
        var first = SessionClient.Open(world, node, "first");
        first.Join("g");
        var second = world.Spawn("second comes", async () =>
        {
            var late = SessionClient.Open(world, node, "second");
            late.Join("g");
            late.Send(2);
            await late.UntilAsync(() => late.IsIn() && late.Receipts.Count == 2);
            await CheckAlikeAsync(world, first, late);
            late.Leave();
            late.Complete();
            await late.Reading;
            world.Check(late.Ended?.StatusCode is StatusCode.OK, "a session that the client completes must end with OK");
        });
        var change = world.Spawn("view change", async () =>
        {
            if (world.DrawBoolean()) nodes[1].Kill();
            else await nodes[1].StopAsync();
        });
        first.Send(2);
        await first.UntilAsync(() => first.Receipts.Count >= 2);
        await change;
        await second;
        first.Send(1);
        await first.UntilAsync(() => first.Receipts.Count == first.Sent);
        world.Check(first.Ended is null, "a view change must not end a session");
        first.Complete();
        await first.Serving;
        await node.StopAsync();
    });

    /// <summary>Runs two sessions that join, send and leave. Each task has its own thread and can be preempted at any access to shared state.</summary>
    public static void Threads(IExploration exploration) => Run(new World(exploration) { HasThreads = true }, 1, async (world, nodes) =>
    {
        var node = nodes[0];
        world.Preemptions = 6;
        SessionClient[] clients = [SessionClient.Open(world, node, "one"), SessionClient.Open(world, node, "two")];
        foreach (var client in clients) client.Join("g");
        foreach (var client in clients) client.Send(2);
        foreach (var client in clients) await client.UntilAsync(() => client.IsIn() && client.Receipts.Count == 2);
        await CheckAlikeAsync(world, clients[0], clients[1]);
        clients[0].Leave();
        clients[1].Send(1);
        await clients[1].UntilAsync(() => clients[1].Receipts.Count == clients[1].Sent && clients[1].Members == 1);
        foreach (var client in clients)
        {
            world.Check(client.Ended is null, "a session must not end before its client completes it");
            client.Complete();
            await client.Serving;
            await client.Reading;
        }

        await node.StopAsync();
    });

    /// <summary>Crashes a client while it is sending. Another member of the group must see it leave.</summary>
    public static void Cancel(IExploration exploration) => Run(exploration, 1, async (world, nodes) =>
    {
        var node = nodes[0];
        var witness = SessionClient.Open(world, node, "witness");
        witness.Join("g");
        await witness.UntilAsync(() => witness.IsIn());
        var dying = SessionClient.Open(world, node, "dying");
        dying.Join("g");
        var sending = world.Spawn("sending", () =>
        {
            for (var i = 0; i < 3; i++) dying.Send(3);
            return Task.CompletedTask;
        });
        var death = world.Spawn("death", async () =>
        {
            if (world.DrawBoolean()) await dying.UntilAsync(() => dying.IsIn());
            dying.Vanish();
        });
        await sending;
        await death;
        await dying.Serving;
        await witness.CatchUpAsync();   // everything that the crashed client did is ordered before this message
        var hadJoined = witness.Events.Any(happened => happened.Membership is { Joined.Count: > 0 } change && change.Members.Count == 2);
        if (hadJoined) await witness.UntilAsync(() => witness.Events.LastOrDefault(happened => happened.Membership is not null)?.Membership is { Members.Count: 1, Reason: Proto.GroupReason.ProcessDown });
        world.Check(node.Groups.SessionCount == 1, "the session of a crashed client must no longer be counted");
        witness.Send(1);
        await witness.UntilAsync(() => witness.Receipts.Count == witness.Sent);
        witness.Complete();
        await witness.Serving;
        await node.StopAsync();
    });

    /// <summary>Crashes a client that has stopped reading, while the daemon is writing to it.</summary>
    public static void Vanish(IExploration exploration) => Run(exploration, 1, async (world, nodes) =>
    {
        var node = nodes[0];
        var silent = SessionClient.Open(world, node, "silent", buffer: 1);
        silent.Join("g");
        await silent.UntilAsync(() => silent.IsIn());
        silent.StopReading();
        var sender = SessionClient.Open(world, node, "sender");
        sender.Join("g");
        sender.Send(2);
        sender.Send(2);
        var gone = world.Spawn("gone", () =>
        {
            silent.Vanish();
            return Task.CompletedTask;
        });
        await sender.UntilAsync(() => sender.Receipts.Count == 4);
        await gone;
        await silent.Serving;
        await silent.Reading;
        sender.Complete();
        await sender.Serving;
        world.Check(node.Groups.SessionCount == 0, "no session may remain after all clients have ended");
        await node.StopAsync();
    });

    /// <summary>Stops the daemon while joins, sends and leaves are in progress.</summary>
    public static void Stop(IExploration exploration) => Run(exploration, 1, async (world, nodes) =>
    {
        var node = nodes[0];
        world.EarlyTimers = 2;
        SessionClient[] clients = [SessionClient.Open(world, node, "one"), SessionClient.Open(world, node, "two")];
        foreach (var client in clients) client.Join("g");
        var sending = world.Spawn("sending", async () =>
        {
            foreach (var client in clients)
            {
                client.Send(3);
                await Task.Yield();
                client.Send(2, bytes: 20_000);
            }

            clients[0].Leave();
        });
        var stopping = world.Spawn("stop", node.StopAsync);
        await sending;
        await stopping;
        foreach (var client in clients)
        {
            await client.Serving;
            await client.Reading;
            var told = client.Ended?.StatusCode;
            world.Check(told is StatusCode.Unavailable, $"a session must end with UNAVAILABLE when its daemon stops, but ended with {client.Ended}");
        }

        world.Check(node.Groups.SessionCount == 0, "no session may remain after the daemon has stopped");
        var late = SessionClient.Open(world, node, "late");
        await late.Reading;
        world.Check(late.Ended?.StatusCode is StatusCode.Unavailable && !late.IsOpen, "a stopped daemon must reject new sessions");
    }, submitCapacity: 2);

    /// <summary>Stops the daemon while it is accepting messages that exceed the byte limit of the ring thread's queue.</summary>
    public static void StopLarge(IExploration exploration) => Run(exploration, 1, async (world, nodes) =>
    {
        var node = nodes[0];
        var client = SessionClient.Open(world, node, "one");
        client.Join("g");
        client.Send(2, bytes: 5_000_000);
        var stopping = world.Spawn("stop", async () =>
        {
            if (world.DrawBoolean()) await client.UntilAsync(() => client.IsIn());
            await node.StopAsync();
        });
        await stopping;
        await client.Serving;
        await client.Reading;
        world.Check(client.Ended?.StatusCode is StatusCode.Unavailable, $"a session must end with UNAVAILABLE when its daemon stops, but ended with {client.Ended}");
    });

    /// <summary>Runs a client with a small flow control window that grants credit late and in parts.</summary>
    public static void Credit(IExploration exploration) => Run(exploration, 1, async (world, nodes) =>
    {
        const int Messages = 8;
        var node = nodes[0];
        var slow = SessionClient.Open(world, node, "slow", window: 150);
        slow.GivesCredit = false;
        slow.Join("g");
        var sender = SessionClient.Open(world, node, "sender");
        sender.Join("g");
        var crediting = world.Spawn("credit", async () =>
        {
            var given = 0L;
            while (slow.Messages.Count() < Messages && slow.Ended is null)
            {
                var read = slow.Events.Sum(happened => (long)happened.CalculateSize());
                var due = world.DrawBoolean() ? read - given : (read - given + 1) / 2;
                if (due > 0)
                {
                    given += due;
                    slow.Credit(due);
                }

                var seen = slow.Events.Count;
                if (given == read) await slow.UntilAsync(() => slow.Events.Count > seen);
                else await Task.Yield();
            }
        });
        await sender.UntilAsync(() => sender.IsIn());
        await slow.UntilAsync(() => slow.IsIn());
        for (var i = 0; i < Messages; i++) sender.Send(1, bytes: 10);
        await crediting;
        world.Check(slow.Messages.Count() == Messages, "every message must arrive once the client has granted enough credit");
        slow.Complete();
        sender.Complete();
        await slow.Serving;
        await sender.Serving;
        await node.StopAsync();
    });

    /// <summary>Starts the given number of daemons, waits until they form one view, and then runs the test body.</summary>
    internal static void Run(IExploration exploration, int nodes, Func<World, HostedNode[], Task> body, int submitCapacity = 4096) => Run(new World(exploration), nodes, body, submitCapacity);

    private static void Run(World made, int nodes, Func<World, HostedNode[], Task> body, int submitCapacity = 4096) => World.Run(made, async world =>
    {
        var ring = new MemoryRing(world);
        HostedNode[] hosted = [.. Enumerable.Range(1, nodes).Select(id => new HostedNode(ring, (ushort)id, nodes, submitCapacity: submitCapacity))];
        await world.SettleAsync(() => Array.TrueForAll(hosted, node => node.Members == nodes && node.Verdicts.Current is { } verdict), "a view with all nodes");
        await body(world, hosted);
        foreach (var node in hosted.Where(node => !node.Host.Completion.IsCompleted && !node.HasStopped)) await node.StopAsync();
    });

    // Checks that both clients received the same messages in the same order, from their first common message to the end of the shorter list.
    private static async Task CheckAlikeAsync(World world, SessionClient one, SessionClient other)
    {
        await one.CatchUpAsync();
        await other.CatchUpAsync();
        var (left, right) = (Places(one), Places(other));
        var from = left.FindIndex(right.Contains);
        world.Check(from >= 0, "members of a group must have received at least one common message");
        left = left[from..];
        right = right[right.IndexOf(left[0])..];
        var both = Math.Min(left.Count, right.Count);
        world.Check(left[..both].SequenceEqual(right[..both]), "members of a group must receive the same messages in the same order");
    }

    private static List<(ulong View, ulong Seq, uint Index)> Places(SessionClient client) => [.. client.Messages.Select(message => (message.ViewNumber, message.Seq, message.Index))];
}
