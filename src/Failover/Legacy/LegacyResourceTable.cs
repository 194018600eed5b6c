using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Legacy;

/// <summary>What is known of a member of the view.</summary>
/// <param name="Incarnation">Short boot id of its start.</param>
/// <param name="Keeper">Whether something can be started there.</param>
/// <param name="IsLeaving">It is about to leave the cluster.</param>
/// <param name="Digest">Of the resources in its file.</param>
internal sealed record MemberFacts(ulong Incarnation, KeeperState Keeper, bool IsLeaving, ulong Digest)
{
    /// <summary>Probes that fail there.</summary>
    public IReadOnlyList<string> FailedProbes { get; init; } = [];

    /// <summary>It has no keeper for anything new; what it still has is stopped in order.</summary>
    public bool IsKeeperLeaving { get; init; }

    /// <summary>Resources that run there though the cluster has not started them there; null: it has not said so yet.</summary>
    public IReadOnlyList<string>? Unmanaged { get; init; }

    /// <summary>What it can do about the power of other machines.</summary>
    public IReadOnlyList<FenceCapability> Capabilities { get; init; } = [];

    /// <summary>A watchdog resets it so long after its last feed, in milliseconds; 0: none.</summary>
    public uint Watchdog { get; init; }

    /// <summary>Exclusive resources that may be there by what this member knew before this view. Said while its keeper does not answer.</summary>
    public IReadOnlyList<string> MayHave { get; init; } = [];

    /// <summary>Somebody there has waited for long for a lock that a missing machine may have.</summary>
    public bool LocksWait { get; init; }
}

/// <summary>All resources as every member of the primary view knows them, and the transitions that follow from where each should be.</summary>
/// <remarks>
/// Invariant FAILOVER-1: a resource has at most one owner, and gets a new one only after the old one gave it back in this view, or when nobody outside the view holds anything.
/// What must never run twice also waits for who may have it and does not say so (ResourceTable.Keepers.cs, .Absent.cs), and starts when enough disks have its owner (.Disks.cs). By rules 0 the table decides as versions that know no numbers do.
/// An operation looks at each resource, node and name in a relation a few times and no more: at the limits, 500 resources and 64 nodes, that is <see cref="StepsMax"/> steps.
/// </remarks>
internal sealed partial class LegacyResourceTable
{
    private readonly List<LegacyResourceEntry> _entries = [];
    private readonly SortedSet<NodeId> _standby = [];
    private readonly Dictionary<string, bool> _mustStop = [];   // within one step
    private readonly Dictionary<ulong, IReadOnlyList<ResourceSpec>> _sections = [];   // of this node's file, by digest
    private Dictionary<NodeId, HashSet<string>> _failedProbes = [];   // as they count
    private LegacyRelations _relations = new([]);
    private ulong _starts;
    private LogPosition _place;   // where the view began

    public IReadOnlyList<LegacyResourceEntry> Entries => _entries;

    public IReadOnlySet<NodeId> Standby => _standby;

    /// <summary>Number of the rules by which it decides.</summary>
    public uint Rules { get; private set; }

    /// <summary>Where in the order it stands.</summary>
    public LogPosition Now { get; set; }

    /// <summary>What quorum says of the view.</summary>
    public QuorumState? Verdict { get; set; }

    /// <summary>Of the view; empty while there is none.</summary>
    public SortedDictionary<NodeId, MemberFacts> Members { get; } = [];

    /// <summary>How often members said something new of their probes in this view.</summary>
    public uint ProbeNews { get; private set; }

    /// <summary>It does not count yet.</summary>
    public bool HasProbeNews { get; private set; }

    /// <summary>Nobody outside the view holds anything.</summary>
    public bool IsClear { get; private set; }

    /// <summary>Whoever is outside the view and holds something is quorate by itself.</summary>
    private bool IsParted { get; set; }

    /// <summary>Another side of a cut may have it as well.</summary>
    public bool MayRunOutside(LegacyResourceEntry entry) => entry.Spec.ServesBothPartitions && IsParted && !IsClear;

    /// <summary>Of the section in force; 0: there is none yet.</summary>
    public ulong Digest { get; private set; }

    /// <summary>Where each resource should be, as decided last.</summary>
    public IReadOnlyDictionary<string, LegacyPlacement> Placements { get; private set; } = new Dictionary<string, LegacyPlacement>();

