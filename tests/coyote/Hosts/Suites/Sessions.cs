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
            await late.WaitUntilAsync(() => late.IsMember() && late.Receipts.Count == 2);
            await CheckSameOrderAsync(world, first, late);
            late.Leave();
            late.Complete();
            await late.ReaderTask;
            world.Check(late.FinalStatus?.StatusCode is StatusCode.OK, "a session that the client completes must end with OK");
        });
        var change = world.Spawn("view change", async () =>
        {
            if (world.ChooseBoolean()) nodes[1].Kill();
            else await nodes[1].StopAsync();
        });
        first.Send(2);
        await first.WaitUntilAsync(() => first.Receipts.Count >= 2);
        await change;
        await second;
        first.Send(1);
        await first.WaitUntilAsync(() => first.Receipts.Count == first.SentCount);
        world.Check(first.FinalStatus is null, "a view change must not end a session");
        first.Complete();
        await first.ServerTask;
        await node.StopAsync();
    });

    /// <summary>Runs two sessions that join, send and leave. Each task has its own thread and can be preempted at any access to shared state.</summary>
    public static void Threads(IExploration exploration) => Run(new World(exploration) { UsesThreadPerActor = true }, 1, async (world, nodes) =>
    {
        var node = nodes[0];
        world.PreemptionBudget = 6;
        SessionClient[] clients = [SessionClient.Open(world, node, "one"), SessionClient.Open(world, node, "two")];
        foreach (var client in clients) client.Join("g");
        foreach (var client in clients) client.Send(2);
        foreach (var client in clients) await client.WaitUntilAsync(() => client.IsMember() && client.Receipts.Count == 2);
        await CheckSameOrderAsync(world, clients[0], clients[1]);
        clients[0].Leave();
        clients[1].Send(1);
        await clients[1].WaitUntilAsync(() => clients[1].Receipts.Count == clients[1].SentCount && clients[1].MemberCount == 1);
        foreach (var client in clients)
        {
            world.Check(client.FinalStatus is null, "a session must not end before its client completes it");
            client.Complete();
            await client.ServerTask;
            await client.ReaderTask;
        }

        await node.StopAsync();
    });

    /// <summary>Crashes a client while it is sending. Another member of the group must see it leave.</summary>
    public static void Cancel(IExploration exploration) => Run(exploration, 1, async (world, nodes) =>
    {
        var node = nodes[0];
        var observer = SessionClient.Open(world, node, "witness");
        observer.Join("g");
        await observer.WaitUntilAsync(() => observer.IsMember());
        var dying = SessionClient.Open(world, node, "dying");
        dying.Join("g");
        var sending = world.Spawn("sending", () =>
        {
            for (var i = 0; i < 3; i++) dying.Send(3);
            return Task.CompletedTask;
        });
        var death = world.Spawn("death", async () =>
        {
            if (world.ChooseBoolean()) await dying.WaitUntilAsync(() => dying.IsMember());
            dying.Crash();
        });
        await sending;
        await death;
        await dying.ServerTask;
        await observer.CatchUpAsync();   // everything that the crashed client did is ordered before this message
        var hadJoined = observer.Events.Any(groupEvent => groupEvent.Membership is { Joined.Count: > 0 } change && change.Members.Count == 2);
        if (hadJoined) await observer.WaitUntilAsync(() => observer.Events.LastOrDefault(groupEvent => groupEvent.Membership is not null)?.Membership is { Members.Count: 1, Reason: Proto.GroupReason.ProcessDown });
        world.Check(node.Groups.SessionCount == 1, "the session of a crashed client must no longer be counted");
        observer.Send(1);
        await observer.WaitUntilAsync(() => observer.Receipts.Count == observer.SentCount);
        observer.Complete();
        await observer.ServerTask;
        await node.StopAsync();
    });

    /// <summary>Crashes a client that has stopped reading, while the daemon is writing to it.</summary>
    public static void Vanish(IExploration exploration) => Run(exploration, 1, async (world, nodes) =>
    {
        var node = nodes[0];
        var silent = SessionClient.Open(world, node, "silent", buffer: 1);
        silent.Join("g");
        await silent.WaitUntilAsync(() => silent.IsMember());
        silent.StopReading();
        var sender = SessionClient.Open(world, node, "sender");
        sender.Join("g");
        sender.Send(2);
        sender.Send(2);
        var gone = world.Spawn("gone", () =>
        {
            silent.Crash();
            return Task.CompletedTask;
        });
        await sender.WaitUntilAsync(() => sender.Receipts.Count == 4);
        await gone;
        await silent.ServerTask;
        await silent.ReaderTask;
        sender.Complete();
        await sender.ServerTask;
        world.Check(node.Groups.SessionCount == 0, "no session may remain after all clients have ended");
        await node.StopAsync();
    });

    /// <summary>Stops the daemon while joins, sends and leaves are in progress.</summary>
    public static void Stop(IExploration exploration) => Run(exploration, 1, async (world, nodes) =>
    {
        var node = nodes[0];
        world.EarlyTimerBudget = 2;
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
            await client.ServerTask;
            await client.ReaderTask;
            var statusCode = client.FinalStatus?.StatusCode;
            world.Check(statusCode is StatusCode.Unavailable, $"a session must end with UNAVAILABLE when its daemon stops, but ended with {client.FinalStatus}");
        }

        world.Check(node.Groups.SessionCount == 0, "no session may remain after the daemon has stopped");
        var late = SessionClient.Open(world, node, "late");
        await late.ReaderTask;
        world.Check(late.FinalStatus?.StatusCode is StatusCode.Unavailable && !late.IsOpen, "a stopped daemon must reject new sessions");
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
            if (world.ChooseBoolean()) await client.WaitUntilAsync(() => client.IsMember());
            await node.StopAsync();
        });
        await stopping;
        await client.ServerTask;
        await client.ReaderTask;
        world.Check(client.FinalStatus?.StatusCode is StatusCode.Unavailable, $"a session must end with UNAVAILABLE when its daemon stops, but ended with {client.FinalStatus}");
    });

    /// <summary>Runs a client with a small flow control window that grants credit late and in parts.</summary>
    public static void Credit(IExploration exploration) => Run(exploration, 1, async (world, nodes) =>
    {
        const int Messages = 8;
        var node = nodes[0];
        var slow = SessionClient.Open(world, node, "slow", window: 150);
        slow.GrantsCredit = false;
        slow.Join("g");
        var sender = SessionClient.Open(world, node, "sender");
        sender.Join("g");
        var crediting = world.Spawn("credit", async () =>
        {
            var given = 0L;
            while (slow.Messages.Count() < Messages && slow.FinalStatus is null)
            {
                var read = slow.Events.Sum(groupEvent => (long)groupEvent.CalculateSize());
                var due = world.ChooseBoolean() ? read - given : (read - given + 1) / 2;
                if (due > 0)
                {
                    given += due;
                    slow.GrantCredit(due);
                }

                var seen = slow.Events.Count;
                if (given == read) await slow.WaitUntilAsync(() => slow.Events.Count > seen);
                else await Task.Yield();
            }
        });
        await sender.WaitUntilAsync(() => sender.IsMember());
        await slow.WaitUntilAsync(() => slow.IsMember());
        for (var i = 0; i < Messages; i++) sender.Send(1, bytes: 10);
        await crediting;
        world.Check(slow.Messages.Count() == Messages, "every message must arrive once the client has granted enough credit");
        slow.Complete();
        sender.Complete();
        await slow.ServerTask;
        await sender.ServerTask;
        await node.StopAsync();
    });

    /// <summary>Starts the given number of daemons, waits until they form one view, and then runs the test body.</summary>
    internal static void Run(IExploration exploration, int nodes, Func<World, HostedNode[], Task> body, int submitCapacity = 4096) => Run(new World(exploration), nodes, body, submitCapacity);

    private static void Run(World configuredWorld, int nodes, Func<World, HostedNode[], Task> body, int submitCapacity = 4096) => World.Run(configuredWorld, async world =>
    {
        var network = new MemoryNetwork(world);
        HostedNode[] hosted = [.. Enumerable.Range(1, nodes).Select(id => new HostedNode(network, (ushort)id, nodes, submitCapacity: submitCapacity))];
        await world.SettleAsync(() => Array.TrueForAll(hosted, node => node.MemberCount == nodes && node.QuorumStates.Current is { } quorumState), "a view with all nodes");
        await body(world, hosted);
        foreach (var node in hosted.Where(node => !node.Host.Completion.IsCompleted && !node.HasStopped)) await node.StopAsync();
    });

    // Checks that both clients received the same messages in the same order, from their first common message to the end of the shorter list.
    private static async Task CheckSameOrderAsync(World world, SessionClient one, SessionClient other)
    {
        await one.CatchUpAsync();
        await other.CatchUpAsync();
        var (left, right) = (GetLogPositions(one), GetLogPositions(other));
        var from = left.FindIndex(right.Contains);
        world.Check(from >= 0, "members of a group must have received at least one common message");
        left = left[from..];
        right = right[right.IndexOf(left[0])..];
        var commonCount = Math.Min(left.Count, right.Count);
        world.Check(left[..commonCount].SequenceEqual(right[..commonCount]), "members of a group must receive the same messages in the same order");
    }

    private static List<(ulong View, ulong Seq, uint Index)> GetLogPositions(SessionClient client) => [.. client.Messages.Select(message => (message.ViewNumber, message.Seq, message.Index))];
}
