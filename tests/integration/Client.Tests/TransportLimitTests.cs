using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests locks and groups at their documented limits, with real daemons, over both transports.</summary>
public sealed class TransportLimitTests(TransportCluster cluster) : IClassFixture<TransportCluster>, IDisposable
{
    private const int Tasks = 300;
    private const int MessageBytesMax = 16 << 20;
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    public static TheoryData<Transport> Transports => [Transport.Lane, Transport.Tls];

    public void Dispose() => cluster.Daemons.Errors.ThrowIfAny();

    [Theory]
    [MemberData(nameof(Transports))]
    public async Task The_most_and_longest_names_pass_to_another_client_with_their_largest_values(Transport transport)
    {
        await using var first = cluster.Client(transport, 1);
        await using var second = cluster.Client(transport, 2);
        var names = Names($"together {transport}", LockClient.TogetherMax, LockClient.NameBytesMax);
        var value = Enumerable.Repeat((byte)7, HeldLock.ValueBytesMax).ToArray();
        var held = await first.Locks.AcquireAsync(names).WaitAsync(Patience);
        foreach (var one in held) one.Write(value);
        var waiting = second.Locks.AcquireAsync([.. names.Reverse()]);
        await Namespaces.Eventually.HoldsAsync(
            "the second client wait", Patience, async () => (await first.Locks.ListAsync(names[0])).Locks is [{ Waiting.Count: 1 }]);

        await held.DisposeAsync();
        await using var next = await waiting.WaitAsync(Patience);

        Assert.Equal(names.Reverse(), next.Select(one => one.Name));
        Assert.All(next, one => Assert.True(one.IsHeld && one.Value.Span.SequenceEqual(value)));
        Assert.Null(await first.Locks.TryAcquireAsync(names).WaitAsync(Patience));
        Assert.Superset(names.ToHashSet(), (await first.Locks.ListAsync()).Locks.Select(status => status.Name).ToHashSet());
    }

    [Theory]
    [MemberData(nameof(Transports))]
    public async Task Hundreds_of_tasks_contend_for_a_few_locks_without_overlap(Transport transport)
    {
        const int Rounds = 3;
        await using var first = cluster.Client(transport, 1);
        await using var second = cluster.Client(transport, 2);
        var names = Names($"contended {transport}", 30);
        var (inside, tokens, entries) = (new int[names.Length], new ulong[names.Length], 0);

        await Task.WhenAll(Enumerable.Range(0, Tasks).Select(task => Task.Run(async () =>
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
        }))).WaitAsync(Patience);