    public bool IsUnused => _entries.Count == 0 && _standby.Count == 0;

    /// <summary>How often something was looked at since the start: what an operation costs every member while the token waits.</summary>
    public long Steps { get; set; }

    /// <summary>Of one operation on 500 resources and 64 nodes, where relations have few names.</summary>
    public const int StepsMax = 100_000;

    public LegacyResourceEntry? Find(string name)
    {
        Steps++;
        return _relations.Find(name);
    }

    /// <summary>What runs with a resource, in the order of the table.</summary>
    public IReadOnlyList<LegacyResourceEntry> FollowersOf(LegacyResourceEntry entry) => Looked(_relations.FollowersOf(entry));

    /// <summary>What must not be on the node of a resource, whichever of the two says so.</summary>
    public IReadOnlyList<LegacyResourceEntry> ApartFrom(LegacyResourceEntry entry) => Looked(_relations.ApartFrom(entry));

    /// <summary>How many probes of a resource fail on a node, as it counts.</summary>
    public int FailedProbes(LegacyResourceEntry entry, NodeId node) => _failedProbes.TryGetValue(node, out var failed) ? entry.Spec.Probes.Count(failed.Contains) : 0;

    /// <summary>A section that this node's file has, or had: it takes effect where all members say that theirs is the same.</summary>
    public void Know(ulong digest, IReadOnlyList<ResourceSpec> section) => _sections[digest] = section;

    /// <summary>A primary view begins.</summary>
    /// <param name="place">Where.</param>
    /// <param name="members">What is known of each.</param>
    /// <param name="held">What the members' keepers have.</param>
    /// <param name="isClear">Nobody outside the view holds anything.</param>
    public void BeginView(LogPosition place, SortedDictionary<NodeId, MemberFacts> members, IReadOnlyList<HeldResource> held, bool isClear)
    {
        (_place, Now, _starts, IsClear, IsParted) = (place, place, 0, isClear, false);
        Members.Clear();
        foreach (var (node, facts) in members) Members.Add(node, facts);
        NoteWhoIsHere();
        ForgetDisks();
        NoteWhoIsAway();
        NoteBeside();
        NotePower();
        ProbeNews = 0;
        WeighProbes();
        TakeSection();
        var byName = held.ToLookup(static resource => resource.Name);
        foreach (var entry in _entries) Correct(entry, byName);
        Advance();
    }

    /// <summary>From here on nobody outside the view holds anything.</summary>
    public void Cleared()
    {
        IsClear = true;
        NoteClearOfMissing();
        Advance();
    }

    /// <summary>From here on whoever holds something outside the view is quorate by itself.</summary>
    public void Parted()
    {
        IsParted = true;
        Advance();
    }

