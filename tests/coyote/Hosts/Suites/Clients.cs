using Membership.Client;
using Membership.Exploration.Hosts.Daemons;
using Membership.Exploration.Hosts.Steering;
using Membership.Explorer;
using Membership.V1;

namespace Membership.Exploration.Hosts.Suites;

/// <summary>Explores the client library's group sessions against a real in-memory daemon, with connection loss, reconnects, cancellation and disposal in any order.</summary>
/// <remarks>
/// Safety: a send ends with a receipt, or with a failure that states whether the message may have been delivered. A message reported as not sent is delivered
/// to no member, and a message with a receipt is delivered to all members. The updates of a membership arrive in order, with an interruption wherever some may be missing.
/// Liveness: disposal completes within its timeouts whatever the daemon does, and no task hangs.
/// </remarks>
internal static class Clients
{
    /// <summary>Disposes a client while its connection is lost, and is then restored or stays down.</summary>
    public static void Dispose(IExploration exploration) => Run(exploration, async (world, invoker, client, node) =>
    {
        var group = await client.JoinAsync("g");
        var sends = Enumerable.Range(0, 3).Select(_ => Outcome(group, world)).ToArray();
        var loss = world.Spawn("loss", async () =>
        {
            if (world.DrawBoolean()) invoker.Node = null;
            await Task.Yield();
            invoker.BreakAll();
            if (world.DrawBoolean()) await Task.Yield();
            invoker.Node = node;
        });
        var begun = world.Time.Now;
        var disposal = world.Spawn("dispose", () => world.DrawBoolean() ? group.DisposeAsync().AsTask() : client.DisposeAsync().AsTask());
        await disposal;
        world.Check(world.Time.Now - begun < new MembershipClientOptions().CallTimeout, "disposal must not wait for a response that cannot arrive");
        await loss;
        foreach (var send in sends) await send;
        await client.DisposeAsync();
        world.Check(client.OutstandingGroupMessages == 0 && client.GroupBytesUnread == 0, "a disposed client must have no outstanding messages and no unread bytes");
    });

    /// <summary>Cancels a send while the connection is lost and restored. Another member compares the messages that it received with the outcomes that the sender got.</summary>
    public static void CancelSend(IExploration exploration) => Run(exploration, async (world, invoker, client, node) =>
    {
        var witness = SessionClient.Open(world, node, "witness");
        witness.Join("g");
        var group = await client.JoinAsync("g", new GroupOptions { WithoutUpdates = true });
        await witness.UntilAsync(() => witness.IsIn());
        using var cancel = new CancellationTokenSource();
        var sends = Enumerable.Range(1, 3).Select(number => Outcome(group, world, (byte)number, cancellationToken: number == 2 ? cancel.Token : CancellationToken.None)).ToArray();
        var cancelling = world.Spawn("cancel", () =>
        {
            cancel.Cancel();
            return Task.CompletedTask;
        });
        var loss = world.Spawn("loss", () =>
        {
            if (world.DrawBoolean()) invoker.BreakAll();
            return Task.CompletedTask;
        });
        await cancelling;
        await loss;
        foreach (var send in sends) await send;
        await client.DisposeAsync();
        foreach (var serving in invoker.Serving) await serving;
        await witness.CatchUpAsync();
        world.Check(witness.Members == 1, "a disposed client must have left its groups");
        for (var number = 1; number <= 3; number++)
        {
            Compare(world, await sends[number - 1], witness.Messages.Count(message => message.Payload.Length == 1 && message.Payload[0] == number));
        }

        witness.Complete();
        await witness.Serving;
    });

