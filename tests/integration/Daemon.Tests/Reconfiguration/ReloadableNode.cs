using System.Security.Cryptography;
using Membership.Configuration;
using Membership.Daemon.Configuration;
using Membership.Daemon.Groups;
using Membership.Daemon.HostNames;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Ring;
using Membership.Daemon.State;
using Membership.Daemon.Streams;
using Membership.Daemon.Tests.Access;
using Membership.Daemon.Tests.HostNames;
using Membership.Daemon.Views;
using Membership.Failover;
using Membership.Links;
using Membership.Namespaces;
using Membership.Node;
using Membership.Quorum;

namespace Membership.Daemon.Tests.Reconfiguration;

/// <summary>
/// A test node that follows its configuration file as the daemon does. It uses real loopback sockets and a state directory that survives a
/// restart, and has no clients.
/// </summary>
internal sealed class ReloadableNode : IAsyncDisposable
{
    private static readonly ClusterKey[] Keys = [new(1, true, SHA256.HashData("k"u8))];

    private readonly CancellationTokenSource _shutdown = new();
    private readonly StateDirectory _state;
    private readonly ViewHistory _views = new();
    private readonly ConfigurationSignals _signals = new();
    private readonly RingEventStores _records;
    private readonly ConfigurationDriver _driver;
    private readonly Task _resolving;
    private readonly Task[] _loops;

    /// <summary>Starts the named node from the given configuration file.</summary>
    public ReloadableNode(string file, string name, IHostNetwork? network = null)
    {
        var result = ConfigurationReader.ReadFile(file, name);
        var configuration = result.Configuration ?? throw new InvalidOperationException(string.Join('\n', result.Errors));
        var self = configuration.FindNode(name)!;   // not null: the reader checked that the node is listed
        _state = StateDirectory.Open($"{file}.state", acceptNewIdentity: false);
        ActiveConfiguration = new CurrentConfiguration(configuration);
        _driver = new ConfigurationDriver(new(file, $"{file}.state"), new(configuration, self), _state.QuorumRecord, ActiveConfiguration);
        var incarnation = new IncarnationId((ulong)Random.Shared.NextInt64(), (ulong)Random.Shared.NextInt64());
        _records = new RingEventStores(
            new DeliveryLog(), _views, new QuorumHistory(_views), new PendingChanges(), new GroupEventRouter(self.Id, new GroupEventLog()),
            new ReceiptTable(configuration.Ring.MessageBytesMax), new MembershipStatusTracker(self.Id));
        var start = new NodeStartOptions(
            ActiveConfiguration.Value.CreateLinkOptions(self.Id, Keys), ActiveConfiguration.Value.CreateTotemOptions(self.Id),
            configuration.CreateQuorumOptions(self.Id), _state.QuorumRecord, ClusterConfiguration.CreateGroupOptions(self.Id), incarnation,
            _state.RingSequence, _state.RingSequence, self.Id.Value)
        {
            ConfigurationText = ConfigurationDigest.ToCanonicalText(configuration),
            Resources = configuration.Resources,
            PersistedTables = _state.Tables,
        };
        var hostNames = new HostNameMonitor(
            self, ActiveConfiguration, $"{file}.state", network ?? new FakeHostNetwork("127.0.0.1"), new RecordingLog(),
            TimeProvider.System);
        var options = new RingHostOptions
        {
            Peers = hostNames.CreatePeers(),
            RouteChanged = hostNames.NotifyRouteChanged,
            Self = self.Id,
            TripwireRetryInterval = configuration.Timing.LinkDownTimeout,
        };
        Host = RingHost.Start(
            options, start, new AesGcmSuite(), new RingObserver(self.Id, incarnation.ShortId, _records, _ => { }, configuration: _signals),
            _state);
        _resolving = hostNames.RunAsync(Host);
        Reload = new ConfigurationReloader(Host, _driver, Keys);
        var follower = new CommittedConfigurationApplier(Host, _driver, Reload, _signals, _ => { }, new RecordingLog());
        _signals.NotifyChanged();
        var reloads = new ReloadLoop(_signals, _driver, Reload, new RecordingLog());
        _loops = [follower.RunAsync(_shutdown.Token), reloads.RunAsync(_shutdown.Token)];
    }

    public RingHost Host { get; }

    public CurrentConfiguration ActiveConfiguration { get; }

    public ConfigurationReloader Reload { get; }

    /// <summary>The ids of the members of the node's current view, in ascending order.</summary>
    public IReadOnlyList<int> ViewMemberIds =>
        [.. (_views.LastRegularView?.View.Members ?? []).Select(static member => (int)member.Node.Value).Order()];

    /// <summary>Requests a configuration reload, as SIGHUP does.</summary>
    public void RequestReload() => _signals.RequestReload();

    /// <summary>Returns the response that <c>mbr config diff</c> would get from this node.</summary>
    public async Task<V1.GetConfigurationResponse> GetConfigurationResponseAsync()
    {
        var (configuration, resources) = await Host.QueryAsync(
            static ring => (ring.Node.Configuration, ring.Node.Resources), CancellationToken.None);
        return new ConfigurationProtoMapper(_driver, _views).ToProto(configuration, resources);
    }

    /// <summary>Returns this node's view of the cluster's active configuration.</summary>
    public Task<ClusterConfigurationState> GetConfigurationStateAsync() =>
        Host.QueryAsync(static ring => ring.Node.Configuration, CancellationToken.None);

    /// <summary>Returns this node's view of the resource state.</summary>
    public Task<FailoverState> GetResourcesAsync() => Host.QueryAsync(static ring => ring.Node.Resources, CancellationToken.None);

    /// <summary>Leaves the cluster gracefully, as on SIGTERM, and stops the node.</summary>
    public async ValueTask DisposeAsync()
    {
        Host.Leave();
        var exit = await Host.Completion;
        await _resolving;
        await _shutdown.CancelAsync();
        await Task.WhenAll(_loops);
        await Host.DisposeAsync();
        _state.Dispose();
        _shutdown.Dispose();
        UnexpectedErrorCollector.ThrowIfAnyIn([exit.Message]);
    }
}
