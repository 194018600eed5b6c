using System.Net;
using System.Net.Sockets;
using Membership.Configuration;
using Membership.Daemon.Groups;
using Membership.Daemon.Keeper;
using Membership.Daemon.Resources;
using Membership.Daemon.Ring;
using Membership.Daemon.State;
using Membership.Daemon.Streams;
using Membership.Daemon.Views;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Namespaces;
using Membership.Node;
using Membership.ResourceTypes;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests the session between a real node, alone in its cluster, and a keeper that the test plays.</summary>
public sealed class KeeperSessionTests : IDisposable
{
    private static readonly KeeperEvent.Inventory Empty = new([], KeeperHandshake.OldestRelease);

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("membership-session-");
    private readonly CancellationTokenSource _limit = new(InProcessCluster.WaitTimeout);

    public void Dispose()
    {
        _limit.Dispose();
        _directory.Delete(recursive: true);
    }

    [Fact]
    public Task Resource_is_probed_and_started_and_its_hold_reaches_the_keeper() => PlayAsync(NullLogger.Instance, async keeper =>
    {
        Assert.True(KeeperHandshake.IsSupported((await keeper.ReceiveAsync<KeeperCommand.Hello>()).Version));
        await keeper.SendAsync(Empty);
        var target = await keeper.ReceiveAsync<KeeperCommand.AddScanTarget>();
        Assert.Contains(LocalFacts.NodeNameVariable, target.Settings, StringComparison.Ordinal);
        var start = await keeper.ReceiveAsync<KeeperCommand.Start>();
        await keeper.SendAsync(new KeeperEvent.Running("db", start.StartNumber));
        await keeper.Host.InvokeAsync(
            static loop => loop.Node.Operate(loop.Now, new Operation.ResourceCommand("db", ResourceAction.Hold, default), loop),
            _limit.Token);

        Assert.Equal(new KeeperCommand.SetHold("db", start.StartNumber, true), await keeper.ReceiveAsync<KeeperCommand.SetHold>());
        await keeper.SendAsync(new KeeperEvent.Troubled("db", start.StartNumber, Trouble.StoppedOnHold, "is not running"));
        await keeper.WaitForStateAsync(static state => state.Resources is [{ Owner: null }]);
    });

    [Fact]
    public async Task Watchdog_that_is_armed_while_the_inventory_is_on_its_way_stays_known()
    {
        var log = new StallingLog(eventId: 5001);   // "connected to the keeper"
        await PlayAsync(log, async keeper =>
        {
            await keeper.SendAsync(Empty);
            await log.HasStalled.Task.WaitAsync(_limit.Token);
            await keeper.SendAsync(new KeeperEvent.WatchdogStatus(10_000, "armed"));
            await keeper.WaitForStateAsync(static state => state.Fencing.Any(static node => node.Watchdog > TimeSpan.Zero));
            log.MayContinue.SetResult();

            await keeper.SendAsync(new KeeperEvent.Running("db", (await keeper.ReceiveAsync<KeeperCommand.Start>()).StartNumber));
            var state = await keeper.WaitForStateAsync(static state => state.Resources is [{ State: ResourceState.Running }]);

            Assert.Equal(TimeSpan.FromSeconds(10), Assert.Single(state.Fencing).Watchdog);
        });
    }

    [Fact]
    public Task Older_keeper_gets_no_command_and_its_successor_is_used() => PlayAsync(NullLogger.Instance, async keeper =>
    {
        await keeper.ReceiveAsync<KeeperCommand.Hello>();
        await keeper.SendAsync(Empty with { Version = "0.2.0" });
        await keeper.WaitForStateAsync(static state => state.WithoutKeeper.Count == 1);
        await Eventually.HoldsAsync("the refusal", () => keeper.IsRefused);

        keeper.EndSending();
        await Assert.ThrowsAsync<EndOfStreamException>(keeper.ReceiveAsync<KeeperCommand>);

        await keeper.PlaySuccessorAsync(static async next =>
        {
            await next.SendAsync(Empty);
            await next.ReceiveAsync<KeeperCommand.Start>();
            Assert.False(next.IsRefused);
        });
    });

    private async Task PlayAsync(ILogger logger, Func<PlayedKeeper, Task> play)
    {
        using var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        listener.Bind(new UnixDomainSocketEndPoint(KeeperDirectory.GetSocketPath(_directory.FullName)));
        listener.Listen();
        using var keeper = new LocalKeeper(null);
        keeper.Lease.Attach(LeasePage.Create(KeeperDirectory.GetLeasePath(_directory.FullName)));
        using var state = StateDirectory.Open(Path.Combine(_directory.FullName, "state"), acceptNewIdentity: false);
        var (started, states) = await StartNodeAsync(keeper, state);
        await using var host = started;
        var session = new KeeperSession(
            _directory.FullName, "n1", new NodeId(1), "1", host, keeper, states, static () => null, null, logger, TimeProvider.System)
            .RunAsync(_limit.Token);
        await using var stream = new NetworkStream(await listener.AcceptAsync(_limit.Token), ownsSocket: true);
        await play(new PlayedKeeper(listener, stream, host, keeper.Status, states, _limit.Token));
        await _limit.CancelAsync();
        await session;
    }