    /// <summary>Changes the table as <paramref name="operation"/> says; then what follows.</summary>
    public void Apply(NodeId sender, Operation operation)
    {
        switch (operation)
        {
            case Operation.Runs runs when Find(runs.Name) is { } entry && entry.Owner == sender && entry.StartNumber == runs.StartNumber: entry.Runs(); break;
            case Operation.Ended ended when Find(ended.Name) is { } entry: Ended(sender, entry, ended); break;
            case Operation.KeeperChanged keeper when Members.TryGetValue(sender, out var facts):
                Members[sender] = facts with { Keeper = keeper.IsThere ? KeeperState.Answering : KeeperState.None, IsKeeperLeaving = false };
                if (keeper.IsThere) RunsNothing(sender);
                break;
            case Operation.KeeperLeaving when Rules > 0 && Members.TryGetValue(sender, out var facts): Members[sender] = facts with { Keeper = KeeperState.None, IsKeeperLeaving = true }; break;
            case Operation.KeeperAnswers answers when Rules > 0 && Members.ContainsKey(sender): Answer(sender, answers.Held); break;
            case Operation.Stored stored when Rules > 0: NoteStored(sender, stored.Position); break;
            case Operation.StartNumberUsed used when Rules > 0 && Find(used.Name) is { } entry && entry.Owner == sender && entry.StartNumber == used.StartNumber: StartAbove(entry, used.Highest); break;
            case Operation.RestartAnnounced away when Rules > 0 && Members.ContainsKey(sender): GoAway(sender, away.Milliseconds); break;
            case Operation.RestartLeaseEnded over when _away.TryGetValue(over.Node, out var away) && away.Incarnation == over.Incarnation: EndAway(over.Node); break;
            case Operation.Troubled troubled when Rules > 0 && Find(troubled.Name) is { } entry && entry.Owner == sender && entry.StartNumber == troubled.StartNumber: entry.Trouble = troubled; break;
            case Operation.UnmanagedFound seen when Rules > 0 && Members.ContainsKey(sender): See(sender, seen.Names); break;
            case Operation.Leaving when Members.TryGetValue(sender, out var facts):
                Members[sender] = facts with { IsLeaving = true };
                if (Rules >= PowerRules) NoteLeft(sender);
                break;
            case Operation.ConfigurationRead section when Members.TryGetValue(sender, out var facts):
                Members[sender] = facts with { Digest = section.Digest };
                TakeSection();
                break;
            case Operation.ConnectivityReport probed when Members.TryGetValue(sender, out var facts):
                Members[sender] = facts with { FailedProbes = probed.Failed };
                (ProbeNews, HasProbeNews) = (ProbeNews + 1, true);
                break;
            case Operation.ApplyConnectivity weigh when weigh.ReportCount == ProbeNews: WeighProbes(); break;
            case Operation.FailbackDue due when Find(due.Name) is { } entry && entry.StartNumber == due.StartNumber: entry.IsFailbackDue = true; break;
            case Operation.ResetFailures forgive when Find(forgive.Name) is { } entry && entry.StartNumber == forgive.StartNumber: Forgive(entry); break;
            case Operation.ResourceCommand act when Find(act.Name) is { } entry: Act(entry, act); break;
            case Operation.Standby standby when standby.IsOn: _standby.Add(standby.Node); break;
            case Operation.Standby standby: _standby.Remove(standby.Node); break;
            case Operation.ConfirmDown down when Rules == 0 && !Members.ContainsKey(down.Node): Confirm(down.Node); break;
            case Operation.ConfirmAbsence absence when Rules > 0 && !Members.ContainsKey(absence.Node) && absence.AbsenceId == MissingSince(absence.Node): Confirm(absence.Node, absence.IsPermanent); break;
            default:
                if (Rules >= PowerRules && Members.ContainsKey(sender)) ApplyPower(sender, operation);
                break;   // else it is about something that has changed since it was said
        }

        if (operation is Operation.ResourceCommand or Operation.Standby or Operation.ConfirmAbsence) AwaitDisks();   // an operator's word
        Advance();
    }

    private void WeighProbes() => (_failedProbes, HasProbeNews) = (Members.ToDictionary(static member => member.Key, static member => member.Value.FailedProbes.ToHashSet()), false);

