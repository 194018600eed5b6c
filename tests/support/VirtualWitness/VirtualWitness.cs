using Membership.Daemon.Witness;
using Membership.Daemon.Witness.Client;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;
using Membership.V1;
using Membership.Witness;

namespace Membership.Virtual.Witness;

/// <summary>
/// A simulated witness. It runs the daemon's real arbitration and lease code, and schedules each message between them as a simulation
/// event.
/// </summary>
public sealed class VirtualWitness
{
    private const long Latency = 2_000_000;
    private static readonly TimeSpan LeaseDuration = TimeSpan.FromSeconds(6);
    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(2.2);

    private readonly SimulatedCluster _world;
    private readonly ClientState[] _clients;
    private WitnessClusterState _arbiter;
    private PersistedWitnessGrant? _persistedGrant;
    private ulong _sessionCount;

    /// <summary>Creates a witness that is past its startup wait. Every running node opens a session with it.</summary>
    /// <param name="world">The simulated cluster, in which each node has one vote.</param>
    /// <param name="algorithm">The algorithm by which the witness chooses a partition.</param>
    /// <param name="votes">The number of votes that the witness grants.</param>
    public VirtualWitness(SimulatedCluster world, WitnessAlgorithm algorithm, ulong votes)
    {
        _world = world;
        _arbiter = new WitnessClusterState(Now + TimeSpan.FromMinutes(-1), null);
        var voters = world.Hosts.ToDictionary(host => host.Id.Value, _ => 1UL);
        _clients = [.. world.Hosts.Select(host => new ClientState(host, algorithm, votes, voters))];
        world.WitnessPromiseRequested = RequestPromise;
        foreach (var client in _clients) Tick(client);
    }

    /// <summary>The clients take the witness and the votes from their active configuration, instead of the initial ones.</summary>
    public bool FollowsConfiguration { get; set; }

    /// <summary>If false, the witness ignores a request to keep a grant across a restart, as release 0.3.0 does.</summary>
    public bool CanKeepGrants { get; set; } = true;

    /// <summary>The members of the ring that had the votes last; empty before the first grant.</summary>
    public IReadOnlyList<Totem.ViewMember> GrantMembers => _persistedGrant?.Members ?? [];

    /// <summary>False from a restart until the witness has sent its first grant.</summary>
    public bool HasGrantedSinceStart { get; private set; }

    private Instant Now => new(_world.Now + 1_000_000_000_000); // offset, so that instants before the start of the run are not negative

    /// <summary>Sets whether a node can reach the witness.</summary>
    public void SetReachable(int position, bool canReach)
    {
        _clients[position].CanReachWitness = canReach;
        if (!canReach) DropSession(_clients[position]);
    }

    /// <summary>Returns the time within which a host expects the votes, or null if it is not connected.</summary>
    public TimeSpan? GetTimeToVote(int position) =>
        _clients[position].Lease is { IsConnected: true } lease ? lease.GetTimeToVote(Now) : null;

    public void RestoreAllConnectivity()
    {
        foreach (var client in _clients) client.CanReachWitness = true;
    }

    /// <summary>Crashes and restarts the witness, with its persisted grant or with a new, empty disk.</summary>
    public void Restart(bool hasDisk = true)
    {
        foreach (var client in _clients) DropSession(client);
        if (!hasDisk) _persistedGrant = null;
        if (!hasDisk) _world.Exemptions.OnStateLost();
        (_arbiter, HasGrantedSinceStart) = (new WitnessClusterState(Now, _persistedGrant), false);
    }

    /// <summary>
    /// Stalls a node's witness client, as if it were waiting for a disk. Meanwhile it receives nothing, sends nothing and expires no lease.
    /// </summary>
    public void StallClient(int position, long duration) =>
        _clients[position].StalledUntil = Math.Max(_clients[position].StalledUntil, _world.Now + duration);

    /// <summary>Resumes all stalled witness clients.</summary>
    public void ResumeStalledClients()
    {
        foreach (var client in _clients) client.StalledUntil = 0;
    }

    /// <summary>
    /// Runs a witness client's periodic work: observes the view, expires the lease, drops a silent session and sends a due report.
    /// </summary>
    private void Tick(ClientState client)
    {
        if (_world.Now >= client.StalledUntil) RunClient(client);
        _world.ScheduleAt(_world.Now + (long)WitnessClient.TickInterval.TotalNanoseconds, () => Tick(client));
    }

