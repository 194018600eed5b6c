using Membership.Failover.Activity;
using Membership.Failover.Fencing;
using Membership.Failover.Lifecycle;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Failover.Table;

/// <summary>
/// Plays an event through on a private copy of the resource table, by the real rules. Starts, stops and probes on members succeed,
/// unless the table knows better: a member is not ready, a stop has failed, a probe fails or a keeper is silent.
/// </summary>
internal sealed class TableSimulation(ResourceTable table, QuorumState quorum)
{
    /// <summary>A group starts in one round per link of its <c>with</c> chain. A chain longer than this counts as not started.</summary>
    private const int RoundsMax = 16;

    private TableState State { get; } = AssumePassingProbes(table.State);

    private NodeEvidence Nodes => table.State.Nodes;

    /// <summary>Forms a view of these members and lets everything come to rest. Returns the fencing that this assumes.</summary>
    public List<FencingForecast> Regroup(IReadOnlyCollection<NodeId> members)
    {
        NodeId[] lost = [.. State.Members.Keys.Except(members)];
        ReportingMember[] reports = [.. members.Order().Select(CreateReport)];
        var version = State.Activity.ProtocolVersion;
        var ranks = quorum.NodesQuorateAlone.ToDictionary(static node => node, node => new RankRule(State).GetRank(node));
        var stopped = State.Catalog.Entries.Where(IsStoppedByHand).Select(static entry => (entry.Holder, entry.Record.Trouble)).ToList();
        table.BeginView(new LogPosition(table.Position.Era + 1, 0), reports, earlierLeasesExpired: false, version);
        foreach (var (holder, trouble) in stopped)
        {
            if (holder is { } node && trouble is not null) table.Apply(node, trouble);
        }

        // The members have the witness's votes now, so they have missed no grant since any record.
        foreach (var grant in State.Catalog.CopyTable.Records.Values.Select(static entry => entry.Record.WitnessGrant).Distinct().ToList())
        {
            if (quorum.WitnessGranted) table.Apply(members.Min(), new Operation.WitnessHistory(grant));
        }

        foreach (var node in table.GetAwaitedGraces().Keys) AbsenceEvidence.OnGraceEnded(State.Activity, node);
        foreach (var instance in State.Activity.Instances)
        {
            foreach (var node in instance.GetNodesInDoubt(DoubtCause.LostGrant))
                AbsenceEvidence.OnResourceGraceEnded(State.Activity, instance, node);
        }

        AnswerProbes();
        ExpireLeases();
        List<FencingForecast> fenced = [];
        foreach (var node in lost)
        {
            if (PredictFencing(node, ranks) is not { } fencing) continue;
            fenced.Add(fencing);
            if (fencing.Executor is null) AbsenceEvidence.OnWatchdogExpired(State.Activity, node, table.GetAbsenceId(node));
            else AbsenceEvidence.OnConfirmedDown(State.Activity, node, table.GetAbsenceId(node), isPermanent: false);
        }

        if (fenced.Count > 0) ExpireLeases();
        ComeToRest();
        return fenced;
    }

    /// <summary>Lets the leases of absent nodes expire.</summary>
    public void ExpireLeases()
    {
        if (quorum.NodesQuorateAlone.All(node => Nodes.IsMember(node) || Nodes.IsAccountedFor(node))) table.OnEarlierLeasesExpired();
        else table.OnIndefinitePartition();
    }

    /// <summary>Lets all members read a configuration, and everything come to rest.</summary>
    public void Configure(IReadOnlyList<ResourceSpec> file)
    {
        var resources = ResourceSpec.ForVersion(file, State.Activity.ProtocolVersion);
        var digest = ResourceSpecCodec.Digest(resources);
        table.AddConfiguration(digest, resources);
        foreach (var (node, member) in State.Members.ToArray()) State.Members[node] = member with { Digest = digest };
        var mistaken = ListCopiesOfRivals().ToList();
        ForgetFindingsAboutOldSettings(resources);
        table.ActivateAgreedConfiguration();

        // With its new settings, the next probe no longer takes the rival for the instance.
        foreach (var (instance, node) in mistaken.Except(ListCopiesOfRivals()).ToList()) instance.EndDoubt(node, DoubtCause.Unmanaged);
        table.Advance();
        ComeToRest();
    }

