using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests locks and groups at their documented limits, with real daemons, over both transports.</summary>
[Trait("Depth", "daemons")]
public sealed class TransportLimitTests(DualTransportCluster cluster) : IClassFixture<DualTransportCluster>, IDisposable
{
    private const int TaskCount = 300;
    private const int MessageBytesMax = 16 << 20;
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(60);

    public static TheoryData<Transport> Transports => [Transport.FastPath, Transport.Tls];

    public void Dispose() => cluster.Daemons.Errors.ThrowIfAny();

    [Theory]
    [MemberData(nameof(Transports))]
    public async Task Largest_lock_set_with_the_longest_names_and_values_is_handed_over_to_another_client(Transport transport)
    {
        await using var first = cluster.CreateClient(transport, 1);
        await using var second = cluster.CreateClient(transport, 2);
        var names = CreateNames($"together {transport}", LockClient.TogetherMax, LockClient.NameBytesMax);
        var value = Enumerable.Repeat((byte)7, HeldLock.ValueBytesMax).ToArray();
        var held = await first.Locks.AcquireAsync(names).WaitAsync(TestTimeout);
        foreach (var one in held) one.Write(value);
        var waiting = second.Locks.AcquireAsync([.. names.Reverse()]);
        await Namespaces.Eventually.HoldsAsync(
            "the second client wait", TestTimeout, async () => (await first.Locks.ListAsync(names[0])).Locks is [{ Waiting.Count: 1 }]);

        await held.DisposeAsync();
        await using var next = await waiting.WaitAsync(TestTimeout);

        Assert.Equal(names.Reverse(), next.Select(one => one.Name));
        Assert.All(next, one => Assert.True(one.IsHeld && one.Value.Span.SequenceEqual(value)));
        Assert.Null(await first.Locks.TryAcquireAsync(names).WaitAsync(TestTimeout));
        Assert.Superset(names.ToHashSet(), (await first.Locks.ListAsync()).Locks.Select(status => status.Name).ToHashSet());
    }

    [Theory]
    [MemberData(nameof(Transports))]
    public async Task Hundreds_of_tasks_contend_for_a_few_locks_without_overlap(Transport transport)
    {
        const int Rounds = 3;
        await using var first = cluster.CreateClient(transport, 1);
        await using var second = cluster.CreateClient(transport, 2);
        var names = CreateNames($"contended {transport}", 30);
        var (inside, tokens, entries) = (new int[names.Length], new ulong[names.Length], 0);

        await Task.WhenAll(Enumerable.Range(0, TaskCount).Select(task => Task.Run(async () =>
        {
            for (var round = 0; round < Rounds; round++)
            {
                var index = ((task / 2) + round) % names.Length;
                await using var held = await (task % 2 == 0 ? first : second).Locks.AcquireAsync(names[index]);
                Assert.Equal(1, Interlocked.Increment(ref inside[index]));
                Assert.True(held.FencingToken > Interlocked.Exchange(ref tokens[index], held.FencingToken));
                await Task.Yield();
                Interlocked.Increment(ref entries);
                Interlocked.Decrement(ref inside[index]);
            }
        }))).WaitAsync(TestTimeout);

        Assert.Equal(TaskCount * Rounds, entries);
    }

    [Theory]
    [MemberData(nameof(Transports))]
    public async Task Hundreds_of_readers_are_granted_in_one_burst(Transport transport)
    {
        await using var client = cluster.CreateClient(transport, 1);
        var name = $"read {transport}";
        var writer = await client.Locks.AcquireAsync(name).WaitAsync(TestTimeout);
        var readers = Enumerable.Range(0, TaskCount).Select(_ => client.Locks.AcquireReaderAsync(name)).ToList();

        await writer.DisposeAsync();

        Assert.All(await Task.WhenAll(readers).WaitAsync(TestTimeout), reader => Assert.True(reader.IsHeld));
    }

    [Trait("Depth", "system")]
    [Theory]
    [MemberData(nameof(Transports))]
    public async Task A_hundred_thousand_locks_are_requested_at_the_same_time(Transport transport)
    {
        await using var own = new DualTransportCluster(nodes: 1);
        await own.InitializeAsync();
        await using var client = own.CreateClient(transport, 1);
        var canary = await client.Locks.AcquireAsync("canary").WaitAsync(TestTimeout);

        var calls = Enumerable.Range(0, 100).Select(call => client.Locks.AcquireAsync(CreateNames($"{call}", LockClient.TogetherMax)));
        var held = await Task.WhenAll(calls).WaitAsync(TestTimeout);

        Assert.Equal(100_000, held.Sum(locks => locks.Count(one => one.IsHeld)));
        Assert.True(canary.IsHeld);
    }

    [Theory]
    [MemberData(nameof(Transports))]
    public async Task Lock_request_above_the_ring_message_limit_is_rejected_without_losing_other_locks(Transport transport)
    {
        await using var small = new DualTransportCluster(nodes: 1, "ring: { message_max: 64KiB }\n");
        await small.InitializeAsync();
        await using var client = small.CreateClient(transport, 1);
        var fitting = await client.Locks.AcquireAsync(CreateNames("fits", LockClient.TogetherMax)).WaitAsync(TestTimeout);

        var refused = await Assert.ThrowsAsync<MembershipException>(
            () => client.Locks.AcquireAsync(CreateNames("long", LockClient.TogetherMax, LockClient.NameBytesMax)).WaitAsync(TestTimeout));

        Assert.Equal(MembershipReason.LimitReached, refused.Reason);
        Assert.True(fitting[0].IsHeld);
    }

