using System.Net;
using System.Net.Sockets;
using Membership.Configuration;
using Membership.Daemon.Groups;
using Membership.Daemon.Resources;
using Membership.Daemon.Ring;
using Membership.Daemon.State;
using Membership.Daemon.Streams;
using Membership.Daemon.Views;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Node;
using Membership.ResourceTypes;
using Microsoft.Extensions.Logging.Abstractions;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests the session between a real node, alone in its cluster, and a keeper that the test plays.</summary>
public sealed class KeeperSessionTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("membership-session-");
    private readonly CancellationTokenSource _limit = new(InProcessCluster.WaitTimeout);

    public void Dispose()
    {
        _limit.Dispose();
        _directory.Delete(recursive: true);
    }

    [Fact]
    public async Task Resource_is_probed_and_started_and_its_hold_reaches_the_keeper()
    {
        using var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        listener.Bind(new UnixDomainSocketEndPoint(KeeperDirectory.GetSocketPath(_directory.FullName)));
        listener.Listen();
        using var feed = new ResourceOutputRouter(LeasePage.Create(KeeperDirectory.GetLeasePath(_directory.FullName)));
        using var state = StateDirectory.Open(Path.Combine(_directory.FullName, "state"), acceptNewIdentity: false);
        await using var host = await StartNodeAsync(feed, state);
        var session = new KeeperSession(
            _directory.FullName, "n1", new NodeId(1), "1", host, feed, static () => null, null, NullLogger.Instance, TimeProvider.System)
            .RunAsync(_limit.Token);
        await using var keeper = new NetworkStream(await listener.AcceptAsync(_limit.Token), ownsSocket: true);
        var lines = new LineReader(keeper);
        ValueTask SendAsync(KeeperEvent keeperEvent) => keeper.WriteAsync(KeeperJson.SerializeLine(keeperEvent));
        async Task<T> ReceiveAsync<T>()
        {
            while (true)
            {
                var line = await lines.ReadAsync(_limit.Token) ?? throw new EndOfStreamException();
                Assert.True(KeeperJson.TryRead(line.Span, out KeeperCommand? command, out _));
                if (command is T wanted) return wanted;
                if (command is KeeperCommand.Scan scan) await SendAsync(new KeeperEvent.ScanResult(scan.Number, [], [], ["db"]));
            }
        }

        Assert.True((await ReceiveAsync<KeeperCommand.Hello>()).SupportsMaintenance);
        await SendAsync(new KeeperEvent.Inventory([], "1", SupportsMaintenance: true, ReportsInactive: true));
        var target = await ReceiveAsync<KeeperCommand.AddScanTarget>();
        Assert.Contains(LocalFacts.NodeNameVariable, target.Settings, StringComparison.Ordinal);
        var start = await ReceiveAsync<KeeperCommand.Start>();
        await SendAsync(new KeeperEvent.Running("db", start.Hold));
        await host.InvokeAsync(
            static loop => loop.Node.Operate(loop.Now, new Operation.ResourceCommand("db", ResourceAction.Hold, default), loop),
            _limit.Token);

        Assert.Equal(new KeeperCommand.SetMaintenance("db", start.Hold, true), await ReceiveAsync<KeeperCommand.SetMaintenance>());
        await SendAsync(new KeeperEvent.Troubled("db", start.Hold, HeldResourceProblem.StoppedInMaintenance, "is not running"));
        for (var revision = feed.StateHistory.LastRevision;
            feed.StateHistory.Current?.State.Resources is not [{ Owner: null }]; revision = feed.StateHistory.LastRevision)
            await feed.StateHistory.WaitForNewerRevisionAsync(revision, _limit.Token);
        await _limit.CancelAsync();
        await session;
    }

    private async Task<RingHost> StartNodeAsync(ResourceOutputRouter feed, StateDirectory state)
    {
        using var free = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        free.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        var link = $"{free.LocalEndPoint}";
        free.Close();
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
        return RingHost.Start(
            new RingHostOptions { Peers = [new RingPeer(self, configuration.Nodes[0].Links)], Self = self }, start, new AesGcmSuite(),
            new RingObserver(self, incarnation.ShortId, records, static _ => { }, resources: feed), state);
    }
}