    /// <summary>Lets the interfaces of some addresses lose their carrier on a member, and everything come to rest.</summary>
    public void LoseCarrier(NodeId node, IReadOnlyList<string> addresses)
    {
        if (!State.Members.TryGetValue(node, out var member)) return;
        State.Members[node] = member.WithNotReady(
            [.. member.ListNotReady(), .. addresses.Select(static name => new NotReadyResource(name, NotReadyCause.NoCarrier))]);
        foreach (var instance in addresses.Select(State.Activity.Find).OfType<InstanceActivity>())
        {
            if (!instance.IsHeld && instance.FindGrant(node) is { } grant)
                KeeperEvidence.OnEnded(State.Activity, instance, node, grant.Number, hasLeaseEnded: false);
        }

        table.Advance();
        ComeToRest();
    }

    /// <summary>Applies an operator command, and lets everything come to rest.</summary>
    public void Apply(Operation command)
    {
        table.Apply(State.Members.Keys.First(), command);
        ComeToRest();
    }

    /// <summary>Ends the doubts that only wait for a probe on a member, as if those probes had found nothing new.</summary>
    public bool AnswerProbes()
    {
        var hasAnswered = false;
        foreach (var instance in State.Activity.Instances.Where(static instance => !instance.IsHeld))
        {
            foreach (var node in instance.GetNodesInDoubt(DoubtCause.NotProbed).Where(Nodes.IsAnswering))
            {
                // A keeper probes only what it does not hold.
                if (instance.FindGrant(node) is { Phase: not GrantPhase.Reserved }) continue;
                if (State.Members[node].NotReady?.GetValueOrDefault(instance.Name) == NotReadyCause.ProbeFails) continue;
                ProbeEvidence.SkipProbe(instance, node);
                hasAnswered = true;
            }
        }

        return hasAnswered;
    }

    /// <summary>The keepers check new settings again, and the table forgets the failures of an instance that has not come up.</summary>
    private void ForgetFindingsAboutOldSettings(IReadOnlyList<ResourceSpec> resources)
    {
        HashSet<string> redefined = [];
        foreach (var spec in resources)
        {
            if (State.Catalog.Find(spec.Name) is not { } entry || (entry.Spec.Type, entry.Spec.Settings) == (spec.Type, spec.Settings))
                continue;
            redefined.Add(spec.Name);
            if (!entry.IsRunning) InstanceEvents.OnResetFailures(State.Catalog, entry);
        }

        foreach (var (node, member) in State.Members.ToArray())
            State.Members[node] = member.WithNotReady(
                [.. member.ListNotReady().Where(each => each.Cause == NotReadyCause.StateUnwritable || !redefined.Contains(each.Name))]);
    }

    /// <summary>Returns the unmanaged copies that really are another instance with a common claim.</summary>
    private IEnumerable<(InstanceActivity Instance, NodeId Node)> ListCopiesOfRivals() =>
        from instance in State.Activity.Instances
        from node in instance.GetNodesInDoubt(DoubtCause.Unmanaged)
        where Rivals.ListByClaim(State.Activity, instance).Any(rival => rival.Instance.FindGrant(node) is not null)
        select (instance, node);

