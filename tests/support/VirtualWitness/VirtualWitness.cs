using Membership.Daemon.Witness;
using Membership.Daemon.Witness.Client;
using Membership.Daemon.Witness.Rule;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;
using Membership.V1;
using WitnessAnswer = Membership.Quorum.WitnessResponse;

namespace Membership.Virtual.Witness;

/// <summary>The witness's rule and the nodes' leases, as the daemons run them, with a network between them whose every message is pending like all else.</summary>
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

    /// <summary>A witness that has run for long enough to have forgotten nothing; every running machine begins a session.</summary>
    /// <param name="world">Each of its machines has one vote.</param>
    /// <param name="algorithm">How it decides.</param>
    /// <param name="votes">What it adds.</param>
    public VirtualWitness(World world, WitnessAlgorithm algorithm, ulong votes)
    {
        _world = world;
        _rule = new WitnessCluster(Now + TimeSpan.FromMinutes(-1), null);
        var voters = world.Hosts.ToDictionary(host => host.Id.Value, _ => 1UL);
        _seats = [.. world.Hosts.Select(host => new Seat(host, algorithm, votes, voters))];
        foreach (var seat in _seats) Tick(seat);
    }

    private Instant Now => new(_world.Now + 1_000_000_000_000); // instants before the start of the world must not be before time began

    /// <summary>A machine loses the witness, or finds it again.</summary>
    public void Reach(int position, bool canReach)
    {
        _seats[position].CanReach = canReach;
        if (!canReach) DropSession(_seats[position]);
    }

    public void ReachAll()
    {
        foreach (var seat in _seats) seat.CanReach = true;
    }

    /// <summary>The witness's process dies and starts again with what it wrote, or on a new disk.</summary>
    public void Restart(bool hasDisk = true)
    {
        foreach (var seat in _seats) DropSession(seat);
        if (!hasDisk) _disk = null;
        _rule = new WitnessCluster(Now, _disk);
    }

    /// <summary>The client of a machine does nothing for a while, as when it waits for a disk: it neither hears nor says anything, and ends no lease.</summary>
    public void Hang(int position, long duration) => _seats[position].HangsUntil = Math.Max(_seats[position].HangsUntil, _world.Now + duration);

    /// <summary>All clients go on.</summary>
    public void EndHangs()
    {
        foreach (var seat in _seats) seat.HangsUntil = 0;
    }

    /// <summary>What the client of the witness does at its pace and with each view: a lease that ends, a session that is silent, a report that is due.</summary>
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
        var lease = seat.Lease!; // it was started
        if (host.View is { } view && lease.Observe(new ViewObservation(view, seat.WasQuorate, node.Quorum) { Era = host.Era, VotingNumber = TermsOf(host) })) seat.HasTold = false;
        seat.WasQuorate = node.Quorum.IsQuorate;
        lease.Expire(Now + WitnessClient.TickInterval);
        if (seat.Session is not null && lease.IsSilent(Now)) DropSession(seat);
        if (seat.Session is null && seat.CanReach) Connect(seat, lease);
        if (seat.Session is { } session && lease.NextReport(Now) is { } report) Send(seat, () => OnReport(seat, session, report));
        Tell(seat, lease);
    }

    /// <summary>Newest number of terms on the disk of a machine.</summary>
    private static ulong TermsOf(Host host) => host.QuorumOnDisk is { } record ? record.Pending.Aggregate(record.Voting.Number, (newest, pending) => Math.Max(newest, pending.Number)) : 0;

    private void Tell(Seat seat, WitnessLease lease)
    {
        TellBelief(seat, lease);
        if (lease.VotingNumber == 0 || seat.ToldTerms == (lease.Ring, lease.VotingNumber)) return;
        seat.ToldTerms = (lease.Ring, lease.VotingNumber);   // quorum forgets them with the view
        seat.Host.TellWitnessTerms(lease.VotingNumber);
    }

    /// <summary>Also after each renewal: the node ends a grant by itself, by its own clock.</summary>
    private void TellBelief(Seat seat, WitnessLease lease)
    {
        if (seat.HasTold && seat.Told == (lease.CurrentResponse, lease.ExpiresAt)) return;
        (seat.HasTold, seat.Told) = (true, (lease.CurrentResponse, lease.ExpiresAt));
        seat.Host.TellWitness(lease.CurrentResponse is { IsGranted: true } granted ? granted with { Until = seat.Host.Local + (lease.ExpiresAt - Now) } : lease.CurrentResponse);
    }

    private void Connect(Seat seat, WitnessLease lease)
    {
        var session = ++_sessions;
        var hello = seat.Hello!; // it was started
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
        if (WitnessCodec.FromProto(report, seat.Hello!, out _) is { } read && _rule.Report(Now, session, report.Number, read, report.GrantEpoch) is not null) _rule.Disconnect(session); // it was started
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

    /// <summary>One machine's end.</summary>
    private sealed class Seat(Host host, WitnessAlgorithm algorithm, ulong votes, IReadOnlyDictionary<ushort, ulong> voters)
    {
        public Host Host { get; } = host;

        public bool CanReach { get; set; } = true;

        /// <summary>Its client does nothing before this time.</summary>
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