    private void RequestPromise(SimulatedHost host, Instant stamp)
    {
        var client = _clients[host.NodeIndex];
        if (client.Generation != host.DaemonGeneration) return;
        client.Lease!.RequestPromise(stamp);   // not null: the client has been started
        _world.ScheduleAt(_world.Now, () => { if (_world.Now >= client.StalledUntil) RunClient(client); });
    }

    private void RunClient(ClientState client)
    {
        var host = client.Host;
        if (host.Node is not { } node)
        {
            if (host.HasReleasedWitnessGrant && client.Session is { } ended) Release(ended);
            DropSession(client);
            client.Generation = -1;
            return;
        }
        if (client.Generation != host.DaemonGeneration) client.Start(host.DaemonGeneration);
        if (FollowsConfiguration && !Follow(client, node.Configuration.Active.Options)) return;
        var lease = client.Lease!; // not null: the client has been started
        if (host.LastRegularView is { } view && !node.Resources.IsDeparting
            && lease.RecordObservation(new ViewObservation(view, client.WasQuorate, node.Quorum)
            {
                Era = host.HighestTableEra,
                VotingConfigurationNumber = GetVotingNumber(host),
            }))
            client.HasNotified = false;
        client.WasQuorate = node.Quorum.IsQuorate;
        (lease.Rank, lease.KeepsGrant) = (node.Resources.Rank, node.Resources.KeepsWitnessGrant && CanKeepGrants);
        lease.DropGrantIfExpired(Now + WitnessClient.TickInterval);
        if (client.Session is not null && lease.IsWitnessUnresponsive(Now)) DropSession(client);
        if (client.Session is null && client.CanReachWitness) Connect(client, lease);
        if (client.Session is { } session && lease.TakeDueReport(Now) is { } report) Send(client, () => OnReport(client, session, report));
        NotifyNode(client, lease);
    }

    /// <summary>Starts a new session for other votes, as the daemon's supervisor does. Returns false if there is no witness.</summary>
    private bool Follow(ClientState client, QuorumOptions active)
    {
        var digest = $"{active.Witness} {string.Join(' ', active.Voters)}";
        if (client.Hello!.Digest != digest)   // not null: the client has been started
        {
            DropSession(client);
            if (active.Witness == WitnessAlgorithm.None) client.Start(client.Generation);
            client.Reconfigure(digest, active);
        }

        return active.Witness != WitnessAlgorithm.None;
    }

    /// <summary>Returns the newest voting configuration number on a host's disk.</summary>
    private static ulong GetVotingNumber(SimulatedHost host) => host.QuorumRecordOnDisk?.NewestVotingNumber ?? 0;

    private void NotifyNode(ClientState client, WitnessLease lease)
    {
        NotifyPromise(client, lease);
        NotifyResponse(client, lease);
        if (lease.VotingConfigurationNumber == 0 || client.NotifiedVotingNumber == (lease.Ring, lease.VotingConfigurationNumber)) return;
        client.NotifiedVotingNumber = (lease.Ring, lease.VotingConfigurationNumber);   // quorum forgets the number at each view change
        client.Host.DeliverWitnessVotingNumber(lease.VotingConfigurationNumber);
    }

    private static void NotifyPromise(ClientState client, WitnessLease lease)
    {
        if (lease.LatestPromise is not var (stamp, votingNumber) || stamp == client.NotifiedPromiseStamp) return;
        client.NotifiedPromiseStamp = stamp;
        if (client.Generation == client.Host.DaemonGeneration) client.Host.DeliverWitnessPromise(stamp, votingNumber);
    }

    /// <summary>
    /// Passes the witness response to the node when it changes, and after each renewal, because the node expires a grant on its own clock.
    /// </summary>
    private void NotifyResponse(ClientState client, WitnessLease lease)
    {
        if (client.HasNotified && client.NotifiedResponse == (lease.CurrentResponse, lease.ExpiresAt)) return;
        (client.HasNotified, client.NotifiedResponse) = (true, (lease.CurrentResponse, lease.ExpiresAt));
        client.Host.DeliverWitnessResponse(
            lease.CurrentResponse is { IsGranted: true } granted
                ? granted with { ExpiresAt = client.Host.LocalTime + (lease.ExpiresAt - Now) }
                : lease.CurrentResponse);
    }

