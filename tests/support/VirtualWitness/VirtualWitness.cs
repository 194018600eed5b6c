using Membership.Daemon.Witness;
using Membership.Daemon.Witness.Client;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;
using Membership.V1;
using Membership.Witness;
using WitnessAnswer = Membership.Quorum.WitnessResponse;

namespace Membership.Virtual.Witness;

/// <summary>A simulated witness. It runs the daemon's real arbitration and lease code, and schedules each message between them as a simulation event.</summary>
public sealed class VirtualWitness
{
    private const long Hop = 2_000_000;
    private static readonly TimeSpan Lease = TimeSpan.FromSeconds(6);
    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(2.2);

    private readonly World _world;
    private readonly Seat[] _seats;
    private WitnessCluster _rule;
    private GrantRecord? _disk;
    private ulong _sessions;

    /// <summary>Creates a witness that is past its startup wait. Every running node opens a session with it.</summary>
    /// <param name="world">The simulated cluster, in which each node has one vote.</param>
    /// <param name="algorithm">The algorithm by which the witness chooses a partition.</param>
    /// <param name="votes">The number of votes that the witness grants.</param>
    public VirtualWitness(World world, WitnessAlgorithm algorithm, ulong votes)
    {
        _world = world;
        _rule = new WitnessCluster(Now + TimeSpan.FromMinutes(-1), null);
        var voters = world.Hosts.ToDictionary(host => host.Id.Value, _ => 1UL);
        _seats = [.. world.Hosts.Select(host => new Seat(host, algorithm, votes, voters))];
        foreach (var seat in _seats) Tick(seat);
    }

    private Instant Now => new(_world.Now + 1_000_000_000_000); // offset, so that instants before the start of the run are not negative

    /// <summary>Sets whether a node can reach the witness.</summary>
    public void Reach(int position, bool canReach)
    {
        _seats[position].CanReach = canReach;
        if (!canReach) DropSession(_seats[position]);
    }

    public void ReachAll()
    {
        foreach (var seat in _seats) seat.CanReach = true;
    }

    /// <summary>Crashes and restarts the witness, with its persisted grant or with a new, empty disk.</summary>
    public void Restart(bool hasDisk = true)
    {
        foreach (var seat in _seats) DropSession(seat);
        if (!hasDisk) _disk = null;
        _rule = new WitnessCluster(Now, _disk);
    }

    /// <summary>Stalls a node's witness client, as if it were waiting for a disk. Meanwhile it receives nothing, sends nothing and expires no lease.</summary>
    public void Hang(int position, long duration) => _seats[position].HangsUntil = Math.Max(_seats[position].HangsUntil, _world.Now + duration);

    /// <summary>Resumes all stalled witness clients.</summary>
    public void EndHangs()
    {
        foreach (var seat in _seats) seat.HangsUntil = 0;
    }

    /// <summary>Runs a witness client's periodic work: observes the view, expires the lease, drops a silent session and sends a due report.</summary>
    private void Tick(Seat seat)
    {
        if (_world.Now >= seat.HangsUntil) Work(seat);
        _world.At(_world.Now + (long)WitnessClient.TickInterval.TotalNanoseconds, () => Tick(seat));
    }

    private void Work(Seat seat)
    {
        var host = seat.Host;
        if (host.Node is not { } node)
        {
            DropSession(seat);
            seat.Generation = -1;
            return;
        }
        if (seat.Generation != host.Generation) seat.Start(host.Generation);
        var lease = seat.Lease!; // not null: the client has been started
        if (host.View is { } view && lease.Observe(new ViewObservation(view, seat.WasQuorate, node.Quorum) { Era = host.Era, VotingNumber = TermsOf(host) })) seat.HasTold = false;
        seat.WasQuorate = node.Quorum.IsQuorate;
        lease.Expire(Now + WitnessClient.TickInterval);
        if (seat.Session is not null && lease.IsSilent(Now)) DropSession(seat);
        if (seat.Session is null && seat.CanReach) Connect(seat, lease);
        if (seat.Session is { } session && lease.NextReport(Now) is { } report) Send(seat, () => OnReport(seat, session, report));
        Tell(seat, lease);
    }

    /// <summary>Returns the newest voting configuration number on a host's disk.</summary>
    private static ulong TermsOf(Host host) => host.QuorumOnDisk is { } record ? record.Pending.Aggregate(record.Voting.Number, (newest, pending) => Math.Max(newest, pending.Number)) : 0;

