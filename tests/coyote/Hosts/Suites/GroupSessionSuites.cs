using Grpc.Core;
using Membership.Exploration.Hosts.Daemons;
using Membership.Exploration.Hosts.Steering;
using Membership.Explorer;
using Proto = Membership.V1;

namespace Membership.Exploration.Hosts.Suites;

/// <summary>Explores the group sessions of one daemon, with its ring thread, sessions, disk and clients interleaved in any order.</summary>
/// <remarks>
/// Safety: the invariants that <see cref="GroupSessionTestClient"/> checks hold in each session, and members of a group on one daemon see
/// the same messages in the same order. Liveness: every accepted message gets a receipt or a rejection, or its stream ends. No task hangs,
/// and nothing is delivered after a stream has ended.
/// </remarks>
internal static class GroupSessionSuites
{
    /// <summary>Joins a group and sends on one of two nodes, while the other node leaves or crashes.</summary>
    public static void Subscribe(IExploration exploration) => Run(exploration, 2, async (world, nodes) =>
    {
        var node = nodes[0];
        var first = GroupSessionTestClient.Open(world, node, "first");
        first.Join("g");
        var second = world.StartActor("second comes", async () =>
        {
            var late = GroupSessionTestClient.Open(world, node, "second");
            late.Join("g");
            late.Send(2);
            await late.WaitUntilAsync(() => late.IsMember() && late.Receipts.Count == 2);
            await CheckSameOrderAsync(world, first, late);
            late.Leave();
            late.CompleteRequestStream();
            await late.ReaderTask;
            world.AssertOrFailIteration(
                late.FinalStatus?.StatusCode is StatusCode.OK, "a session that the client completes must end with OK");
        });
        var change = world.StartActor("view change", async () =>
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
        world.AssertOrFailIteration(first.FinalStatus is null, "a view change must not end a session");
        first.CompleteRequestStream();
        await first.ServerTask;
        await node.StopAsync();
    });

    /// <summary>
    /// Runs two sessions that join, send and leave. Each task has its own thread and can be preempted at any access to shared state.
    /// </summary>
    public static void Threads(IExploration exploration) =>
        Run(new DeterministicRuntime(exploration) { UsesThreadPerActor = true }, 1, async (world, nodes) =>
        {
            var node = nodes[0];
            world.PreemptionBudget = 6;
            GroupSessionTestClient[] clients =
                [GroupSessionTestClient.Open(world, node, "one"), GroupSessionTestClient.Open(world, node, "two")];
            foreach (var client in clients) client.Join("g");
            foreach (var client in clients) client.Send(2);
            foreach (var client in clients) await client.WaitUntilAsync(() => client.IsMember() && client.Receipts.Count == 2);
            await CheckSameOrderAsync(world, clients[0], clients[1]);
            clients[0].Leave();
            clients[1].Send(1);
            await clients[1].WaitUntilAsync(() => clients[1].Receipts.Count == clients[1].SentCount && clients[1].MemberCount == 1);
            foreach (var client in clients)
            {
                world.AssertOrFailIteration(client.FinalStatus is null, "a session must not end before its client completes it");
                client.CompleteRequestStream();
                await client.ServerTask;
                await client.ReaderTask;
            }

            await node.StopAsync();
        });

    /// <summary>Crashes a client while it is sending. Another member of the group must see it leave.</summary>
    public static void Cancel(IExploration exploration) => Run(exploration, 1, async (world, nodes) =>
    {
        var node = nodes[0];
        var observer = GroupSessionTestClient.Open(world, node, "witness");
        observer.Join("g");
        await observer.WaitUntilAsync(() => observer.IsMember());
        var dying = GroupSessionTestClient.Open(world, node, "dying");
        dying.Join("g");
        var sending = world.StartActor("sending", () =>
        {
            for (var i = 0; i < 3; i++) dying.Send(3);
            return Task.CompletedTask;
        });
        var death = world.StartActor("death", async () =>
        {
            if (world.ChooseBoolean()) await dying.WaitUntilAsync(() => dying.IsMember());
            dying.Crash();
        });
        await sending;
        await death;
        await dying.ServerTask;
        await observer.CatchUpAsync();   // everything that the crashed client did is ordered before this message
        var hadJoined = observer.Events.Any(
            groupEvent => groupEvent.Membership is { Joined.Count: > 0 } change && change.Members.Count == 2);
        if (hadJoined)
            await observer.WaitUntilAsync(() =>
                observer.Events.LastOrDefault(groupEvent => groupEvent.Membership is not null)?.Membership
                    is { Members.Count: 1, Reason: Proto.GroupReason.ProcessDown });
        world.AssertOrFailIteration(node.GrpcGroupService.SessionCount == 1, "the session of a crashed client must no longer be counted");
        observer.Send(1);
        await observer.WaitUntilAsync(() => observer.Receipts.Count == observer.SentCount);
        observer.CompleteRequestStream();
        await observer.ServerTask;
        await node.StopAsync();
    });

    /// <summary>Crashes a client that has stopped reading, while the daemon is writing to it.</summary>
    public static void Vanish(IExploration exploration) => Run(exploration, 1, async (world, nodes) =>
    {
        var node = nodes[0];
        var silent = GroupSessionTestClient.Open(world, node, "silent", buffer: 1);
        silent.Join("g");
        await silent.WaitUntilAsync(() => silent.IsMember());
        silent.StopReading();
        var sender = GroupSessionTestClient.Open(world, node, "sender");
        sender.Join("g");
        sender.Send(2);
        sender.Send(2);
        var gone = world.StartActor("gone", () =>
        {
            silent.Crash();
            return Task.CompletedTask;
        });
        await sender.WaitUntilAsync(() => sender.Receipts.Count == 4);
        await gone;
        await silent.ServerTask;
        await silent.ReaderTask;
        sender.CompleteRequestStream();
        await sender.ServerTask;
        world.AssertOrFailIteration(node.GrpcGroupService.SessionCount == 0, "no session may remain after all clients have ended");
        await node.StopAsync();
    });

    /// <summary>Stops the daemon while joins, sends and leaves are in progress.</summary>
    public static void Stop(IExploration exploration) => Run(exploration, 1, async (world, nodes) =>
    {
        var node = nodes[0];
        world.EarlyTimerBudget = 2;
        GroupSessionTestClient[] clients =
            [GroupSessionTestClient.Open(world, node, "one"), GroupSessionTestClient.Open(world, node, "two")];
        foreach (var client in clients) client.Join("g");
        var sending = world.StartActor("sending", async () =>
        {
            foreach (var client in clients)
            {
                client.Send(3);
                await Task.Yield();
                client.Send(2, bytes: 20_000);
            }

            clients[0].Leave();
        });
        var stopping = world.StartActor("stop", node.StopAsync);
        await sending;
        await stopping;
        foreach (var client in clients)
        {
            await client.ServerTask;
            await client.ReaderTask;
            var statusCode = client.FinalStatus?.StatusCode;
            world.AssertOrFailIteration(
                statusCode is StatusCode.Unavailable,
                $"a session must end with UNAVAILABLE when its daemon stops, but ended with {client.FinalStatus}");
        }

        world.AssertOrFailIteration(node.GrpcGroupService.SessionCount == 0, "no session may remain after the daemon has stopped");
        var late = GroupSessionTestClient.Open(world, node, "late");
        await late.ReaderTask;
        world.AssertOrFailIteration(
            late.FinalStatus?.StatusCode is StatusCode.Unavailable && !late.IsOpen, "a stopped daemon must reject new sessions");
    }, submitCapacity: 2);

    /// <summary>Stops the daemon while it is accepting messages that exceed the byte limit of the ring thread's queue.</summary>
    public static void StopLarge(IExploration exploration) => Run(exploration, 1, async (world, nodes) =>
    {
        var node = nodes[0];
        var client = GroupSessionTestClient.Open(world, node, "one");
        client.Join("g");
        client.Send(2, bytes: 5_000_000);
        var stopping = world.StartActor("stop", async () =>
        {
            if (world.ChooseBoolean()) await client.WaitUntilAsync(() => client.IsMember());
            await node.StopAsync();
        });
        await stopping;
        await client.ServerTask;
        await client.ReaderTask;
        world.AssertOrFailIteration(
            client.FinalStatus?.StatusCode is StatusCode.Unavailable,
            $"a session must end with UNAVAILABLE when its daemon stops, but ended with {client.FinalStatus}");
    });

    /// <summary>Runs a client with a small flow control window that grants credit late and in parts.</summary>
    public static void Credit(IExploration exploration) => Run(exploration, 1, async (world, nodes) =>
    {
        const int Messages = 8;
        var node = nodes[0];
        var slow = GroupSessionTestClient.Open(world, node, "slow", window: 150);
        slow.GrantsCredit = false;
        slow.Join("g");
        var sender = GroupSessionTestClient.Open(world, node, "sender");
        sender.Join("g");
        var crediting = world.StartActor("credit", async () =>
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
        world.AssertOrFailIteration(
            slow.Messages.Count() == Messages, "every message must arrive once the client has granted enough credit");
        slow.CompleteRequestStream();
        sender.CompleteRequestStream();
        await slow.ServerTask;
        await sender.ServerTask;
        await node.StopAsync();
    });

    /// <summary>Starts the given number of daemons, waits until they form one view, and then runs the test body.</summary>
    internal static void Run(
        IExploration exploration, int nodes, Func<DeterministicRuntime, InMemoryDaemon[], Task> body, int submitCapacity = 4096) =>
        Run(new DeterministicRuntime(exploration), nodes, body, submitCapacity);

    private static void Run(
        DeterministicRuntime configuredWorld,
        int nodes,
        Func<DeterministicRuntime, InMemoryDaemon[], Task> body,
        int submitCapacity = 4096) => DeterministicRuntime.Run(configuredWorld, async world =>
    {
        var network = new MemoryNetwork(world);
        InMemoryDaemon[] hosted =
            [.. Enumerable.Range(1, nodes).Select(id => new InMemoryDaemon(network, (ushort)id, nodes, submitCapacity: submitCapacity))];
        await world.RunInOrderUntilAsync(
            () => Array.TrueForAll(hosted, node => node.MemberCount == nodes && node.QuorumStates.Current is { } quorumState),
            "a view with all nodes");
        await body(world, hosted);
        foreach (var node in hosted.Where(node => !node.Host.Completion.IsCompleted && !node.HasStopped)) await node.StopAsync();
    });

    // Checks that both clients received the same messages in the same order, from their first common message to the end of the shorter
    // list.
    private static async Task CheckSameOrderAsync(DeterministicRuntime world, GroupSessionTestClient one, GroupSessionTestClient other)
    {
        await one.CatchUpAsync();
        await other.CatchUpAsync();
        var (left, right) = (GetLogPositions(one), GetLogPositions(other));
        var from = left.FindIndex(right.Contains);
        world.AssertOrFailIteration(from >= 0, "members of a group must have received at least one common message");
        left = left[from..];
        right = right[right.IndexOf(left[0])..];
        var commonCount = Math.Min(left.Count, right.Count);
        world.AssertOrFailIteration(
            left[..commonCount].SequenceEqual(right[..commonCount]), "members of a group must receive the same messages in the same order");
    }

    private static List<(ulong View, ulong Seq, uint Index)> GetLogPositions(GroupSessionTestClient client) =>
        [.. client.Messages.Select(message => (message.ViewNumber, message.Seq, message.Index))];
}
