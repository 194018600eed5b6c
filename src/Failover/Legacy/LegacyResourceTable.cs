using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Legacy;

/// <summary>The table's record of a member of the view.</summary>
/// <param name="Incarnation">The incarnation of its daemon.</param>
/// <param name="Keeper">Whether its keeper answers.</param>
/// <param name="IsLeaving">The member is about to leave the cluster.</param>
/// <param name="Digest">The digest of the resources in its configuration file.</param>
internal sealed record MemberFacts(ulong Incarnation, KeeperState Keeper, bool IsLeaving, ulong Digest)
{
    /// <summary>The connectivity probes that fail on the member.</summary>
    public IReadOnlyList<string> FailedProbes { get; init; } = [];

    /// <summary>Its keeper accepts no more starts, but still stops the resources that it holds.</summary>
    public bool IsKeeperLeaving { get; init; }

    /// <summary>The resources that run there without a grant; null until the member has reported them.</summary>
    public IReadOnlyList<string>? Unmanaged { get; init; }

    /// <summary>The nodes whose fence devices the member can operate.</summary>
    public IReadOnlyList<FenceCapability> Capabilities { get; init; } = [];

    /// <summary>The timeout of its watchdog in milliseconds; 0 if it has none.</summary>
    public uint Watchdog { get; init; }

    /// <summary>The exclusive resources that the member's own table placed on it. Reported while its keeper does not answer.</summary>
    public IReadOnlyList<string> MayHave { get; init; } = [];

    /// <summary>A client of the member has waited a long time for a lock that an absent node may hold.</summary>
    public bool LocksWait { get; init; }
}

/// <summary>The replicated resource table of protocol versions 0 to 3. Its decisions and bytes are frozen; see README.md.</summary>
/// <remarks>
/// Invariant FAILOVER-1: a resource has at most one owner. It gets a new one only after the old one has released it in this view, or after
/// all leases outside the view have expired.
/// An exclusive resource also waits for every node that may still run it, and starts only once enough disks record its owner. Under
/// protocol version 0 the table decides like the releases that had no version numbers.
/// An operation visits each resource, node and relation only a few times; see <see cref="StepsMax"/>.
/// </remarks>
internal sealed partial class LegacyResourceTable
{
    private readonly List<LegacyResourceEntry> _entries = [];
    private readonly SortedSet<NodeId> _standby = [];
    private readonly Dictionary<string, bool> _mustStop = [];   // cached during one call of Advance
    private readonly Dictionary<ulong, IReadOnlyList<ResourceSpec>> _sections = [];   // the resources of this node's files, by digest
    private Dictionary<NodeId, HashSet<string>> _failedProbes = [];   // the results that placement uses
    private LegacyRelations _relations = new([]);
    private ulong _starts;
    private LogPosition _place;   // the position at which the view began

    public IReadOnlyList<LegacyResourceEntry> Entries => _entries;

    public IReadOnlySet<NodeId> Standby => _standby;

    /// <summary>The protocol version.</summary>
    public uint Rules { get; private set; }

    /// <summary>The current log position.</summary>
    public LogPosition Now { get; set; }

    /// <summary>The quorum state.</summary>
    public QuorumState? Verdict { get; set; }

    /// <summary>The members of the last primary view; empty before the first.</summary>
    public SortedDictionary<NodeId, MemberFacts> Members { get; } = [];

    /// <summary>The number of connectivity reports in this view.</summary>
    public uint ProbeNews { get; private set; }

    /// <summary>The latest connectivity report has not been applied yet.</summary>
    public bool HasProbeNews { get; private set; }

    /// <summary>All leases of nodes outside the view have expired.</summary>
    public bool IsClear { get; private set; }

    /// <summary>Any remaining holder outside the view is quorate by itself.</summary>
    private bool IsParted { get; set; }

    /// <summary>Returns true if another partition may run the resource too.</summary>
    public bool MayRunOutside(LegacyResourceEntry entry) => entry.Spec.ServesBothPartitions && IsParted && !IsClear;

    /// <summary>The digest of the active configuration; 0 if there is none yet.</summary>
    public ulong Digest { get; private set; }

    /// <summary>The latest placement of each resource.</summary>
    public IReadOnlyDictionary<string, LegacyPlacement> Placements { get; private set; } = new Dictionary<string, LegacyPlacement>();

    public bool IsUnused => _entries.Count == 0 && _standby.Count == 0;

    /// <summary>The total number of lookups. It measures the work that operations cause on every member while the token waits.</summary>
    public long Steps { get; set; }

    /// <summary>The limit of <see cref="Steps"/> for one operation on 500 resources and 64 nodes with few relations.</summary>
    public const int StepsMax = 100_000;