    private void Connect(ClientState client, WitnessLease lease)
    {
        var session = ++_sessionCount;
        var hello = client.Hello!; // not null: the client has been started
        client.Session = session;
        lease.BeginSession(Now);
        Send(client, () => _arbiter.OpenSession(Now, session, hello));
    }

    private void Release(ulong session) => _world.ScheduleAt(_world.Now + (Latency / 2), () =>
    {
        _arbiter.ReleaseGrants(Now, session);
        RunArbitration();
    });

    private void DropSession(ClientState client)
    {
        if (client.Session is not { } session) return;
        client.Session = null;
        client.Lease?.EndSession();
        _world.ScheduleAt(_world.Now + Latency, () => _arbiter.CloseSession(session));
    }

    private void Send(ClientState client, Action deliver)
    {
        var session = client.Session;
        client.LastArrivalAt = Math.Max(client.LastArrivalAt + 1, _world.Now + Latency);
        _world.ScheduleAt(client.LastArrivalAt, () => { if (client.CanReachWitness && client.Session == session) deliver(); });
    }

    private void OnReport(ClientState client, ulong session, WitnessReport report)
    {
        // Not null: the client has been started.
        if (WitnessCodec.FromProto(report, client.Hello!, out _) is { } read
            && _arbiter.RecordNodeReport(Now, session, report.Number, read, report.GrantEpoch) is not null)
            _arbiter.CloseSession(session);
        RunArbitration();
    }

    private void RunArbitration()
    {
        var responses = _arbiter.Evaluate(Now, out var record);
        if (record is not null) _persistedGrant = record;
        foreach (var response in responses)
        {
            if (Array.Find(_clients, client => client.Session == response.Session) is not { } client) continue;
            var wire = WitnessCodec.ToProto(response);
            Send(client, () => HandleResponse(client, response.Session, wire));
        }
        if (_arbiter.NextDeadline is var next && next != Instant.Never)
            _world.ScheduleAt(
                _world.Now + Math.Max(Latency, (next - Now).Ticks * 100), () => { if (_arbiter.NextDeadline <= Now) RunArbitration(); });
    }

    private void HandleResponse(ClientState client, ulong session, V1.WitnessAnswer response)
    {
        if (client.Lease is not { } lease || client.Host.Node is null || client.Session != session) return;
        if (_world.Now < client.StalledUntil)
        {
            _world.ScheduleAt(client.StalledUntil, () => HandleResponse(client, session, response));
            return;
        }

        lease.OnResponse(Now, response);
        HasGrantedSinceStart |= response.Verdict == WitnessVerdict.Granted;
        NotifyNode(client, lease);
    }

    /// <summary>The state of one node's witness client.</summary>
    private sealed class ClientState(SimulatedHost host, WitnessAlgorithm algorithm, ulong votes, IReadOnlyDictionary<ushort, ulong> voters)
    {
        public SimulatedHost Host { get; } = host;

        public bool CanReachWitness { get; set; } = true;

        /// <summary>The time until which the client is stalled.</summary>
        public long StalledUntil { get; set; }

        public int Generation { get; set; } = -1;

        public WitnessSessionHello? Hello { get; private set; }

        public WitnessLease? Lease { get; private set; }

        public ulong? Session { get; set; }

        public long LastArrivalAt { get; set; }

        public bool WasQuorate { get; set; }

        public (RingId Ring, ulong Number) NotifiedVotingNumber { get; set; }

        public Instant NotifiedPromiseStamp { get; set; }

        public bool HasNotified { get; set; }

        public (WitnessResponse? Belief, Instant Until) NotifiedResponse { get; set; }

        public void Reconfigure(string digest, QuorumOptions active)
        {
            Hello = Hello! with { Digest = digest };   // not null: the client has been started
            Lease!.UpdateSettings(Hello, active.Voters.ToDictionary(static voter => voter.Node.Value, static voter => voter.Votes));
        }

        public void Start(int generation)
        {
            Generation = generation;
            Hello = new WitnessSessionHello(
                Host.Id, Host.IncarnationId.ShortId, "same", algorithm, votes, WitnessTieBreaker.None, VirtualWitness.LeaseDuration,
                SettleTime)
            { LinkDownTimeout = SettleTime * 3 / 11 };
            Lease = new WitnessLease(Hello, voters);
            (Session, WasQuorate, HasNotified, NotifiedResponse, NotifiedVotingNumber) = (null, false, false, default, default);
        }
    }
}
