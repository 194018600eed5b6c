using System.Net;
using System.Security.Cryptography;
using System.Text;
using Membership.Configuration;
using Membership.Daemon.Configuration;
using Membership.Daemon.Groups;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Keeper;
using Membership.Daemon.Metrics;
using Membership.Daemon.Problems;
using Membership.Daemon.Resources;
using Membership.Daemon.Ring;
using Membership.Daemon.State;
using Membership.Daemon.Streams;
using Membership.Daemon.Telemetry;
using Membership.Daemon.Tests.Access;
using Membership.Daemon.Tests.Problems;
using Membership.Daemon.Views;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Namespaces;
using Membership.Node;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Daemon.Tests.Telemetry;

/// <summary>Runs one node of a cluster configuration, with its ring thread and telemetry, in the test process on loopback.</summary>
internal sealed class TelemetryTestNode : IAsyncDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("membership-telemetry-");
    private readonly StateDirectory _state;
    private readonly ReceiptTable _receipts = new(1024 * 1024);

    private TelemetryTestNode(string telemetry, int nodes, string timing, TimeProvider queryTime)
    {
        var file = GetFilePath("m.yaml");
        var list = string.Concat(
            Enumerable.Range(1, nodes).Select(id =>
                $"  - {{ name: n{id}, id: {id}, links: [\"127.0.0.{id}:{FreePorts.AllocateEndpoint(IPAddress.Loopback).Port}\"] }}\n"));
        var result = ConfigurationReader.Read(
            file, Encoding.UTF8.GetBytes($"cluster: lab\nkey_file: k\ntiming: {timing}\n{telemetry}nodes:\n{list}"), "n1");
        Assert.Empty(result.Errors.Select(m => m.ToString()));
        File.WriteAllText(GetFilePath("k"), "a key, for its age");
        Configuration = result.Configuration!;   // not null, because there were no errors
        var self = Configuration.Nodes[0];
        _state = StateDirectory.Open(GetFilePath("state"), acceptNewIdentity: false);
        var incarnation = new IncarnationId(1, 0xabcdef);
        if (Configuration.Resources.Count > 0) Keeper.Lease.Attach(LeasePage.Create(GetFilePath("lease")));
        var states = new MembershipStatusTracker(self.Id);
        var quorumHistory = new QuorumHistory(Views);
        var stores = new RingEventStores(
            new DeliveryLog(), Views, quorumHistory, new PendingChanges(), new GroupEventRouter(self.Id, new GroupEventLog()), _receipts,
            states);
        Resources = stores.Resources;
        var observer = new RingObserver(
            self.Id, incarnation.ShortId, stores, ringEvent => Telemetry?.EnqueueRingEvent(ringEvent), keeper: Keeper);
        ClusterKey[] keys = [new(1, true, SHA256.HashData("k"u8))];
        var start = new NodeStartOptions(
            Configuration.CreateLinkOptions(self.Id, keys), Configuration.CreateTotemOptions(self.Id),
            Configuration.CreateQuorumOptions(self.Id), null,
            ClusterConfiguration.CreateGroupOptions(self.Id), incarnation, _state.RingSequence, _state.RingSequence, 1)
        { Resources = Configuration.Resources };
        Counters.SetKeys(keys);
        var options = new RingHostOptions
        {
            Peers = [.. Configuration.Nodes.Select(n => new RingPeer(n.Id, n.Links))],
            Self = self.Id,
            AllowFaultInjection = true,
        };
        Host = RingHost.Start(options, start, new AesGcmSuite(), observer, _state);
        Identity = new DaemonIdentity(new CurrentConfiguration(Configuration), self, incarnation, AllowFaultInjection: true);
        var ring = new RingSnapshotSource<RingTelemetrySnapshot>(cancel => Host.QueryAsync(
            view => RingTelemetrySnapshot.Capture(view, states, Configuration, observer.Metrics, Configuration.Telemetry.Groups), cancel),
            queryTime);
        ProcessMetricsSnapshot Process() =>
            ProcessMetricsSnapshot.Capture(
                Counters, Configuration.KeyFile, _directory.FullName,
                new DaemonGauges(GetClientStreamStats(), CertificateTimeToExpiry(), WitnessGranted()));

        var current = Identity.Configuration;
        var status = new RingSnapshotSource<RingSnapshot>(
            cancel => Host.QueryAsync(view => RingSnapshot.Capture(view, states, observer.Metrics, Configuration), cancel),
            queryTime);
        var member = new ReportingMember(self.Id, TimeProvider.System);
        var protoQuorum =
            new QuorumProtoMapper(current, new ViewProtoMapper(current), () => new V1.WitnessState { Address = "127.0.0.9:5403" });
        var driver = new ConfigurationDriver(new(file, _directory.FullName), new(Configuration, self), null, current);
        var factsCollector = new ProblemFactsCollector(
            driver, status, quorumHistory, Resources, Keeper.Status, Keeper.Fencing, Process,
            new HostInspector(file, _directory.FullName, TimeProvider.System),
            protoQuorum, member.Registry, member.Reports, new ConfigurationReloader(Host, driver, keys),
            allowsFaults: true);
        var monitor = new ProblemMonitor(Host, member.Registry, member.Reports, factsCollector.CollectAsync, TimeProvider.System);
        GetProblems = async cancel => (await monitor.GetStatusAsync(cancel)).Problems;
        Source = new TelemetrySource(Identity, ring, Process, cancel => GetProblems(cancel));
    }

    public ClusterConfiguration Configuration { get; }

    public DaemonIdentity Identity { get; }

    public RecordingLog Log { get; } = new();

    public DaemonCounters Counters { get; } = new(TimeProvider.System);

    public ViewHistory Views { get; } = new();

    /// <summary>No keeper process is behind it.</summary>
    public LocalKeeper Keeper { get; } = new(null);

    public ResourceHistory Resources { get; }

    public RingHost Host { get; }

    public TelemetrySource Source { get; }

    // A test replaces these to stand in for modules that this node does not have.
    public Func<ClientStreamStats> GetClientStreamStats { get; set; } = static () => default;

    public Func<TimeSpan?> CertificateTimeToExpiry { get; set; } = static () => null;

    public Func<bool?> WitnessGranted { get; set; } = static () => null;

    public Func<CancellationToken, Task<IReadOnlyList<V1.Problem>>> GetProblems { get; set; }

    public Func<Microsoft.AspNetCore.Http.HttpContext, Task<bool>> WebPage { get; set; } = static _ => Task.FromResult(false);

    public DaemonTelemetry? Telemetry { get; private set; }

    public HttpClient HttpPageClient { get; private set; } = null!;   // set by StartAsync

    /// <summary>Returns the path of a file in the node's temporary directory.</summary>
    public string GetFilePath(string name) => System.IO.Path.Combine(_directory.FullName, name);

    /// <summary>Starts a node and waits for its first view.</summary>
    /// <param name="queryTime">The clock for queries to the ring thread. By default it stands still, so that none times out.</param>
    public static async Task<TelemetryTestNode> StartAsync(
        string telemetry = "", int nodes = 1, string timing = "wan", TimeProvider? queryTime = null)
    {
        var node = new TelemetryTestNode(telemetry, nodes, timing, queryTime ?? new FakeTimeProvider());
        var page = FreePorts.AllocateEndpoint(IPAddress.Loopback);
        node.Telemetry = await DaemonTelemetry.StartAsync(
            node.Identity, node.Source, node.Host.Clock, page, node.Log, context => node.WebPage(context));
        node.HttpPageClient = new HttpClient { BaseAddress = node.Telemetry.HttpEndpointUrl, Timeout = TimeSpan.FromSeconds(30) };
        await node.Views.WaitForNewerRevisionAsync(0, CancellationToken.None).AsTask().WaitAsync(TimeSpan.FromSeconds(30));
        return node;
    }

    public async Task<(HttpStatusCode Status, string Text)> GetAsync(string path)
    {
        using var response = await HttpPageClient.GetAsync(new Uri(path, UriKind.Relative));
        return (response.StatusCode, await response.Content.ReadAsStringAsync());
    }

    public async ValueTask DisposeAsync()
    {
        HttpPageClient.Dispose();
        await Telemetry!.DisposeAsync();   // set by StartAsync
        await Host.DisposeAsync();
        Keeper.Dispose();
        _state.Dispose();
        _directory.Delete(true);
    }
}