    /// <summary>A node that is not a member yet joins with a keeper that holds nothing, and with the active configuration.</summary>
    private ReportingMember CreateReport(NodeId node)
    {
        if (!State.Members.TryGetValue(node, out var status))
        {
            var joining = new MemberReport(KeeperState.Answering, false, State.Digest, []) { Records = table.RememberRecords(node) };
            return new ReportingMember(node, ulong.MaxValue, joining);
        }

        var held =
            from entry in State.Catalog.Entries
            from grant in entry.Activity.Grants
            where grant.Node == node && grant.Phase != GrantPhase.Reserved
            select new HeldResource(node, entry.Name, grant.Number, grant.Phase == GrantPhase.Running);

        // Without this node, the others may agree on a file that it has not read. The forecast then keeps the active configuration.
        var digest = table.HasConfiguration(status.Digest) ? status.Digest : State.Digest;
        var report = new MemberReport(Nodes.Members[node], status.IsLeaving, digest, [.. held])
        {
            FailedProbes = status.ReportedFailedProbes,
            Capabilities = State.Fencing.Capabilities.GetValueOrDefault(node, []),
            Watchdog = State.Fencing.Records.Find(node)?.Watchdog ?? 0,
            LocksWait = State.Fencing.LockWaiters.Contains(node),
            FencingRequests = State.Fencing.Requests.GetValueOrDefault(node, []),
            KeeperSession = Nodes.Keepers[node].Session,
            NotReady = status.ListNotReady(),
            Attributes = status.Attributes,
            Copies = State.Catalog.CopyTable.Reports.GetValueOrDefault(node, []),
            Records = table.RememberRecords(node),
        };
        return new ReportingMember(node, Nodes.Keepers[node].Incarnation, report);
    }

    /// <summary>Completes everything that is under way, including failbacks that are only waiting for their delay.</summary>
    public void ComeToRest()
    {
        CompleteTransitions();
        var failbacks = State.Catalog.Entries.Where(entry => entry.IsRunning && InstanceEvents.MayFailBack(Nodes, entry)).ToList();
        if (failbacks.Count == 0) return;
        foreach (var entry in failbacks) entry.Record.IsFailbackDue = true;
        table.Advance();
        CompleteTransitions();
    }

    private void CompleteTransitions()
    {
        // The copies of an OCF agent with roles act one after another.
        var rounds = RoundsMax
            + (CopySimulation.RoundsPerCopy * State.Catalog.Entries.Count(static each => each.Spec.Replication is not null));
        for (var round = 0; round < rounds
            && (AnswerProbes() | CompleteOneRound() | CopySimulation.CompleteOneRound(State.Catalog)); round++)
            table.Advance();
    }

    private bool CompleteOneRound()
    {
        var hasChanged = false;
        foreach (var entry in State.Catalog.Entries)
        {
            if (!entry.Activity.IsHeld && IsStoppedByHand(entry)) hasChanged |= NoticeStop(entry);
            foreach (var grant in entry.Activity.Grants.Where(grant => WillComplete(entry.Activity, grant)).ToList())
            {
                if (grant.IsStopping || LacksMount(entry, grant)) End(entry, grant.Node, grant.Number);
                else InstanceEvents.OnRunning(entry, grant.Node, grant.Number);
                if (grant.ContinuedNumber > 0 && Succession.FindFormerName(State.Catalog, entry) is { } former)
                    End(former, grant.Node, grant.ContinuedNumber);
                hasChanged = true;
            }
        }

        return hasChanged;
    }

    private static bool IsStoppedByHand(InstanceEntry entry) => entry.Record.Trouble is { Trouble: Trouble.StoppedOnHold };

    /// <summary>After a release, the keeper treats an instance that was stopped by hand as one that has just ended.</summary>
    private bool NoticeStop(InstanceEntry entry)
    {
        if (entry is not { Holder: { } node, Record.Trouble: { } trouble } || !Nodes.IsAnswering(node)) return false;
        if (entry.Spec.Capabilities.AwaitsStopAfterFailure) entry.Record.Trouble = trouble with { Trouble = Trouble.Stopping };
        else End(entry, node, trouble.StartNumber);
        return true;
    }

