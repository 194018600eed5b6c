using Membership.Quorum;
using Membership.Simulation.Runs;
using Membership.Virtual;
using static Membership.Simulation.Runs.SimulationRun;

namespace Membership.Simulation.Workloads;

/// <summary>Lets time pass, and records the history of the hosts and the outages that a client would see.</summary>
internal sealed class ObservedHosts(SimulationRun run, ReplicatedDatabase? database)
{
    private const long SampleInterval = Second / 10;

    /// <summary>The time in which the nodes' records follow a change of the witness's grant or of the primary's wait set.</summary>
    private const long RecordTime = 2 * Second;

    private readonly HostHistory[] _histories = [.. run.Hosts.Select(static _ => new HostHistory())];
    private (long Count, long At) _acknowledged;
    private long _apartAt;
    private long _noSolePrimaryAt;
    private SimulatedHost? _primary;

    public ReplicatedDatabase? Database => database;

    public ReportedOutlooks Outlooks { get; } = new(run);

    public bool IsWitnessUp { get; set; } = true;

    /// <summary>An operator has cancelled the wait for all nodes.</summary>
    public bool IsWaitCancelled { get; set; }

    public long LastOutageAt { get; private set; }

    /// <summary>All nodes have had quorum together for some time, and every copy is in step.</summary>
    public bool IsWhole => Now - _apartAt >= RecordTime && Array.TrueForAll(_histories, static each => each.OutOfStep is null);

    private long Now => run.World.Now;

    public HostHistory this[SimulatedHost host] => _histories[host.NodeIndex];

    public void Begin()
    {
        run.World.DaemonStarting = host =>
        {
            Outlooks.OnFault();
            var history = this[host];
            var hasLeft = host.LastDepartureAt > history.DaemonStartedAt;
            history.HasJustResumed |= !host.Keeper.HasLease || hasLeft;
            history.MustMeetAll |= hasLeft || host.WasOffSince(history.DaemonStartedAt) || host.DaemonGeneration == 0
                || (run.Quorum.Mode == QuorumMode.TwoNode && !host.Keeper.HasLease);
            history.HasDaemonMetAll &= host.Keeper.HasLease && !hasLeft;
            (history.DaemonStartedAt, _apartAt) = (Now, Now);
            history.FencingsAtClusterStop = null;
            history.HasPausedSinceMeeting |= history.HasJustResumed;
        };
        run.World.ViewInstalled = (host, view) => this[host].HasDaemonMetAll |= view.Members.Count == run.Hosts.Count;
    }

    public void Wait(long duration, Func<bool>? until = null)
    {
        for (var end = Now + duration; Now < end && until?.Invoke() != true; Sample()) run.Advance(Math.Min(SampleInterval, end - Now));
    }

    /// <summary>Returns the resources that a client could not use now.</summary>
    public List<string> ListDown() =>
    [
        .. from spec in run.Options.Resources
           where spec.CopyOf is null
           where !run.Hosts.Any(host => host.ServesResource(spec.Name)) || (spec.IsPrimaryRole && Now - _acknowledged.At > Second)
           select spec.Name,
    ];

    public bool HasAllWrites(SimulatedHost host) => database is null || database.HasAllWrites(database.GetCopy(host.Id));

    /// <summary>
    /// Returns true if these nodes need not be quorate, because all of them have started after a pause and some are missing.
    /// </summary>
    public bool MayWaitForAll(IReadOnlyCollection<SimulatedHost> side) =>
        run.Quorum is { WaitForAll: true, WaitForAllTimeout.Ticks: 0 } && !IsWaitCancelled && side.Count < run.Hosts.Count
        && side.All(host => this[host].HasJustResumed);

    /// <summary>Returns true if no absent node has run the database without the survivor, even without acknowledging a write.</summary>
    public bool HasStayedDown(SimulatedHost survivor, List<SimulatedHost> absent) =>
        this[survivor] is { OutOfStep: null, WitnessVotedWithout: false } && !absent.Exists(host => this[host].WasPrimaryApart);

