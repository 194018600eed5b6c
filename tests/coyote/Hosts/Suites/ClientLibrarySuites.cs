using Membership.Client;
using Membership.Exploration.Hosts.Daemons;
using Membership.Exploration.Hosts.Steering;
using Membership.Explorer;
using Membership.V1;

namespace Membership.Exploration.Hosts.Suites;

/// <summary>
/// Explores the client library's group sessions against a real in-memory daemon, with connection loss, reconnects, cancellation and
/// disposal in any order.
/// </summary>
/// <remarks>
/// Safety: a send ends with a receipt, or with a failure that states whether the message may have been delivered. A message reported as not
/// sent is delivered to no member, and a message with a receipt is delivered to all members. The updates of a membership arrive in order,
/// with an interruption wherever some may be missing. Liveness: disposal completes within its timeouts whatever the daemon does, and no
/// task hangs.
/// </remarks>
internal static class ClientLibrarySuites
{
    /// <summary>Disposes a client while its connection is lost, and is then restored or stays down.</summary>
    public static void Dispose(IExploration exploration) => Run(exploration, async (world, invoker, client, node) =>
    {
        var group = await client.JoinAsync("g");
        var sends = Enumerable.Range(0, 3).Select(_ => SendAndGetOutcomeAsync(group, world)).ToArray();
        var loss = world.StartActor("loss", async () =>
        {
            if (world.ChooseBoolean()) invoker.Node = null;
            await Task.Yield();
            invoker.BreakAllConnections();
            if (world.ChooseBoolean()) await Task.Yield();
            invoker.Node = node;
        });
        var startedAt = world.Time.Now;
        var disposal = world.StartActor(
            "dispose", () => world.ChooseBoolean() ? group.DisposeAsync().AsTask() : client.DisposeAsync().AsTask());
        await disposal;
        world.AssertOrFailIteration(
            world.Time.Now - startedAt < new MembershipClientOptions().CallTimeout,
            "disposal must not wait for a response that cannot arrive");
        await loss;
        foreach (var send in sends) await send;
        await client.DisposeAsync();
        world.AssertOrFailIteration(
            client.OutstandingGroupMessages == 0 && client.GroupBytesUnread == 0,
            "a disposed client must have no outstanding messages and no unread bytes");
    });

    /// <summary>
    /// Cancels a send while the connection is lost and restored. Another member compares the messages that it received with the outcomes
    /// that the sender got.
    /// </summary>
    public static void CancelSend(IExploration exploration) => Run(exploration, async (world, invoker, client, node) =>
    {
        var observer = GroupSessionTestClient.Open(world, node, "witness");
        observer.Join("g");
        var group = await client.JoinAsync("g", new GroupOptions { WithoutUpdates = true });
        await observer.WaitUntilAsync(() => observer.IsMember());
        using var cancel = new CancellationTokenSource();
        var sends = Enumerable.Range(1, 3)
            .Select(number =>
                SendAndGetOutcomeAsync(group, world, (byte)number, cancellationToken: number == 2 ? cancel.Token : CancellationToken.None))
            .ToArray();
        var cancelling = world.StartActor("cancel", () =>
        {
            cancel.Cancel();
            return Task.CompletedTask;
        });
        var loss = world.StartActor("loss", () =>
        {
            if (world.ChooseBoolean()) invoker.BreakAllConnections();
            return Task.CompletedTask;
        });
        await cancelling;
        await loss;
        foreach (var send in sends) await send;
        await client.DisposeAsync();
        foreach (var serving in invoker.ServerTasks) await serving;
        await observer.CatchUpAsync();
        world.AssertOrFailIteration(observer.MemberCount == 1, "a disposed client must have left its groups");
        for (var number = 1; number <= 3; number++)
        {
            CheckOutcomeMatchesDeliveries(
                world, await sends[number - 1],
                observer.Messages.Count(message => message.Payload.Length == 1 && message.Payload[0] == number));
        }

        observer.CompleteRequestStream();
        await observer.ServerTask;
    });

    /// <summary>Reads a group's updates while the client's connection is lost repeatedly.</summary>
    public static void Reconnect(IExploration exploration) => Run(exploration, async (world, invoker, client, node) =>
    {
        var other = GroupSessionTestClient.Open(world, node, "other");
        other.Join("g");
        var group = await client.JoinAsync("g");
        var numbers = new List<byte>();
        var reading = world.StartActor("reading", async () =>
        {
            var expectsNoGap = true;
            await foreach (var update in group.ReadAllAsync())
            {
                if (update is GroupUpdate.Interrupted) expectsNoGap = false;
                if (update is not GroupUpdate.Message { Payload: var payload }) continue;
                var number = payload.Span[0];
                world.AssertOrFailIteration(numbers.Count == 0 || number > numbers[^1], "messages must arrive once and in order");
                world.AssertOrFailIteration(
                    !expectsNoGap || number == (numbers.Count == 0 ? number : numbers[^1] + 1),
                    "messages may be missing only after an Interrupted update");
                numbers.Add(number);
                expectsNoGap = true;
                if (number >= 6) return;
            }
        });
        var loss = world.StartActor("loss", async () =>
        {
            for (var i = world.ChooseInteger(3); i > 0; i--)
            {
                invoker.BreakAllConnections();
                await Task.Yield();
            }
        });
        await other.WaitUntilAsync(() => other.IsMember());
        for (byte number = 1; number <= 5; number++) other.SendNumberedMessage(number);
        await loss;
        for (byte number = 6; !reading.IsCompleted; number++)
        {
            other.SendNumberedMessage(number);
            await world.Time.Delay(TimeSpan.FromMilliseconds(100));
        }

        await reading;
        other.CompleteRequestStream();
        await other.ServerTask;
        await client.DisposeAsync();
    });