    /// <summary>Reads a group's updates while the client's connection is lost repeatedly.</summary>
    public static void Reconnect(IExploration exploration) => Run(exploration, async (world, invoker, client, node) =>
    {
        var other = SessionClient.Open(world, node, "other");
        other.Join("g");
        var group = await client.JoinAsync("g");
        var numbers = new List<byte>();
        var reading = world.Spawn("reading", async () =>
        {
            var isSure = true;
            await foreach (var update in group.ReadAllAsync())
            {
                if (update is GroupUpdate.Interrupted) isSure = false;
                if (update is not GroupUpdate.Message { Payload: var payload }) continue;
                var number = payload.Span[0];
                world.Check(numbers.Count == 0 || number > numbers[^1], "messages must arrive once and in order");
                world.Check(!isSure || number == (numbers.Count == 0 ? number : numbers[^1] + 1), "messages may be missing only after an Interrupted update");
                numbers.Add(number);
                isSure = true;
                if (number >= 6) return;
            }
        });
        var loss = world.Spawn("loss", async () =>
        {
            for (var i = world.Draw(3); i > 0; i--)
            {
                invoker.BreakAll();
                await Task.Yield();
            }
        });
        await other.UntilAsync(() => other.IsIn());
        for (byte number = 1; number <= 5; number++) other.SendNumbered(number);
        await loss;
        for (byte number = 6; !reading.IsCompleted; number++)
        {
            other.SendNumbered(number);
            await world.Time.Delay(TimeSpan.FromMilliseconds(100));
        }

        await reading;
        other.Complete();
        await other.Serving;
        await client.DisposeAsync();
    });

    /// <summary>Stops the daemon while its client is sending. A member on the other node compares the messages that it received with the outcomes that the sender got.</summary>
    public static void StopDaemon(IExploration exploration) => World.Run(exploration, async world =>
    {
        var ring = new MemoryRing(world);
        HostedNode[] nodes = [new(ring, 1, 2), new(ring, 2, 2)];
        await world.SettleAsync(() => nodes[0].Members == 2 && nodes[1].Members == 2, "a view with both nodes");
        var witness = SessionClient.Open(world, nodes[1], "witness");
        witness.Join("g");
        var client = Create(world, new MemoryInvoker(world) { Node = nodes[0] }, TimeSpan.Zero);
        var group = await client.JoinAsync("g", new GroupOptions { WithoutUpdates = true });
        await witness.UntilAsync(() => witness.Members == 2);
        var level = world.DrawBoolean() ? DeliveryLevel.Safe : DeliveryLevel.Agreed;
        Task<Told>[] sends = [.. Enumerable.Range(1, 3).Select(number => Outcome(group, world, (byte)number, level))];
        var stopping = world.Spawn("stop", nodes[0].StopAsync);
        foreach (var send in sends) await send;
        await stopping;
        await witness.UntilAsync(() => witness.Members == 1);
        await witness.CatchUpAsync();
        for (var number = 1; number <= 3; number++) Compare(world, await sends[number - 1], witness.Messages.Count(message => message.Payload.Length == 1 && message.Payload[0] == number));
        await client.DisposeAsync();
        witness.Complete();
        await witness.Serving;
        await nodes[1].StopAsync();
    });

    private enum Told
    {
        Delivered,
        NotSent,
        InDoubt,
    }

    private static void Compare(World world, Told told, int seen)
    {
        world.Check(seen <= 1, "a message must not be delivered twice");
        world.Check(told is not Told.Delivered || seen == 1, "a message with a receipt must have been delivered");
        world.Check(told is not Told.NotSent || seen == 0, "a message reported as not sent must not have been delivered");
    }

    private static async Task<Told> Outcome(ProcessGroup group, World world, byte number = 1, DeliveryLevel level = DeliveryLevel.Agreed, CancellationToken cancellationToken = default)
    {
        try
        {
            await group.SendAsync(new[] { number }, level, cancellationToken);
            return Told.Delivered;
        }
        catch (GroupSendException failed)
        {
            return failed.IsIndeterminate ? Told.InDoubt : Told.NotSent;
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            return Told.InDoubt;
        }
        catch (ObjectDisposedException)
        {
            return Told.NotSent;
        }
    }

    private static MembershipClient Create(World world, MemoryInvoker invoker, TimeSpan reconnectFor) => MembershipClient.Create(
        new MembershipClientOptions { TimeProvider = world.Time, ProgramName = "test", ReconnectFor = reconnectFor }, static () => new Random(1), invoker);

    private static void Run(IExploration exploration, Func<World, MemoryInvoker, MembershipClient, HostedNode, Task> body) => World.Run(exploration, async world =>
    {
        var ring = new MemoryRing(world);
        var node = new HostedNode(ring, 1, 1);
        await world.SettleAsync(() => node.Members == 1, "a view with the single node");
        var invoker = new MemoryInvoker(world) { Node = node };
        var client = Create(world, invoker, Timeout.InfiniteTimeSpan);
        await body(world, invoker, client, node);
        foreach (var serving in invoker.Serving) await serving;
        await node.StopAsync();
    });
}
