using System.Collections.Concurrent;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using Membership.Daemon.Configuration;
using Membership.Daemon.Ring;
using Membership.Daemon.State;
using Membership.Daemon.Witness.Client;
using Membership.Links;
using Membership.Namespaces;
using Membership.Node;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;
using Microsoft.Extensions.Logging.Abstractions;

namespace Membership.Daemon.Tests.Witness;

/// <summary>Runs node 1 of a two-node cluster on its own, with a real ring thread and the follower that connects to the configured witness.</summary>
internal sealed class WitnessedNode : IRingObserver, IReservationStore, IAsyncDisposable
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("witnessed-node.");
    private readonly TestAuthority _authority = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly string _nodes = string.Concat(Enumerable.Range(1, 2).Select(id => $"  - {{ name: n{id}, id: {id}, links: [\"127.0.0.{id}:{FreePorts.Next(IPAddress.Loopback).Port}\"] }}\n"));
    private Task _running = Task.CompletedTask;

    public WitnessFeed Feed { get; } = new();

    public RingHost Host { get; private set; } = null!;   // set by Start

    public WitnessFollower Follower { get; private set; } = null!;   // set by Start

    /// <summary>Records, at each change of the quorum state, whether the witness's votes were granted.</summary>
    public ConcurrentQueue<bool> Granted { get; } = new();

    /// <summary>The latest record that the quorum layer asked to persist.</summary>
    public QuorumRecord? Record { get; private set; }

    public Task<ScriptedWitness> StartWitnessAsync() => ScriptedWitness.StartAsync(_authority, _directory.FullName);

    /// <summary>Creates a cluster configuration with the given witness, or without a witness if it is null.</summary>
    public ClusterConfiguration Configuration(ScriptedWitness? witness, int timeout = 2)
    {
        var quorum = witness is null ? "" : $"quorum: {{ witness: {{ address: \"127.0.0.1:{witness.Port}\", algorithm: ffsplit, ca_file: ca.pem, certificate_file: n1.pem, key_file: n1.key, timeout: {timeout}s }} }}\n";
        var result = ConfigurationReader.Read(Path.Combine(_directory.FullName, "m.yaml"), Encoding.UTF8.GetBytes($"cluster: web\nkey_file: k\ntiming: fast\n{quorum}nodes:\n{_nodes}"), "n1");
        Assert.Empty(result.Errors.Select(error => error.ToString()));
        return result.Configuration!;   // not null, because there are no errors
    }

    public void Start(ClusterConfiguration configuration)
    {
        var self = configuration.Nodes[0];
        var incarnation = new IncarnationId(1, 0xabcdef);
        var start = new NodeStartOptions(
            configuration.LinkOptions(self.Id, [new ClusterKey(1, true, SHA256.HashData("k"u8))]), configuration.TotemOptions(self.Id), configuration.QuorumOptions(self.Id), null,
            ClusterConfiguration.GroupOptions(self.Id), incarnation, 0, 1024, 1);
        Host = RingHost.Start(new RingHostOptions { Peers = [.. configuration.Nodes.Select(node => new RingPeer(node.Id, node.Links))], Self = self.Id }, start, new AesGcmSuite(), this, this);
        Follower = new WitnessFollower(self, incarnation, Feed, Host, NullLogger.Instance);
        Follower.Follow(configuration);
        _running = Follower.RunAsync(_stop.Token);
    }

    public static async Task WaitUntilAsync(Func<bool> condition)
    {
        using var limit = new CancellationTokenSource(WaitTimeout);
        while (!condition()) await Task.Delay(TimeSpan.FromMilliseconds(2), limit.Token);
    }

    public void InstallView(View view) => Feed.InstallView(view);

    public void QuorumChanged(QuorumState state)
    {
        Feed.QuorumChanged(state);
        Granted.Enqueue(state.WitnessGranted);
    }

    public void OnHostEvent(RingHostEvent hostEvent)
    {
    }

    public void OnBatchEnd()
    {
    }

    public void Left()
    {
    }

    public void Request(ulong upTo, IReservationSink sink) => sink.Reserved(upTo);

    public void Persist(QuorumRecord record, IReservationSink sink)
    {
        Record = record;
        sink.QuorumPersisted(record);
    }

    public void Persist(TableRecord record, IReservationSink sink) => sink.TablesPersisted(record);

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
        if (Host is not null) await Host.DisposeAsync();
        _stop.Dispose();
        _authority.Dispose();
        _directory.Delete(recursive: true);
        if (Host is not null) UnexpectedErrors.ThrowIfAnyIn([(await Host.Completion).Message]);
    }
}
