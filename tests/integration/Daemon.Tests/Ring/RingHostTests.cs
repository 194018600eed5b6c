using System.Collections.Concurrent;
using System.Net;
using Membership.Checkpoints;
using Membership.Cpg;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Ring;
using Membership.Daemon.State;
using Membership.Links;
using Membership.Linux;
using Membership.Namespaces;
using Membership.Node;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;
using Xunit.Abstractions;

namespace Membership.Daemon.Tests.Ring;

/// <summary>
/// Tests complete ring hosts in one process, with real loopback sockets and real time. Every wait is for a condition and has a timeout.
/// </summary>
/// <remarks>
/// These tests run alone. With other tests in parallel, a ring thread could wait for a CPU for longer than the token timeout, which would
/// cause a view change.
/// </remarks>
[Collection(NonParallelCollection.Name)]
[Trait("Depth", "daemons")]
public sealed class RingHostTests(ITestOutputHelper output)
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task Three_hosts_deliver_ten_thousand_messages_in_the_same_order_and_survive_one_crash()
    {
        await using var cluster = new TestCluster(3);
        await cluster.WaitForStateAsync(() => cluster.Nodes.All(node => node.Observer.Members is [1, 2, 3]), "a ring of three");
        const int PerNode = 10_000 / 3 + 1;

        var sending = cluster.Nodes.Select(node => node.SendAsync(PerNode)).ToArray();
        await Task.WhenAll(sending).WaitAsync(WaitTimeout);
        await cluster.WaitForStateAsync(
            () => cluster.Nodes.All(node => node.Observer.Delivered.Count == 3 * PerNode), "all messages delivered on every node");

        var order = cluster.Nodes[0].Observer.Delivered.ToArray();
        Assert.All(cluster.Nodes, node => Assert.Equal(order, node.Observer.Delivered.ToArray()));
        Assert.Equal(order.Length, order.Distinct().Count());
        Assert.All(cluster.Nodes, node => Assert.Equal(PerNode, node.Sink.AcceptedCount));

        var stopped = cluster.Nodes[2].Host.Clock.ToMonotonicNanoseconds(cluster.Nodes[2].Host.Clock.Now);
        await cluster.Nodes[2].Host.DisposeAsync();
        await cluster.WaitForStateAsync(
            () => cluster.Nodes[..2].All(node => node.Observer.Members is [1, 2]), "a ring of the two remaining nodes");
        foreach (var node in cluster.Nodes[..2])
        {
            output.WriteLine($"node {node.Id}: view without node 3 after {(node.Observer.LastViewAt - stopped) / 1e6:F1} ms");
            // Token timeout + consensus timeout: the bound that holds even without fast crash detection.
            Assert.InRange(node.Observer.LastViewAt - stopped, 0, 2_200_000_000);
        }
    }

    [Fact]
    public async Task Leave_ends_the_ring_thread_with_exit_code_zero_and_removes_the_node_from_the_view()
    {
        await using var cluster = new TestCluster(2);
        await cluster.WaitForStateAsync(() => cluster.Nodes.All(node => node.Observer.Members is [1, 2]), "a ring of two");

        cluster.Nodes[0].Host.Leave();
        var exit = await cluster.Nodes[0].Host.Completion.WaitAsync(WaitTimeout);

        Assert.Equal(0, exit.Code);
        Assert.Equal(1, cluster.Nodes[0].Observer.LeftCount);
        await cluster.WaitForStateAsync(() => cluster.Nodes[1].Observer.Members is [2], "a ring of the remaining node");
        Assert.False(cluster.Nodes[0].Host.TrySubmit(new Submission(new byte[1], DeliveryLevel.Agreed, 0, cluster.Nodes[0].Sink, 0)));
        await Assert.ThrowsAsync<RingStoppedException>(() => cluster.Nodes[0].Host.QueryAsync(view => view.Now, CancellationToken.None));
        await Assert.ThrowsAsync<RingStoppedException>(() =>
            cluster.Nodes[0].Host
                .SubmitAsync(new Submission(new byte[1], DeliveryLevel.Agreed, 0, cluster.Nodes[0].Sink, 0), CancellationToken.None)
                .AsTask());
    }

    [Fact]
    public async Task A_query_runs_on_the_ring_thread_and_sees_tripwires_to_the_neighbours()
    {
        await using var cluster = new TestCluster(3);
        await cluster.WaitForStateAsync(() => cluster.Nodes.All(node => node.Observer.Members is [1, 2, 3]), "a ring of three");

        var thread = "";
        await Eventually.HoldsAsync("tripwires to both neighbours", async () =>
        {
            (var tripwires, thread) = await cluster.Nodes[0].Host
                .QueryAsync(view => (view.Tripwires, Thread.CurrentThread.Name ?? ""), CancellationToken.None)
                .WaitAsync(WaitTimeout);
            return tripwires == NodeSet.FromPosition(1).With(2);
        });

        Assert.Equal("ring", thread);
    }

    [Fact]
    public async Task Input_that_takes_a_third_of_link_down_is_reported_as_slow_by_name()
    {
        await using var cluster = new TestCluster(1);
        await cluster.WaitForStateAsync(() => cluster.Nodes[0].Observer.Members is [1], "a ring of one");

        await cluster.Nodes[0].Host.InvokeAsync(
            loop =>
            {
                loop.Node.JoinGroup(loop.Now, 1, 1, "a", loop);
                InputCpuMeterTests.BurnCpu(
                    new TotemOptions { Nodes = new NodeTable([new NodeId(1)]), Self = new NodeId(1) }.LinkDownTimeout / 3);
            },
            CancellationToken.None);
        // Once this query returns, the previous input has been reported.
        await cluster.Nodes[0].Host.QueryAsync(_ => true, CancellationToken.None);

        var slow = Assert.Single(cluster.Nodes[0].Observer.HostEvents.OfType<RingHostEvent.SlowInput>());
        Assert.StartsWith("join-group", slow.Input, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Fault_injection_is_rejected_unless_enabled_and_can_partition_the_ring()
    {
        await using var withoutFaultInjection = new TestCluster(1);
        await Assert.ThrowsAsync<InvalidOperationException>(
            () => withoutFaultInjection.Nodes[0].Host.SetFaults([], CancellationToken.None));
        await Assert.ThrowsAsync<InvalidOperationException>(
            () => withoutFaultInjection.Nodes[0].Host.Freeze(TimeSpan.FromSeconds(1), CancellationToken.None));

        await using var cluster = new TestCluster(3, faults: true);
        await cluster.WaitForStateAsync(() => cluster.Nodes.All(node => node.Observer.Members is [1, 2, 3]), "a ring of three");
        await cluster.Nodes[2].Host.SetFaults([new FaultRule(null, null, FaultDirection.Both, 1)], CancellationToken.None);
        await cluster.WaitForStateAsync(
            () => cluster.Nodes[0].Observer.Members is [1, 2] && cluster.Nodes[2].Observer.Members is [3], "two rings");
        await cluster.Nodes[2].Host.SetFaults([], CancellationToken.None);
        await cluster.WaitForStateAsync(() => cluster.Nodes.All(node => node.Observer.Members is [1, 2, 3]), "one ring again");
    }

    [Fact]
    public async Task Frozen_host_is_removed_from_the_ring_and_rejoins_automatically()
    {
        await using var cluster = new TestCluster(3, faults: true);
        await cluster.WaitForStateAsync(() => cluster.Nodes.All(node => node.Observer.Members is [1, 2, 3]), "a ring of three");

        var length = TimeSpan.FromSeconds(3);
        var before = cluster.Nodes[1].Host.Clock.Now;
        await cluster.Nodes[1].Host.Freeze(length, CancellationToken.None).WaitAsync(WaitTimeout);
        await cluster.WaitForStateAsync(() => cluster.Nodes[0].Observer.Members is [1, 3], "a ring without the frozen node");
        // Sent while the host is frozen, so the response comes only after the freeze.
        var respondedAt = await cluster.Nodes[1].Host.QueryAsync(view => view.Now, CancellationToken.None).WaitAsync(WaitTimeout);
        Assert.InRange(respondedAt - before, length, TimeSpan.MaxValue);

        await cluster.WaitForStateAsync(() => cluster.Nodes.All(node => node.Observer.Members is [1, 2, 3]), "all three again");
    }

    [Fact]
    public async Task Exception_in_an_observer_stops_the_node_with_exit_code_70_and_the_reason()
    {
        await using var cluster = new TestCluster(1);
        await cluster.WaitForStateAsync(() => cluster.Nodes[0].Observer.Members is [1], "a ring of one");
        cluster.Nodes[0].Observer.OnDeliver = () => throw new InvariantBrokenException("TEST-1", "");

        await cluster.Nodes[0].SendAsync(1).WaitAsync(WaitTimeout);
        var exit = await cluster.Nodes[0].Host.Completion.WaitAsync(WaitTimeout);

        Assert.Equal(ExitCode.Internal, exit.Code);
        Assert.Contains("TEST-1", exit.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Unwritable_state_directory_makes_the_node_leave_with_exit_code_74()
    {
        await using var cluster = new TestCluster(2);
        await cluster.WaitForStateAsync(() => cluster.Nodes.All(node => node.Observer.Members is [1, 2]), "a ring of two");

        ((IPersistenceResultSink)cluster.Nodes[0].Host).ReservationFailed("cannot write /x: errno 28");
        var exit = await cluster.Nodes[0].Host.Completion.WaitAsync(WaitTimeout);

        Assert.Equal((ExitCode.InputOutput, "cannot write /x: errno 28"), (exit.Code, exit.Message));
        await cluster.WaitForStateAsync(() => cluster.Nodes[1].Observer.Members is [2], "a ring of the remaining node");
    }

    [Fact]
    public async Task Idle_ring_runs_few_loop_iterations()
    {
        await using var cluster = new TestCluster(3);
        await cluster.WaitForStateAsync(() => cluster.Nodes.All(node => node.Observer.Members is [1, 2, 3]), "a ring of three");
        await cluster.WaitForStateAsync(
            () => cluster.Nodes.All(node => node.Observer.SinceLastEvent > TimeSpan.FromSeconds(1)), "one second without events");

        var iterations = await GetAverageIterationsAsync();
        await Task.Delay(TimeSpan.FromSeconds(2), TimeProvider.System);
        var perSecond = (await GetAverageIterationsAsync() - iterations) / 2.0;

        output.WriteLine($"{perSecond:F0} loop iterations per second per host while idle");
        Assert.InRange(perSecond, 0, 400);

        async Task<double> GetAverageIterationsAsync()
        {
            var all = await Task.WhenAll(
                cluster.Nodes.Select(node => node.Host.QueryAsync(view => view.Iterations, CancellationToken.None)));
            return all.Average();
        }
    }

    [Theory]
    [InlineData(0, 1)]
    [InlineData(40_000, 5)]
    public async Task Ring_thread_allocates_almost_nothing_in_steady_state(int messages, int rounds)
    {
        await using var cluster = new TestCluster(3);
        await cluster.WaitForStateAsync(() => cluster.Nodes.All(node => node.Observer.Members is [1, 2, 3]), "a ring of three");
        foreach (var node in cluster.Nodes) node.Observer.IsRecording = false;
        await SendAsync(30_000);
        List<long> allocated = [];
        for (var round = 0; round < rounds; round++)
        {
            var (bytes, iterations) = await AllocatedAsync();
            await SendAsync(messages);
            if (messages == 0) await Task.Delay(TimeSpan.FromSeconds(2), TimeProvider.System);
            var after = await AllocatedAsync();
            output.WriteLine(
                $"{after.Bytes - bytes} bytes allocated in {after.Turns - iterations} loop iterations for {messages} messages");
            allocated.Add(after.Bytes - bytes);
        }

        // On a busy host the frame backlog may reach a new peak, which allocates buffers once. An allocation per message or per iteration
        // would show in every round, so check the minimum.
        Assert.InRange(allocated.Min(), 0, 64 * 1024);

        async Task SendAsync(int count)
        {
            var before = cluster.Nodes[0].Observer.DeliveryCount;
            await cluster.Nodes[1].SendAsync(count).WaitAsync(WaitTimeout);
            await cluster.WaitForStateAsync(() => cluster.Nodes[0].Observer.DeliveryCount == before + count, "all messages");
        }

        Task<(long Bytes, long Turns)> AllocatedAsync() =>
            cluster.Nodes[0].Host.QueryAsync(view => (GC.GetAllocatedBytesForCurrentThread(), view.Iterations), CancellationToken.None);
    }

    [Fact]
    public async Task Backpressure_pauses_slow_the_ring_without_causing_a_view_change()
    {
        await using var cluster = new TestCluster(3);
        await cluster.WaitForStateAsync(() => cluster.Nodes.All(node => node.Observer.Members is [1, 2, 3]), "a ring of three");
        var views = cluster.Nodes.Select(node => node.Observer.LastViewAt).ToArray();
        var slow = cluster.Nodes[1];
        ConcurrentQueue<Instant> pauseQueryTimes = [];
        var pause = TimeSpan.Zero;
        slow.Observer.OnBackpressurePause = max =>
        {
            pause = max;
            pauseQueryTimes.Enqueue(slow.Host.Clock.Now);
            return pauseQueryTimes.Count <= 10 ? max : TimeSpan.Zero;
        };

        for (var message = 1; message <= 20; message++)
        {
            var expected = message;
            await cluster.Nodes[0].SendAsync(1).WaitAsync(WaitTimeout);
            await cluster.WaitForStateAsync(
                () => cluster.Nodes.All(node => node.Observer.DeliveryCount == expected), "the message delivered on every node");
        }

        Assert.All(pauseQueryTimes.Take(10).Zip(pauseQueryTimes.Skip(1)), pair =>
            Assert.InRange(pair.Second - pair.First, pause, TimeSpan.MaxValue));
        Assert.NotEqual(TimeSpan.Zero, pause);
        Assert.InRange(pauseQueryTimes.Count, 11, int.MaxValue);
        Assert.Equal(views, cluster.Nodes.Select(node => node.Observer.LastViewAt));
    }

    [Fact]
    public async Task Keys_are_rotated_node_by_node_without_a_view_change()
    {
        await using var cluster = new TestCluster(3);
        await cluster.WaitForStateAsync(() => cluster.Nodes.All(node => node.Observer.Members is [1, 2, 3]), "a ring of three");
        var views = cluster.Nodes.Select(node => node.Observer.LastViewAt).ToArray();
        byte[] old = [.. Enumerable.Range(0, 32).Select(i => (byte)i)];
        byte[] fresh = [.. old.Reverse()];

        await ReplaceEverywhere(new ClusterKey(1, true, old), new ClusterKey(2, false, fresh));
        await ReplaceEverywhere(new ClusterKey(1, false, old), new ClusterKey(2, true, fresh));
        await ReplaceEverywhere(new ClusterKey(2, true, fresh));
        await Assert.ThrowsAsync<ArgumentException>(() => ReplaceAsync(cluster.Nodes[0].Host, []));
        await cluster.Nodes[0].SendAsync(100).WaitAsync(WaitTimeout);
        await cluster.WaitForStateAsync(() => cluster.Nodes.All(node => node.Observer.DeliveryCount == 100), "messages under the new key");

        Assert.Equal(views, cluster.Nodes.Select(node => node.Observer.LastViewAt));

        async Task ReplaceEverywhere(params ClusterKey[] keys)
        {
            foreach (var node in cluster.Nodes) await ReplaceAsync(node.Host, keys).WaitAsync(WaitTimeout);
        }

        static Task ReplaceAsync(RingHost host, IReadOnlyList<ClusterKey> keys) =>
            host.InvokeAsync(loop => loop.Node.ReplaceKeys(loop.Now, keys, loop), CancellationToken.None);
    }

    [Fact]
    public async Task Node_whose_peers_ports_are_closed_does_not_busy_loop()
    {
        await using var cluster = new TestCluster(3, started: 1);
        await cluster.WaitForStateAsync(() => cluster.Nodes[0].Observer.Members is [1], "a ring of one");

        var iterations = await cluster.Nodes[0].Host.QueryAsync(view => view.Iterations, CancellationToken.None);
        await Task.Delay(TimeSpan.FromSeconds(2), TimeProvider.System);
        iterations = await cluster.Nodes[0].Host.QueryAsync(view => view.Iterations, CancellationToken.None) - iterations;

        output.WriteLine($"{iterations / 2} loop iterations per second");
        Assert.InRange(iterations, 0, 400);
    }

    [Fact]
    public async Task Only_the_ring_threads_priority_is_raised_if_permitted_and_this_is_reported_once()
    {
        await using var cluster = new TestCluster(1);
        await cluster.WaitForStateAsync(() => cluster.Nodes[0].Observer.Members is [1], "a ring of one");

        var nice = await cluster.Nodes[0].Host.QueryAsync(_ => Libc.GetNice(), CancellationToken.None);

        var priorityEvent = Assert.Single(cluster.Nodes[0].Observer.HostEvents.OfType<RingHostEvent.Priority>());
        output.WriteLine(priorityEvent.ToString());
        Assert.Equal(priorityEvent.Nice, nice);
        Assert.Equal(priorityEvent.Errno == 0, nice == -5);
        Assert.True(Libc.GetNice() > -5, "the priority of another thread was raised too");
    }

    [Fact]
    public async Task Submissions_beyond_the_queue_capacity_wait_and_are_all_accepted()
    {
        await using var cluster = new TestCluster(1, submitCapacity: 4);
        await cluster.WaitForStateAsync(() => cluster.Nodes[0].Observer.Members is [1], "a ring of one");

        await cluster.Nodes[0].SendAsync(2000).WaitAsync(WaitTimeout);
        await cluster.WaitForStateAsync(() => cluster.Nodes[0].Observer.Delivered.Count == 2000, "all delivered");

        Assert.Equal(2000, cluster.Nodes[0].Sink.AcceptedCount);
    }

    /// <summary>A cluster of ring hosts in which node n listens on 127.0.0.n. All nodes use the same free port.</summary>
    private sealed class TestCluster : IAsyncDisposable
    {
        private static readonly InMemoryReservationStore Reservations = new();

        public TestCluster(int count, bool faults = false, int submitCapacity = 4096, int? started = null)
        {
            var port = DatagramIoTests.CreatePeers("127.0.0.1", 1)[0].Links[0].Port;
            var peers = Enumerable.Range(1, count)
                .Select(id => new RingPeer(new NodeId((ushort)id), [new IPEndPoint(new IPAddress([127, 0, 0, (byte)id]), port)])).ToArray();
            Nodes = [.. peers.Take(started ?? count).Select(peer => new TestNode(peer.Node, peers, faults, submitCapacity, Reservations))];
        }

        public TestNode[] Nodes { get; }

        /// <summary>Waits for a state of the nodes. Fails at once if a node stops on an error that the test has not provoked.</summary>
        public Task WaitForStateAsync(Func<bool> condition, string description) => Eventually.HoldsAsync(
            description,
            async () =>
            {
                if (condition()) return true;
                foreach (var node in Nodes)
                {
                    if (node.Host.Completion is { IsCompleted: true } ended && (await ended).Code == ExitCode.Internal
                        && node.Observer.OnDeliver is null)
                        Assert.Fail((await ended).Message);
                }

                return false;
            },
            () => string.Join("; ", Nodes.Select(static node =>
                $"{node.Id}: [{string.Join(",", node.Observer.Members)}] {node.Observer.Delivered.Count} delivered")));

        public async ValueTask DisposeAsync()
        {
            foreach (var node in Nodes) await node.Host.DisposeAsync();
        }
    }

    private sealed class TestNode
    {
        public TestNode(NodeId id, RingPeer[] peers, bool faults, int submitCapacity, INodeStateStore reservations)
        {
            Id = id;
            var nodes = new NodeTable(peers.Select(peer => peer.Node));
            var links = new LinkOptions
            {
                ClusterName = "test",
                Nodes = nodes,
                Self = id,
                Keys = [new ClusterKey(1, true, [.. Enumerable.Range(0, 32).Select(i => (byte)i)])],
                LinkDownTimeout = TimeSpan.FromMilliseconds(600),
            };
            var totem = new TotemOptions { Nodes = nodes, Self = id };
            var start = new NodeStartOptions(
                links, totem, new QuorumOptions { Self = id, Voters = [.. peers.Select(peer => new Voter(peer.Node, 1))] }, null,
                new CpgOptions { Self = id }, new IncarnationId((ulong)Random.Shared.NextInt64(), (ulong)Random.Shared.NextInt64()), 0,
                1024, id.Value);
            var options =
                new RingHostOptions { Peers = peers, Self = id, AllowFaultInjection = faults, SubmitQueueCapacity = submitCapacity };
            Host = RingHost.Start(options, start, new AesGcmSuite(), Observer, reservations);
        }

        public NodeId Id { get; }

        public RecordingObserver Observer { get; } = new();

        public CountingSink Sink { get; } = new();

        public RingHost Host { get; }

        public async Task SendAsync(int count)
        {
            for (var i = 0; i < count; i++)
            {
                var payload = new byte[64];
                BitConverter.TryWriteBytes(payload, i);
                await Host.SubmitAsync(new Submission(payload, DeliveryLevel.Agreed, 0, Sink, (ulong)i), CancellationToken.None);
            }
        }
    }

    private sealed class CountingSink : ISubmitResultSink
    {
        private int _accepted;

        public int AcceptedCount => Volatile.Read(ref _accepted);

        public void OnSubmitResult(ulong tag, SendResult result, bool isLast)
        {
            if (result.Status is GroupRequestStatus.Accepted) Interlocked.Increment(ref _accepted);
        }
    }

    private sealed class InMemoryReservationStore : INodeStateStore
    {
        public void Request(ulong upTo, IPersistenceResultSink sink) => sink.Reserved(upTo);

        public void Persist(QuorumRecord record, IPersistenceResultSink sink) => sink.QuorumPersisted(record);

        public void Persist(PersistedTableState record, IPersistenceResultSink sink) => sink.TablesPersisted(record);

        public void Persist(StoredCheckpoints stored, IPersistenceResultSink sink) => sink.CheckpointsPersisted();
    }

    private sealed class RecordingObserver : IRingObserver
    {
        private readonly MonotonicClock _clock = new();
        private volatile int[] _members = [];
        private long _lastEvent;
        private long _count;
        private long _viewAt;

        public ConcurrentQueue<(RingId, Seq, int, NodeId, ulong)> Delivered { get; } = new();

        public ConcurrentQueue<RingHostEvent> HostEvents { get; } = new();

        public int[] Members => _members;

        /// <summary>Whether deliveries are stored. If false, they are only counted, which allocates nothing.</summary>
        public bool IsRecording { get; set; } = true;

        public long DeliveryCount => Volatile.Read(ref _count);

        public int LeftCount { get; private set; }

        /// <summary>The time at which the last view was installed, in CLOCK_MONOTONIC nanoseconds.</summary>
        public long LastViewAt => Volatile.Read(ref _viewAt);

        public TimeSpan SinceLastEvent => _clock.Now - new Instant(Volatile.Read(ref _lastEvent));

        public Action? OnDeliver { get; set; }

        public Func<TimeSpan, TimeSpan>? OnBackpressurePause { get; set; }

        public TimeSpan GetBackpressurePause(TimeSpan max) => OnBackpressurePause?.Invoke(max) ?? TimeSpan.Zero;

        public void Deliver(in Delivery delivery, ReadOnlySpan<byte> payload)
        {
            OnDeliver?.Invoke();
            Volatile.Write(ref _count, _count + 1);
            if (IsRecording) Delivered.Enqueue((delivery.Ring, delivery.Seq, delivery.Index, delivery.Sender, delivery.Counter));
            RecordEventTime();
        }

        public void InstallView(View view)
        {
            RecordEventTime();
            Volatile.Write(ref _viewAt, _clock.ToMonotonicNanoseconds(_clock.Now));
            if (!view.IsTransitional) _members = [.. view.Members.Select(member => (int)member.Node.Value)];
        }

        public void MessageFailed(ulong counter) => RecordEventTime();

        public void LogEvent(NodeLogEvent nodeEvent) => RecordEventTime();

        public void OnHostEvent(RingHostEvent hostEvent)
        {
            HostEvents.Enqueue(hostEvent);
            RecordEventTime();
        }

        public void OnBatchEnd()
        {
        }

        public void Left() => LeftCount++;

        private void RecordEventTime() => Volatile.Write(ref _lastEvent, _clock.Now.Nanoseconds);
    }
}