    private void Tell(Seat seat, WitnessLease lease)
    {
        TellBelief(seat, lease);
        if (lease.VotingNumber == 0 || seat.ToldTerms == (lease.Ring, lease.VotingNumber)) return;
        seat.ToldTerms = (lease.Ring, lease.VotingNumber);   // quorum forgets the number at each view change
        seat.Host.TellWitnessTerms(lease.VotingNumber);
    }

    /// <summary>Passes the witness response to the node when it changes, and after each renewal, because the node expires a grant on its own clock.</summary>
    private void TellBelief(Seat seat, WitnessLease lease)
    {
        if (seat.HasTold && seat.Told == (lease.CurrentResponse, lease.ExpiresAt)) return;
        (seat.HasTold, seat.Told) = (true, (lease.CurrentResponse, lease.ExpiresAt));
        seat.Host.TellWitness(lease.CurrentResponse is { IsGranted: true } granted ? granted with { Until = seat.Host.Local + (lease.ExpiresAt - Now) } : lease.CurrentResponse);
    }

    private void Connect(Seat seat, WitnessLease lease)
    {
        var session = ++_sessions;
        var hello = seat.Hello!; // not null: the client has been started
        seat.Session = session;
        lease.BeginSession(Now);
        Send(seat, () => _rule.Connect(Now, session, hello));
    }

    private void DropSession(Seat seat)
    {
        if (seat.Session is not { } session) return;
        seat.Session = null;
        seat.Lease?.EndSession();
        _world.At(_world.Now + Hop, () => _rule.Disconnect(session));
    }

    private void Send(Seat seat, Action deliver)
    {
        var session = seat.Session;
        seat.Line = Math.Max(seat.Line + 1, _world.Now + Hop);
        _world.At(seat.Line, () => { if (seat.CanReach && seat.Session == session) deliver(); });
    }

    private void OnReport(Seat seat, ulong session, WitnessReport report)
    {
        if (WitnessCodec.FromProto(report, seat.Hello!, out _) is { } read && _rule.Report(Now, session, report.Number, read, report.GrantEpoch) is not null) _rule.Disconnect(session); // not null: the client has been started
        Evaluate();
    }

    private void Evaluate()
    {
        var answers = _rule.Evaluate(Now, out var record);
        if (record is not null) _disk = record;
        foreach (var answer in answers)
        {
            if (Array.Find(_seats, seat => seat.Session == answer.Session) is not { } seat) continue;
            var wire = WitnessCodec.ToProto(answer);
            Send(seat, () => Hear(seat, answer.Session, wire));
        }
        if (_rule.NextDeadline is var next && next != Instant.Never) _world.At(_world.Now + Math.Max(Hop, (next - Now).Ticks * 100), () => { if (_rule.NextDeadline <= Now) Evaluate(); });
    }

    private void Hear(Seat seat, ulong session, V1.WitnessAnswer answer)
    {
        if (seat.Lease is not { } lease || seat.Host.Node is null || seat.Session != session) return;
        if (_world.Now < seat.HangsUntil)
        {
            _world.At(seat.HangsUntil, () => Hear(seat, session, answer));
            return;
        }

        lease.OnResponse(Now, answer);
        Tell(seat, lease);
    }

    /// <summary>The state of one node's witness client.</summary>
    private sealed class Seat(Host host, WitnessAlgorithm algorithm, ulong votes, IReadOnlyDictionary<ushort, ulong> voters)
    {
        public Host Host { get; } = host;

        public bool CanReach { get; set; } = true;

        /// <summary>The time until which the client is stalled.</summary>
        public long HangsUntil { get; set; }

        public int Generation { get; set; } = -1;

        public SessionHello? Hello { get; private set; }

        public WitnessLease? Lease { get; private set; }

        public ulong? Session { get; set; }

        public long Line { get; set; }

        public bool WasQuorate { get; set; }

        public (RingId Ring, ulong Number) ToldTerms { get; set; }

        public bool HasTold { get; set; }

        public (WitnessAnswer? Belief, Instant Until) Told { get; set; }

        public void Start(int generation)
        {
            Generation = generation;
            Hello = new SessionHello(Host.Id, Host.Boot.Short, "same", algorithm, votes, WitnessTieBreaker.Lowest, VirtualWitness.Lease, SettleTime) { ReportsVotingNumber = true };
            Lease = new WitnessLease(Hello, voters);
            (Session, WasQuorate, HasTold, Told, ToldTerms) = (null, false, false, default, default);
        }
    }
}