    /// <summary>What all members of the view have in their files takes effect. Until then the section in force goes on, whatever the files say.</summary>
    private void TakeSection()
    {
        var digest = Members.Values.First().Digest;
        if (digest == Digest || Members.Values.Any(member => member.Digest != digest)) return;
        var isFirst = Digest == 0;
        Digest = digest;
        List<LegacyResourceEntry> next = [];
        foreach (var spec in _sections[digest])   // this node said so itself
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

    private void Ended(NodeId sender, LegacyResourceEntry entry, Operation.Ended ended)
    {
        if (Rules > 0 && IsAnswering(sender)) entry.LostWith.Remove(sender);   // it was an older start; whose keeper has not answered may have a later one
        ForgetBeside(sender, entry.Spec.Name);
        if (entry.Owner != sender || entry.StartNumber != ended.StartNumber) return;
        entry.LetGo();
        entry.IsFree = !ended.LeaseEnded;
        if (!ended.HasFailed || ended.LeaseEnded || !Members.TryGetValue(sender, out var facts)) return;
        var count = entry.Failures.TryGetValue(sender, out var before) ? before.Count : 0;
        entry.Failures[sender] = new ResourceFailure(facts.Incarnation, count + 1, ended.Reason);
        if (Rules == 0 || !entry.IsFailedOn(sender)) return;
        entry.ForgetMove(sender);
        _relations.FirstOf(entry).ForgetMove(sender);   // all that runs together leaves that node
    }

    /// <summary>Its failures have stood for long enough. What runs with something is tried again beside that, and does not take it along to other nodes.</summary>
    private void Forgive(LegacyResourceEntry entry)
    {
        if (Rules >= ProtocolVersions.V3 && entry is { LegacyPhase: LegacyPhase.Idle, Spec.With: not null } && _relations.FirstOf(entry).Owner is { } beside) entry.Failures.Remove(beside);
        else entry.Failures.Clear();
    }

    private static void Act(LegacyResourceEntry entry, Operation.ResourceCommand act)
    {
        switch (act.Action)
        {
            case ResourceAction.Move:
                entry.MovedTo = act.Node == default ? null : act.Node;
                entry.Failures.Remove(act.Node);
                break;
            case ResourceAction.Start: entry.IsStopped = false; break;
            case ResourceAction.Stop: entry.IsStopped = true; break;
            case ResourceAction.Hold: entry.IsHandsOff = true; break;
            case ResourceAction.Release: entry.IsHandsOff = false; break;
            case ResourceAction.Clear when act.Node == default: entry.Failures.Clear(); break;
            case ResourceAction.Clear: entry.Failures.Remove(act.Node); break;
            default: break;   // of a newer version
        }
    }

    /// <summary>Takes every step that is possible now. A step can make another one possible: it ends because each resource goes through at most one start or stop.</summary>
    private void Advance()
    {
        if (_entries.RemoveAll(IsForgotten) > 0) _relations = new LegacyRelations(_entries);
        NoteWhoGoes();
        Placements = LegacyPlacementRule.Decide(this);
        ForgetPromises();
        _mustStop.Clear();
        foreach (var entry in _entries)
        {
            if (entry.IsHandsOff) continue;
            if (entry.LegacyPhase is LegacyPhase.Starting or LegacyPhase.Running && MustStop(entry) && !HasFollowers(entry)) entry.Stop();
            else if (entry.LegacyPhase is LegacyPhase.Idle && Placements[entry.Spec.Name].Target is { } target && Waits(entry, target) is null) Start(entry, target);
        }
    }

    /// <summary>A dearer node could run it, and it goes there when that one has been here for long enough.</summary>
    public bool MayGoBack(LegacyResourceEntry entry)
    {
        if (entry.Spec.Failback != Failback.After || entry.MovedTo is not null) return false;
        var blocked = Placements[entry.Spec.Name].Obstacles.Select(static obstacle => obstacle.Node).ToHashSet();
        return entry.Spec.Prefer.TakeWhile(node => node != entry.Owner).Any(node => Members.ContainsKey(node) && !blocked.Contains(node));
    }

    /// <summary>It is not in the configuration any more, and nobody can have it.</summary>
    private bool IsForgotten(LegacyResourceEntry entry) => entry is { IsRemoved: true, LegacyPhase: LegacyPhase.Idle } && (Rules == 0 || entry.LostWith.Count == 0);

    private void Start(LegacyResourceEntry entry, NodeId target)
    {
        var number = _place.Era << 32 | ++_starts;
        entry.Start(target, Rules > 0 ? Math.Max(number, entry.StartNumber + 1) : number, Placements[entry.Spec.Name].Reason, Now);
        if (Rules > 0) NoteGiven(entry, target);
        if (FollowersOf(entry).Any(static follower => follower.LegacyPhase != LegacyPhase.Idle)) _mustStop.Clear();   // they had to stop because it ran nowhere
    }

    /// <summary>It is not where it should be, not what it should be, or the resource it runs with goes.</summary>
    private bool MustStop(LegacyResourceEntry entry)
    {
        Steps++;
        if (_mustStop.TryGetValue(entry.Spec.Name, out var known)) return known;
        return _mustStop[entry.Spec.Name] = Placements[entry.Spec.Name].Target != entry.Owner
            || entry.StartedAs != entry.StartText
            || (entry.Spec.With is { } name && Find(name) is { } with && !with.IsHandsOff && (with.Owner != entry.Owner || with.LegacyPhase == LegacyPhase.Stopping || MustStop(with)));
    }

    /// <summary>Something that runs with it has to stop first.</summary>
    private bool HasFollowers(LegacyResourceEntry entry) => FollowersOf(entry).Any(static follower => follower.LegacyPhase != LegacyPhase.Idle && !follower.IsHandsOff);

    private IReadOnlyList<LegacyResourceEntry> Looked(IReadOnlyList<LegacyResourceEntry> entries)
    {
        Steps += entries.Count;
        return entries;
    }
}