    [Trait("Depth", "system")]
    [Fact]
    public async Task A_joining_node_receives_a_lock_table_that_exceeds_the_rings_message_limit()
    {
        await using var small = new DualTransportCluster(nodes: 3, "ring: { message_max: 8KiB }\n");
        await small.InitializeAsync();
        small.Daemons.Kill(3);
        await small.Daemons.WaitForQuorateViewAsync();
        await using var holder = small.CreateClient(Transport.FastPath, 1);
        var names = CreateNames("table", TaskCount, LockClient.NameBytesMax);
        await Task.WhenAll(names.Select(name => holder.Locks.AcquireAsync(name))).WaitAsync(TestTimeout);

        small.Daemons.Start(3);
        await small.Daemons.WaitForQuorateViewAsync();
        await using var newcomer = small.CreateClient(Transport.FastPath, 3);

        Assert.Null(await newcomer.Locks.TryAcquireAsync(names[0]));
    }

    [Theory]
    [MemberData(nameof(Transports))]
    public async Task Largest_group_message_is_delivered_between_small_ones_and_a_larger_one_is_rejected(Transport transport)
    {
        await using var sender = cluster.CreateClient(transport, 1);
        await using var receiver = cluster.CreateClient(transport, 2);
        await using var reading = await receiver.JoinAsync($"large {transport}");
        await using var sending = await sender.JoinAsync(reading.Name, new GroupOptions { WithoutUpdates = true });
        byte[][] sent = [[1], new byte[MessageBytesMax], [2]];
        new Random(1).NextBytes(sent[1]);
        var received = reading.ReadAllAsync().OfType<GroupUpdate.Message>().Take(sent.Length).ToListAsync().AsTask();

        await Task.WhenAll(sent.Select(payload => sending.SendAsync(payload))).WaitAsync(TestTimeout);
        var refused = await Assert.ThrowsAsync<GroupSendException>(() => sending.SendAsync(new byte[MessageBytesMax + 1]));

        Assert.All(
            (await received.WaitAsync(TestTimeout)).Zip(sent), pair => Assert.True(pair.First.Payload.Span.SequenceEqual(pair.Second)));
        Assert.Equal(MembershipReason.LimitReached, refused.Reason);
    }

    [Theory]
    [MemberData(nameof(Transports))]
    public async Task Hundreds_of_tasks_join_groups_with_the_longest_names_and_keep_their_order(Transport transport)
    {
        const int Messages = 10;
        await using var client = cluster.CreateClient(transport, 1);

        var received = await Task.WhenAll(CreateNames($"group {transport}", TaskCount, 255).Select(name => Task.Run(async () =>
        {
            await using var group = await client.JoinAsync(name);
            var reading = group.ReadAllAsync().OfType<GroupUpdate.Message>().Take(Messages).ToListAsync().AsTask();
            await Task.WhenAll(Enumerable.Range(0, Messages).Select(number => group.SendAsync(new[] { (byte)number })));
            return (await reading).Select(message => (int)message.Payload.Span[0]);
        }))).WaitAsync(TestTimeout);

        Assert.All(received, numbers => Assert.Equal(Enumerable.Range(0, Messages), numbers));
    }

    [Theory]
    [MemberData(nameof(Transports))]
    public async Task Election_standby_holding_a_lock_that_the_leader_wants_is_not_a_deadlock(Transport transport)
    {
        await using var leader = cluster.CreateClient(transport, 1);
        await using var standby = cluster.CreateClient(transport, 2);
        var (election, order) = ($"mailer {transport}", $"order {transport}");
        using var stop = new CancellationTokenSource();
        var leads = new TaskCompletionSource<HeldLock>(TaskCreationOptions.RunContinuationsAsynchronously);
        var leading = leader.Locks.ElectAsync(election, (held, token) =>
        {
            leads.SetResult(held);
            return Task.Delay(Timeout.Infinite, token);
        }, stop.Token);
        var leadership = await leads.Task.WaitAsync(TestTimeout);
        var waiting = standby.Locks.ElectAsync(election, (_, token) => Task.Delay(Timeout.Infinite, token), stop.Token);
        var request = await standby.Locks.AcquireAsync(order).WaitAsync(TestTimeout);
        var wanted = leadership.AcquireAlsoAsync(order);
        await Namespaces.Eventually.HoldsAsync("both locks be in use and wanted", TestTimeout, async () =>
            (await leader.Locks.ListAsync()).Locks.Count(status => (status.Name == election || status.Name == order)
                && status is { Waiting.Count: 1, Holders: [{ Keeps: false }] }) == 2);

        var locks = (await leader.Locks.ListAsync()).Locks;
        Assert.True(locks.Single(status => status.Name == election).Waiting[0].Election);
        Assert.Empty(WaitForGraph.FindCycles(locks));
        Assert.EndsWith("is not waiting for any lock of this client.", await leader.Locks.WhyAsync(order), StringComparison.Ordinal);

        await request.DisposeAsync();
        Assert.True((await wanted.WaitAsync(TestTimeout)).IsHeld);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Task.WhenAll(leading, waiting));
    }

    private static string[] CreateNames(string prefix, int count, int length = 0) =>
        [.. Enumerable.Range(0, count).Select(number => $"{prefix}/{number}".PadRight(length, '.'))];
}