    /// <summary>
    /// Stops the daemon while its client is sending. A member on the other node compares the messages that it received with the outcomes
    /// that the sender got.
    /// </summary>
    public static void StopDaemon(IExploration exploration) => DeterministicRuntime.Run(exploration, async world =>
    {
        var network = new MemoryNetwork(world);
        InMemoryDaemon[] nodes = [new(network, 1, 2), new(network, 2, 2)];
        await world.RunInOrderUntilAsync(() => nodes[0].MemberCount == 2 && nodes[1].MemberCount == 2, "a view with both nodes");
        var observer = GroupSessionTestClient.Open(world, nodes[1], "witness");
        observer.Join("g");
        var client = CreateClient(world, new InMemorySessionInvoker(world) { Node = nodes[0] }, TimeSpan.Zero);
        var group = await client.JoinAsync("g", new GroupOptions { WithoutUpdates = true });
        await observer.WaitUntilAsync(() => observer.MemberCount == 2);
        var level = world.ChooseBoolean() ? DeliveryLevel.Safe : DeliveryLevel.Agreed;
        Task<ReportedOutcome>[] sends =
            [.. Enumerable.Range(1, 3).Select(number => SendAndGetOutcomeAsync(group, world, (byte)number, level))];
        var stopping = world.StartActor("stop", nodes[0].StopAsync);
        foreach (var send in sends) await send;
        await stopping;
        await observer.WaitUntilAsync(() => observer.MemberCount == 1);
        await observer.CatchUpAsync();
        for (var number = 1; number <= 3; number++)
            CheckOutcomeMatchesDeliveries(
                world, await sends[number - 1],
                observer.Messages.Count(message => message.Payload.Length == 1 && message.Payload[0] == number));
        await client.DisposeAsync();
        observer.CompleteRequestStream();
        await observer.ServerTask;
        await nodes[1].StopAsync();
    });

    private enum ReportedOutcome
    {
        Delivered,
        NotSent,
        InDoubt,
    }

    private static void CheckOutcomeMatchesDeliveries(DeterministicRuntime world, ReportedOutcome outcome, int deliveryCount)
    {
        world.AssertOrFailIteration(deliveryCount <= 1, "a message must not be delivered twice");
        world.AssertOrFailIteration(
            outcome is not ReportedOutcome.Delivered || deliveryCount == 1, "a message with a receipt must have been delivered");
        world.AssertOrFailIteration(
            outcome is not ReportedOutcome.NotSent || deliveryCount == 0, "a message reported as not sent must not have been delivered");
    }

    private static async Task<ReportedOutcome> SendAndGetOutcomeAsync(
        ProcessGroup group,
        DeterministicRuntime world,
        byte number = 1,
        DeliveryLevel level = DeliveryLevel.Agreed,
        CancellationToken cancellationToken = default)
    {
        try
        {
            await group.SendAsync(new[] { number }, level, cancellationToken);
            return ReportedOutcome.Delivered;
        }
        catch (GroupSendException failed)
        {
            return failed.IsIndeterminate ? ReportedOutcome.InDoubt : ReportedOutcome.NotSent;
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            return ReportedOutcome.InDoubt;
        }
        catch (ObjectDisposedException)
        {
            return ReportedOutcome.NotSent;
        }
    }

    private static MembershipClient CreateClient(DeterministicRuntime world, InMemorySessionInvoker invoker, TimeSpan reconnectFor) =>
        MembershipClient.Create(
            new MembershipClientOptions { TimeProvider = world.Time, ProgramName = "test", ReconnectFor = reconnectFor },
            static () => new Random(1), invoker);

    private static void Run(
        IExploration exploration, Func<DeterministicRuntime, InMemorySessionInvoker, MembershipClient, InMemoryDaemon, Task> body) =>
        DeterministicRuntime.Run(exploration, async world =>
    {
        var network = new MemoryNetwork(world);
        var node = new InMemoryDaemon(network, 1, 1);
        await world.RunInOrderUntilAsync(() => node.MemberCount == 1, "a view with the single node");
        var invoker = new InMemorySessionInvoker(world) { Node = node };
        var client = CreateClient(world, invoker, Timeout.InfiniteTimeSpan);
        await body(world, invoker, client, node);
        foreach (var serving in invoker.ServerTasks) await serving;
        await node.StopAsync();
    });
}