        Assert.Equal(Tasks * Rounds, entries);
    }

    [Theory]
    [MemberData(nameof(Transports))]
    public async Task Hundreds_of_readers_are_granted_in_one_burst(Transport transport)
    {
        await using var client = cluster.Client(transport, 1);
        var name = $"read {transport}";
        var writer = await client.Locks.AcquireAsync(name).WaitAsync(Patience);
        var readers = Enumerable.Range(0, Tasks).Select(_ => client.Locks.AcquireReaderAsync(name)).ToList();

        await writer.DisposeAsync();

        Assert.All(await Task.WhenAll(readers).WaitAsync(Patience), reader => Assert.True(reader.IsHeld));
    }

    [Trait("Depth", "system")]
    [Theory]
    [MemberData(nameof(Transports))]
    public async Task A_hundred_thousand_locks_are_requested_at_the_same_time(Transport transport)
    {
        await using var own = new TransportCluster(nodes: 1);
        await own.InitializeAsync();
        await using var client = own.Client(transport, 1);
        var canary = await client.Locks.AcquireAsync("canary").WaitAsync(Patience);

        var calls = Enumerable.Range(0, 100).Select(call => client.Locks.AcquireAsync(Names($"{call}", LockClient.TogetherMax)));
        var held = await Task.WhenAll(calls).WaitAsync(Patience);

        Assert.Equal(100_000, held.Sum(locks => locks.Count(one => one.IsHeld)));
        Assert.True(canary.IsHeld);
    }

    [Theory]
    [MemberData(nameof(Transports))]
    public async Task Names_beyond_the_rings_message_limit_are_refused_and_cost_no_other_lock(Transport transport)
    {
        await using var small = new TransportCluster(nodes: 1, "ring: { message_max: 64KiB }\n");
        await small.InitializeAsync();
        await using var client = small.Client(transport, 1);
        var fitting = await client.Locks.AcquireAsync(Names("fits", LockClient.TogetherMax)).WaitAsync(Patience);

        var refused = await Assert.ThrowsAsync<MembershipException>(
            () => client.Locks.AcquireAsync(Names("long", LockClient.TogetherMax, LockClient.NameBytesMax)).WaitAsync(Patience));

        Assert.Equal(MembershipReason.LimitReached, refused.Reason);
        Assert.True(fitting[0].IsHeld);
    }

    [Trait("Depth", "system")]
    [Fact]
    public async Task A_joining_node_receives_a_lock_table_that_exceeds_the_rings_message_limit()
    {
        await using var small = new TransportCluster(nodes: 3, "ring: { message_max: 8KiB }\n");
        await small.InitializeAsync();
        small.Daemons.Kill(3);
        await small.Daemons.FormAsync();
        await using var holder = small.Client(Transport.Lane, 1);
        var names = Names("table", Tasks, LockClient.NameBytesMax);
        await Task.WhenAll(names.Select(name => holder.Locks.AcquireAsync(name))).WaitAsync(Patience);

        small.Daemons.Start(3);
        await small.Daemons.FormAsync();
        await using var newcomer = small.Client(Transport.Lane, 3);

        Assert.Null(await newcomer.Locks.TryAcquireAsync(names[0]));
    }

    [Theory]
    [MemberData(nameof(Transports))]
    public async Task The_largest_group_message_arrives_between_small_ones_and_a_larger_one_is_refused(Transport transport)
    {
        await using var sender = cluster.Client(transport, 1);
        await using var receiver = cluster.Client(transport, 2);
        await using var reading = await receiver.JoinAsync($"large {transport}");
        await using var sending = await sender.JoinAsync(reading.Name, new GroupOptions { WithoutUpdates = true });
        byte[][] sent = [[1], new byte[MessageBytesMax], [2]];
        new Random(1).NextBytes(sent[1]);
        var received = reading.ReadAllAsync().OfType<GroupUpdate.Message>().Take(sent.Length).ToListAsync().AsTask();

        await Task.WhenAll(sent.Select(payload => sending.SendAsync(payload))).WaitAsync(Patience);
        var refused = await Assert.ThrowsAsync<GroupSendException>(() => sending.SendAsync(new byte[MessageBytesMax + 1]));

        Assert.All((await received.WaitAsync(Patience)).Zip(sent), pair => Assert.True(pair.First.Payload.Span.SequenceEqual(pair.Second)));
        Assert.Equal(MembershipReason.LimitReached, refused.Reason);
    }

    [Theory]
    [MemberData(nameof(Transports))]
    public async Task Hundreds_of_tasks_join_groups_with_the_longest_names_and_keep_their_order(Transport transport)
    {
        const int Messages = 10;
        await using var client = cluster.Client(transport, 1);

        var received = await Task.WhenAll(Names($"group {transport}", Tasks, 255).Select(name => Task.Run(async () =>
        {
            await using var group = await client.JoinAsync(name);
            var reading = group.ReadAllAsync().OfType<GroupUpdate.Message>().Take(Messages).ToListAsync().AsTask();
            await Task.WhenAll(Enumerable.Range(0, Messages).Select(number => group.SendAsync(new[] { (byte)number })));
            return (await reading).Select(message => (int)message.Payload.Span[0]);
        }))).WaitAsync(Patience);

        Assert.All(received, numbers => Assert.Equal(Enumerable.Range(0, Messages), numbers));
    }

    [Theory]
    [MemberData(nameof(Transports))]
    public async Task A_standby_that_holds_what_the_leader_wants_is_no_deadlock(Transport transport)
    {
        await using var leader = cluster.Client(transport, 1);
        await using var standby = cluster.Client(transport, 2);
        var (election, order) = ($"mailer {transport}", $"order {transport}");
        using var stop = new CancellationTokenSource();
        var leads = new TaskCompletionSource<HeldLock>(TaskCreationOptions.RunContinuationsAsynchronously);
        var leading = leader.Locks.ElectAsync(election, (held, token) =>
        {
            leads.SetResult(held);
            return Task.Delay(Timeout.Infinite, token);
        }, stop.Token);
        var leadership = await leads.Task.WaitAsync(Patience);
        var waiting = standby.Locks.ElectAsync(election, (_, token) => Task.Delay(Timeout.Infinite, token), stop.Token);
        var request = await standby.Locks.AcquireAsync(order).WaitAsync(Patience);
        var wanted = leadership.AcquireAlsoAsync(order);
        await Namespaces.Eventually.HoldsAsync("both locks be in use and wanted", Patience, async () =>
            (await leader.Locks.ListAsync()).Locks.Count(status => (status.Name == election || status.Name == order)
                && status is { Waiting.Count: 1, Holders: [{ Keeps: false }] }) == 2);

        var locks = (await leader.Locks.ListAsync()).Locks;
        Assert.True(locks.Single(status => status.Name == election).Waiting[0].Election);
        Assert.Empty(WaitForGraph.FindCycles(locks));
        Assert.EndsWith("is not waiting for any lock of this client.", await leader.Locks.WhyAsync(order), StringComparison.Ordinal);

        await request.DisposeAsync();
        Assert.True((await wanted.WaitAsync(Patience)).IsHeld);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Task.WhenAll(leading, waiting));
    }

    private static string[] Names(string prefix, int count, int length = 0) =>
        [.. Enumerable.Range(0, count).Select(number => $"{prefix}/{number}".PadRight(length, '.'))];
}