    public void OnWitnessRestarted()
    {
        _apartAt = Now;
        foreach (var history in _histories) history.WitnessHasRestarted = true;
    }

    private List<SimulatedHost> ListMembers(SimulatedHost host) =>
        [.. run.Hosts.Where(other => host.Node?.Quorum.View?.Members.Any(member => member.Node == other.Id) == true)];

    private void Sample()
    {
        var quorate = run.Hosts.Where(static host => host.Node is { Quorum.IsQuorate: true }).ToList();
        foreach (var host in quorate) SampleQuorate(host, this[host]);
        if (!run.Hosts.All(host => run.IsSettled(host) && !this[host].IsCut) || run.Witness is { HasGrantedSinceStart: false })
            _apartAt = Now;
        foreach (var host in run.Hosts)
        {
            var history = this[host];
            if (host.TimesFenced > history.FencingsAtClusterStop)
                throw new InvariantViolationException("I60", $"node {host.Id} is fenced, although it was stopped with the whole cluster");
            history.WitnessVotedWithout |= run.Witness?.GrantMembers is [_, ..] granted && granted.All(member => member.Node != host.Id);
            history.WasPrimaryApart |= host.Copy is { IsPrimary: true } && host.LastRegularView?.Members.Count < run.Hosts.Count;
            if (Now - _apartAt < RecordTime) continue;
            history.WitnessVotedWithout = history.WitnessHasRestarted = history.HasPausedSinceMeeting = history.WasPrimaryApart = false;
        }

        if (database is not null) SampleCopies(database, quorate);
        if (ListDown().Count > 0) LastOutageAt = Now;
        Outlooks.Check();
    }

    private void SampleQuorate(SimulatedHost host, HostHistory history)
    {
        var members = ListMembers(host);
        if (members.TrueForAll(member => this[member].MustMeetAll) && MayWaitForAll(members))
            throw new InvariantViolationException("I114", $"node {host.Id} is quorate after a pause, although it has not met the others");
        foreach (var member in members.Where(static member => member.Node is { Quorum.IsQuorate: true }))
            this[member].HasJustResumed = this[member].MustMeetAll = false;
        history.WasOwner = host.RunsService(ReplicatedDatabase.Name) || host.HoldsResource(ReplicatedDatabase.Name);
        if (members.Count > 1) history.LeftCleanly = host.IsStoppingForGood;
    }

    private void SampleCopies(ReplicatedDatabase copies, List<SimulatedHost> quorate)
    {
        if (copies.AcknowledgedCount != _acknowledged.Count) _acknowledged = (copies.AcknowledgedCount, Now);
        var primary = quorate.Find(static host => host.Copy is { IsPrimary: true });
        var isNew = primary is not null && primary != _primary;
        _primary = run.Hosts.FirstOrDefault(host => (host == primary || host == _primary) && host.Copy is { IsPrimary: true });
        var members = primary is null ? [] : ListMembers(primary);
        var isAlone = members.Count == 1 && !run.Hosts.Any(host => primary?.Copy?.WaitsFor(host.Id) == true);
        if (!isAlone || Now - _acknowledged.At > Second / 2) _noSolePrimaryAt = Now;
        if (primary is not { Copy: { } open }) return;
        foreach (var host in run.Hosts)
        {
            var history = this[host];
            var isLeftOut = host != primary && (!members.Contains(host) || history.IsStandby);

            // A primary that is being stopped adds no copy to its record.
            if (isLeftOut || (host != primary && (isNew || primary.IsStoppingForGood || !open.WaitsFor(host.Id))))
                history.UnawaitedAt = Now;
            history.HasBeenSolePrimary = host == primary && members.Count == 1
                && (history.HasBeenSolePrimary || (Now - _noSolePrimaryAt >= RecordTime && !history.WitnessHasRestarted));
            history.OutOfStep = isLeftOut ? Verdict.MayLackWrites
                : host == primary || (Now - history.UnawaitedAt >= RecordTime && open.WaitsFor(host.Id)) ? null
                : history.OutOfStep ?? (isNew ? Verdict.JustPromoted : null);
        }
    }
}