    /// <summary>Returns true for a grant that its node would decline.</summary>
    private bool LacksMount(InstanceEntry entry, in Grant grant) =>
        grant is { ContinuedNumber: 0, GrantedAt: not null } && !entry.Activity.HasDoubt(grant.Node, DoubtCause.Unmanaged)
        && StartConditions.FindInactiveMount(State.Catalog, entry, grant.Node) is not null;

    private bool WillComplete(InstanceActivity instance, in Grant grant) =>
        (Nodes.IsAnswering(grant.Node) || State.Members[grant.Node].IsKeeperLeaving)
        && (grant.Phase == GrantPhase.Stopping || (grant.Phase == GrantPhase.Starting && !instance.IsOutdated(grant)));

    private void End(InstanceEntry entry, NodeId node, ulong number)
    {
        // What a probe has found of an heir on that node was this instance.
        if (entry.Activity.IsReplaced && entry.Record.AbandonedNumber != number)
        {
            foreach (var heir in Succession.ListHeirs(State.Catalog, entry)) heir.Activity.EndDoubt(node, DoubtCause.Unmanaged);
        }

        InstanceEvents.OnEnded(State.Catalog, entry, node, new Operation.Ended(entry.Name, number, false, false, ""));
    }

    /// <summary>Returns how the cluster would fence a lost node, or null if it would need an operator or no fencing.</summary>
    private FencingForecast? PredictFencing(NodeId node, Dictionary<NodeId, NodeRank> ranksOfPair)
    {
        var policy = State.CreateFencingPolicy(quorum);
        if (policy.GetOutlook(node) is not { IsEnough: true } outlook) return null;
        var executor = outlook.Kind == FencingOutlookKind.InProgress ? (outlook.Member, true) : FindExecutor(policy, node);
        var watchdog = policy.GetWatchdogWait(node);
        if (executor is null && watchdog is null) return null;
        return new FencingForecast(node, FindInstancesWaitingFor(policy, node))
        {
            Executor = executor?.Member,
            IsUntested = watchdog is null && executor is { IsTested: false },
            Turn = executor is { Member: var member } && ranksOfPair.TryGetValue(node, out var peer)
                && ranksOfPair.GetValueOrDefault(member) is var own
                ? policy.GetTurnOfPair(member, node, new PairRanks(own, peer), own)
                : 0,
            WatchdogWait = watchdog,
        };
    }

    /// <summary>A member that has not queried the devices yet counts only as long as no other member has found them failing.</summary>
    private static (NodeId Member, bool IsTested)? FindExecutor(FencingPolicy policy, NodeId node)
    {
        if (policy.GetNeed(node) != FencingNeed.Off) return null;
        var members = policy.GetExecutors(node).ToList();
        var able = members.FindAll(static member => member.Capability is { MayFence: true, DevicesRespond: true });
        if (able.FindIndex(static member => member.Capability.WasQueried) is >= 0 and var tested) return (able[tested].Member, true);
        return able.Count > 0 && members.TrueForAll(static member => member.Capability.DevicesRespond) ? (able[0].Member, false) : null;
    }

    /// <summary>Returns the instances that wait for the node, and those that start with or after them.</summary>
    private List<string> FindInstancesWaitingFor(FencingPolicy policy, NodeId node)
    {
        var waiting = State.Catalog.Entries.Where(entry => entry.IsWaiting && policy.IsWaitingFor(entry.Activity, node)).ToList();
        var others = State.Catalog.Entries.Where(static entry => entry.Holder is null).Except(waiting).ToList();
        for (var next = 0; next < waiting.Count; next++)
        {
            var first = waiting[next].Instance;
            waiting.AddRange(others.Where(Follows));
            others.RemoveAll(Follows);

            bool Follows(InstanceEntry entry) => entry.Instance.Leader == first || entry.Instance.Dependencies.Contains(first);
        }

        return waiting.ConvertAll(static entry => entry.Name);
    }

    private static TableState AssumePassingProbes(TableState state)
    {
        state.AssumesProbesPass = true;
        return state;
    }
}