    public LegacyResourceEntry? Find(string name)
    {
        Steps++;
        return _relations.Find(name);
    }

    /// <summary>Returns the resources that are colocated with a resource, in table order.</summary>
    public IReadOnlyList<LegacyResourceEntry> FollowersOf(LegacyResourceEntry entry) => CountSteps(_relations.FollowersOf(entry));

    /// <summary>Returns the resources that must not share a node with a resource, whichever of the two declares it.</summary>
    public IReadOnlyList<LegacyResourceEntry> ApartFrom(LegacyResourceEntry entry) => CountSteps(_relations.ApartFrom(entry));

    /// <summary>Returns how many of a resource's connectivity probes fail on a node, by the applied reports.</summary>
    public int FailedProbes(LegacyResourceEntry entry, NodeId node) =>
        _failedProbes.TryGetValue(node, out var failed) ? entry.Spec.Probes.Count(failed.Contains) : 0;

    /// <summary>Makes the resources of this node's file known. They become active once all members report the same digest.</summary>
    public void Know(ulong digest, IReadOnlyList<ResourceSpec> resources) => _sections[digest] = resources;

    /// <summary>Starts a primary view.</summary>
    /// <param name="position">The position at which it begins.</param>
    /// <param name="members">The members and their reports.</param>
    /// <param name="held">The resources that the members' keepers hold.</param>
    /// <param name="isClear">All leases of nodes outside the view have expired.</param>
    public void BeginView(LogPosition position, SortedDictionary<NodeId, MemberFacts> members, IReadOnlyList<HeldResource> held,
        bool isClear)
    {
        (_place, Now, _starts, IsClear, IsParted) = (position, position, 0, isClear, false);
        Members.Clear();
        foreach (var (node, facts) in members) Members.Add(node, facts);
        UpdateAbsences();
        ResetStoredPositions();
        CarryOverRestartLeases();
        IndexUnmanaged();
        UpdateFencingRecords();
        ProbeNews = 0;
        ApplyConnectivityReports();
        ActivateConfiguration();
        var byName = held.ToLookup(static resource => resource.Name);
        foreach (var entry in _entries) Reconcile(entry, byName);
        Advance();
    }

    /// <summary>Records that all leases of nodes outside the view have expired.</summary>
    public void Cleared()
    {
        IsClear = true;
        MarkAbsentLeasesExpired();
        Advance();
    }

    /// <summary>Records that any remaining holder outside the view is quorate by itself.</summary>
    public void Parted()
    {
        IsParted = true;
        Advance();
    }