    private async Task<(RingHost Host, ResourceHistory States)> StartNodeAsync(LocalKeeper keeper, StateDirectory state)
    {
        var link = FreePorts.AllocateEndpoint(IPAddress.Loopback);
        var file = Path.Combine(_directory.FullName, "m.yaml");
        await File.WriteAllTextAsync(
            file, $"cluster: web\nkey_file: k\ntiming: wan\nnodes:\n  - {{ name: n1, id: 1, links: [\"{link}\"] }}\n");
        await InProcessDaemon.WriteKeysAsync(Path.Combine(_directory.FullName, "k"), $"1 active {InProcessDaemon.DeriveKeySecret("k")}");
        var result = ConfigurationReader.ReadFile(file, "n1");
        var configuration = result.Configuration ?? throw new InvalidOperationException(string.Join('\n', result.Errors));
        var (self, incarnation, views) = (new NodeId(1), new IncarnationId(1, 1), new ViewHistory());
        var records = new RingEventStores(
            new DeliveryLog(), views, new QuorumHistory(views), new PendingChanges(), new GroupEventRouter(self, new GroupEventLog()),
            new ReceiptTable(configuration.Ring.MessageBytesMax), new MembershipStatusTracker(self));
        var start = new NodeStartOptions(
            configuration.CreateLinkOptions(self, [new ClusterKey(1, true, new byte[32])]), configuration.CreateTotemOptions(self),
            configuration.CreateQuorumOptions(self), null, ClusterConfiguration.CreateGroupOptions(self), incarnation, state.RingSequence,
            state.RingSequence, 1)
        {
            Resources = [new ResourceSpec("db", "script", """{"script":"db"}""") { Exclusive = true }],
        };
        var host = RingHost.Start(
            new RingHostOptions { Peers = [new RingPeer(self, configuration.Nodes[0].Links)], Self = self }, start, new AesGcmSuite(),
            new RingObserver(self, incarnation.ShortId, records, static _ => { }, keeper: keeper), state);
        return (host, records.Resources);
    }

    private sealed class PlayedKeeper(
        Socket listener, NetworkStream stream, RingHost host, KeeperStatus status, ResourceHistory states, CancellationToken limit)
    {
        private readonly LineReader _lines = new(stream);

        public RingHost Host => host;

        public bool IsRefused => status.IsRefused;

        public void EndSending() => stream.Socket.Shutdown(SocketShutdown.Send);

        public async Task PlaySuccessorAsync(Func<PlayedKeeper, Task> play)
        {
            await using var next = new NetworkStream(await listener.AcceptAsync(limit), ownsSocket: true);
            await play(new PlayedKeeper(listener, next, host, status, states, limit));
        }

        public ValueTask SendAsync(KeeperEvent keeperEvent) => stream.WriteAsync(KeeperJson.SerializeLine(keeperEvent), limit);

        public async Task<T> ReceiveAsync<T>()
        {
            while (true)
            {
                var line = await _lines.ReadAsync(limit) ?? throw new EndOfStreamException();
                Assert.True(KeeperJson.TryRead(line.Span, out KeeperCommand? command, out _));
                if (command is T wanted) return wanted;
                if (command is KeeperCommand.Ping) await SendAsync(new KeeperEvent.Pong());
                if (command is KeeperCommand.WatchReadiness) await SendAsync(new KeeperEvent.Readiness([]));
                if (command is KeeperCommand.Scan scan) await SendAsync(new KeeperEvent.ScanResult(scan.Number, [], [], ["db"]));
            }
        }

        public async Task<FailoverState> WaitForStateAsync(Func<FailoverState, bool> holds)
        {
            while (true)
            {
                var revision = states.LastRevision;
                if (states.Current?.State is { } state && holds(state)) return state;
                await states.WaitForNewerRevisionAsync(revision, limit);
            }
        }
    }

    /// <summary>Stalls the thread that logs one event, as a lack of CPU time would.</summary>
    private sealed class StallingLog(int eventId) : ILogger
    {
        private readonly int _eventId = eventId;

        public TaskCompletionSource HasStalled { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource MayContinue { get; } = new();

        public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            if (eventId.Id == _eventId && HasStalled.TrySetResult()) MayContinue.Task.Wait(InProcessCluster.WaitTimeout);
        }
    }
}
