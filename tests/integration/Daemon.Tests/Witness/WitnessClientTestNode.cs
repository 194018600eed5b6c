using System.Collections.Concurrent;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using Membership.Checkpoints;
using Membership.Configuration;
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

/// <summary>
/// Runs node 1 of a two-node cluster on its own, with a real ring thread and the follower that connects to the configured witness.
/// </summary>
internal sealed class WitnessClientTestNode : IRingObserver, INodeStateStore, IAsyncDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("witnessed-node.");
    private readonly TestCertificateAuthority _authority = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly string _nodes = string.Concat(
        Enumerable.Range(1, 2).Select(
            id => $"  - {{ name: n{id}, id: {id}, links: [\"127.0.0.{id}:{FreePorts.AllocateEndpoint(IPAddress.Loopback).Port}\"] }}\n"));
    private Task _running = Task.CompletedTask;

    public WitnessReportSource Feed { get; } = new();

    public RingHost Host { get; private set; } = null!;   // set by Start

    public WitnessClientSupervisor Follower { get; private set; } = null!;   // set by Start

    /// <summary>Records, at each change of the quorum state, whether the witness's votes were granted.</summary>
    public ConcurrentQueue<bool> GrantHistory { get; } = new();

    /// <summary>The latest record that the quorum layer asked to persist.</summary>
    public QuorumRecord? LastQuorumRecord { get; private set; }

    public Task<ScriptedWitness> StartWitnessAsync() => ScriptedWitness.StartAsync(_authority, _directory.FullName);

    /// <summary>Creates a cluster configuration with the given witness, or without a witness if it is null.</summary>
    /// <param name="timeout">The witness timeout in seconds. With <c>wan</c>, the lease is never shorter than 26.4 s.</param>
    public ClusterConfiguration CreateConfiguration(ScriptedWitness? witness, int timeout = 27)
    {
        var quorum = witness is null
            ? ""
            : $"quorum: {{ witness: {{ address: \"127.0.0.1:{witness.Port}\", algorithm: ffsplit, ca_file: ca.pem, certificate_file: "
              + $"n1.pem, key_file: n1.key, timeout: {timeout}s }} }}\n";
        var result = ConfigurationReader.Read(
            Path.Combine(_directory.FullName, "m.yaml"),
            Encoding.UTF8.GetBytes($"cluster: web\nkey_file: k\ntiming: wan\n{quorum}nodes:\n{_nodes}"), "n1");
        Assert.Empty(result.Errors.Select(error => error.ToString()));
        return result.Configuration!;   // not null, because there are no errors
    }

    public void Start(ClusterConfiguration configuration)
    {
        var self = configuration.Nodes[0];
        var incarnation = new IncarnationId(1, 0xabcdef);
        var start = new NodeStartOptions(
            configuration.CreateLinkOptions(self.Id, [new ClusterKey(1, true, SHA256.HashData("k"u8))]),
            configuration.CreateTotemOptions(self.Id), configuration.CreateQuorumOptions(self.Id), null,
            ClusterConfiguration.CreateGroupOptions(self.Id), incarnation, 0, 1024, 1);
        Host = RingHost.Start(
            new RingHostOptions { Peers = [.. configuration.Nodes.Select(node => new RingPeer(node.Id, node.Links))], Self = self.Id },
            start, new AesGcmSuite(), this, this);
        Follower = new WitnessClientSupervisor(self, incarnation, Feed, Host, NullLogger.Instance);
        Follower.ApplyConfiguration(configuration);
        _running = Follower.RunAsync(_stop.Token);
    }

    public void InstallView(View view) => Feed.InstallView(view);

    public void QuorumChanged(QuorumState state)
    {
        Feed.QuorumChanged(state);
        GrantHistory.Enqueue(state.WitnessGranted);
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

    public void Request(ulong upTo, IPersistenceResultSink sink) => sink.Reserved(upTo);

    public void Persist(QuorumRecord record, IPersistenceResultSink sink)
    {
        LastQuorumRecord = record;
        sink.QuorumPersisted(record);
    }

    public void Persist(PersistedTableState record, IPersistenceResultSink sink) => sink.TablesPersisted(record);

    public void Persist(StoredCheckpoints stored, IPersistenceResultSink sink) => sink.CheckpointsPersisted();

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
        if (Host is not null) await Host.DisposeAsync();
        _stop.Dispose();
        _authority.Dispose();
        _directory.Delete(recursive: true);
        if (Host is not null) UnexpectedErrorCollector.ThrowIfAnyIn([(await Host.Completion).Message]);
    }
}