    /// <summary>Applies an operation and makes the transitions that follow from it.</summary>
    public void Apply(NodeId sender, Operation operation)
    {
        switch (operation)
        {
            case Operation.Runs runs when Find(runs.Name) is { } entry && entry.Owner == sender && entry.StartNumber == runs.StartNumber:
                entry.Runs();
                break;
            case Operation.Ended ended when Find(ended.Name) is { } entry: OnEnded(sender, entry, ended); break;
            case Operation.KeeperChanged keeper when Members.TryGetValue(sender, out var facts):
                Members[sender] =
                    facts with { Keeper = keeper.IsThere ? KeeperState.Answering : KeeperState.None, IsKeeperLeaving = false };
                if (keeper.IsThere) ClearLostWith(sender);
                break;
            case Operation.KeeperLeaving when Rules > 0 && Members.TryGetValue(sender, out var facts):
                Members[sender] = facts with { Keeper = KeeperState.None, IsKeeperLeaving = true };
                break;
            case Operation.KeeperAnswers answers when Rules > 0 && Members.ContainsKey(sender):
                OnKeeperAnswers(sender, answers.Held);
                break;
            case Operation.Stored stored when Rules > 0: RecordStored(sender, stored.Position); break;
            case Operation.StartNumberUsed used
                    when Rules > 0 && Find(used.Name) is { } entry && entry.Owner == sender && entry.StartNumber == used.StartNumber:
                StartAbove(entry, used.Highest);
                break;
            case Operation.RestartAnnounced restart when Rules > 0 && Members.ContainsKey(sender):
                BeginRestartLease(sender, restart.Milliseconds);
                break;
            case Operation.RestartLeaseEnded leaseEnded
                    when _away.TryGetValue(leaseEnded.Node, out var restart) && restart.Incarnation == leaseEnded.Incarnation:
                EndRestartLease(leaseEnded.Node);
                break;
            case Operation.Troubled troubled
                    when Rules > 0 && Find(troubled.Name) is { } entry && entry.Owner == sender
                    && entry.StartNumber == troubled.StartNumber:
                entry.Trouble = troubled;
                break;
            case Operation.UnmanagedFound unmanaged when Rules > 0 && Members.ContainsKey(sender):
                SetUnmanaged(sender, unmanaged.Names);
                break;
            case Operation.Leaving when Members.TryGetValue(sender, out var facts):
                Members[sender] = facts with { IsLeaving = true };
                if (Rules >= PowerRules) RecordLeaving(sender);
                break;
            case Operation.ConfigurationRead resources when Members.TryGetValue(sender, out var facts):
                Members[sender] = facts with { Digest = resources.Digest };
                ActivateConfiguration();
                break;
            case Operation.ConnectivityReport connectivity when Members.TryGetValue(sender, out var facts):
                Members[sender] = facts with { FailedProbes = connectivity.Failed };
                (ProbeNews, HasProbeNews) = (ProbeNews + 1, true);
                break;
            case Operation.ApplyConnectivity apply when apply.ReportCount == ProbeNews: ApplyConnectivityReports(); break;
            case Operation.FailbackDue due when Find(due.Name) is { } entry && entry.StartNumber == due.StartNumber:
                entry.IsFailbackDue = true;
                break;
            case Operation.ResetFailures reset when Find(reset.Name) is { } entry && entry.StartNumber == reset.StartNumber:
                ResetFailures(entry);
                break;
            case Operation.ResourceCommand command when Find(command.Name) is { } entry: ApplyCommand(entry, command); break;
            case Operation.Standby standby when standby.IsOn: _standby.Add(standby.Node); break;
            case Operation.Standby standby: _standby.Remove(standby.Node); break;
            case Operation.ConfirmDown down when Rules == 0 && !Members.ContainsKey(down.Node): Confirm(down.Node); break;
            case Operation.ConfirmAbsence absence
                    when Rules > 0 && !Members.ContainsKey(absence.Node) && absence.AbsenceId == MissingSince(absence.Node):
                Confirm(absence.Node, absence.IsPermanent);
                break;
            default:
                if (Rules >= PowerRules && Members.ContainsKey(sender)) ApplyFencing(sender, operation);
                break;   // any other operation is outdated
        }

        // Operator commands must be durable.
        if (operation is Operation.ResourceCommand or Operation.Standby or Operation.ConfirmAbsence) AwaitDisks();
        Advance();
    }

    private void ApplyConnectivityReports() =>
        (_failedProbes, HasProbeNews) =
            (Members.ToDictionary(static member => member.Key, static member => member.Value.FailedProbes.ToHashSet()), false);

    /// <summary>Activates a configuration once all members have it in their files.</summary>
    private void ActivateConfiguration()
    {
        var digest = Members.Values.First().Digest;
        if (digest == Digest || Members.Values.Any(member => member.Digest != digest)) return;

        // No member runs an earlier release, which would refuse such a file, but one that is absent could not read the table afterwards.
        if (_sections[digest].Any(static spec => spec.NeedsVersion4)) return;
        var isFirst = Digest == 0;
        Digest = digest;
        List<LegacyResourceEntry> next = [];
        foreach (var spec in _sections[digest])   // this node is a member, so it has read this configuration
        {
            var entry = Find(spec.Name) ?? new LegacyResourceEntry(spec) { IsNew = Rules > 0 && !isFirst };
            (entry.Spec, entry.IsRemoved) = (spec, false);
            next.Add(entry);
        }


        var kept = next.ToHashSet();
        foreach (var entry in _entries)
        {
            if (!kept.Add(entry)) continue;
            entry.IsRemoved = true;
            next.Add(entry);
        }


        _entries.Clear();
        _entries.AddRange(next);
        _relations = new LegacyRelations(_entries);
    }

    private void OnEnded(NodeId sender, LegacyResourceEntry entry, Operation.Ended ended)
    {
        // An older start ended; a node with a silent keeper may have a later one.
        if (Rules > 0 && IsAnswering(sender)) entry.LostWith.Remove(sender);
        ForgetUnmanaged(sender, entry.Spec.Name);
        if (entry.Owner != sender || entry.StartNumber != ended.StartNumber) return;
        entry.LetGo();
        entry.IsFree = !ended.LeaseEnded;
        if (!ended.HasFailed || ended.LeaseEnded || !Members.TryGetValue(sender, out var facts)) return;
        var count = entry.Failures.TryGetValue(sender, out var before) ? before.Count : 0;
        entry.Failures[sender] = new ResourceFailure(facts.Incarnation, count + 1, ended.Reason);
        if (Rules == 0 || !entry.IsFailedOn(sender)) return;
        entry.ForgetMove(sender);
        _relations.FirstOf(entry).ForgetMove(sender);   // the whole colocation group leaves that node
    }

    /// <summary>Clears expired failures. A follower is retried only on its leader's node, so that it does not move the leader.</summary>
    private void ResetFailures(LegacyResourceEntry entry)
    {
        if (Rules >= ProtocolVersions.V3 && entry is { LegacyPhase: LegacyPhase.Idle, Spec.With: not null }
            && _relations.FirstOf(entry).Owner is { } beside)
        {
            entry.Failures.Remove(beside);
        }
        else entry.Failures.Clear();
    }

    private static void ApplyCommand(LegacyResourceEntry entry, Operation.ResourceCommand command)
    {
        switch (command.Action)
        {
            case ResourceAction.Move:
                entry.MovedTo = command.Node == default ? null : command.Node;
                entry.Failures.Remove(command.Node);
                break;
            case ResourceAction.Start: entry.IsStopped = false; break;
            case ResourceAction.Stop: entry.IsStopped = true; break;
            case ResourceAction.Hold: entry.IsHandsOff = true; break;
            case ResourceAction.Release: entry.IsHandsOff = false; break;
            case ResourceAction.Clear when command.Node == default: entry.Failures.Clear(); break;
            case ResourceAction.Clear: entry.Failures.Remove(command.Node); break;
            default: break;   // an action of a newer release
        }
    }

    /// <summary>Recomputes the placements, and starts or stops each resource at most once.</summary>
    private void Advance()
    {
        if (_entries.RemoveAll(CanForgetEntry) > 0) _relations = new LegacyRelations(_entries);
        FindMembersToFence();
        Placements = LegacyPlacementRule.Decide(this);
        CancelReservations();
        _mustStop.Clear();
        foreach (var entry in _entries)
        {
            if (entry.IsHandsOff) continue;
            if (entry.LegacyPhase is LegacyPhase.Starting or LegacyPhase.Running && MustStop(entry) && !HasActiveFollowers(entry))
                entry.Stop();
            else if (entry.LegacyPhase is LegacyPhase.Idle && Placements[entry.Spec.Name].Target is { } target
                && Waits(entry, target) is null)
            {
                Start(entry, target);
            }
        }
    }

    /// <summary>Returns true if a more preferred node could run the resource after the failback delay.</summary>
    public bool MayGoBack(LegacyResourceEntry entry)
    {
        if (entry.Spec.Failback != Failback.After || entry.MovedTo is not null) return false;
        var blocked = Placements[entry.Spec.Name].Obstacles.Select(static obstacle => obstacle.Node).ToHashSet();
        return entry.Spec.Prefer.TakeWhile(node => node != entry.Owner).Any(node => Members.ContainsKey(node) && !blocked.Contains(node));
    }

    /// <summary>Returns true if the resource was removed from the configuration and cannot be running anywhere.</summary>
    private bool CanForgetEntry(LegacyResourceEntry entry) =>
        entry is { IsRemoved: true, LegacyPhase: LegacyPhase.Idle } && (Rules == 0 || entry.LostWith.Count == 0);

    private void Start(LegacyResourceEntry entry, NodeId target)
    {
        var number = _place.Era << 32 | ++_starts;
        entry.Start(target, Rules > 0 ? Math.Max(number, entry.StartNumber + 1) : number, Placements[entry.Spec.Name].Reason, Now);
        if (Rules > 0) ReserveFollowers(entry, target);
        // The followers were to stop only because it had no owner.
        if (FollowersOf(entry).Any(static follower => follower.LegacyPhase != LegacyPhase.Idle)) _mustStop.Clear();
    }

    /// <summary>Returns true if the resource is on the wrong node, has outdated settings, or follows a resource that must stop.</summary>
    private bool MustStop(LegacyResourceEntry entry)
    {
        Steps++;
        if (_mustStop.TryGetValue(entry.Spec.Name, out var known)) return known;
        return _mustStop[entry.Spec.Name] = Placements[entry.Spec.Name].Target != entry.Owner
            || entry.StartedAs != entry.StartText
            || (entry.Spec.With is { } name && Find(name) is { } with && !with.IsHandsOff
                && (with.Owner != entry.Owner || with.LegacyPhase == LegacyPhase.Stopping || MustStop(with)));
    }

    /// <summary>Returns true if a follower has to stop first.</summary>
    private bool HasActiveFollowers(LegacyResourceEntry entry) =>
        FollowersOf(entry).Any(static follower => follower.LegacyPhase != LegacyPhase.Idle && !follower.IsHandsOff);

    private IReadOnlyList<LegacyResourceEntry> CountSteps(IReadOnlyList<LegacyResourceEntry> entries)
    {
        Steps += entries.Count;
        return entries;
    }
}
