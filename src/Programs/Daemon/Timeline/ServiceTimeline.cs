using System.Globalization;
using Membership.Configuration;
using Membership.Failover;
using Membership.Links;
using Membership.Requests;

namespace Membership.Daemon.Timeline;

/// <summary>Follows each service: its changes of state, its failures, and its outages with their causes. Not thread-safe.</summary>
/// <param name="current">The active configuration, used for node names.</param>
/// <param name="membership">The departures of nodes, and this node's interruptions.</param>
internal sealed class ServiceTimeline(CurrentConfiguration current, MembershipTimeline membership, TimelineMemory memory)
{
    /// <summary>The time within which an owner repeats the troubles of its resources in a new view.</summary>
    private static readonly TimeSpan TroubleReportTime = TimeSpan.FromSeconds(2);

    private readonly Dictionary<string, TrackedResource> _resources = new(StringComparer.Ordinal);
    private readonly List<AppliedOperation> _applied = [];   // since the previous primary state
    private IReadOnlyList<ResourceStatus> _latest = [];
    private IReadOnlyList<ResourceSpec> _specs = [];
    private ColocationGroups? _groups;   // of the latest resources, once they have been needed
    private ulong _sectionDigest;        // digest of the active resources section; 0 until the first state arrives
    private ulong? _era;                 // of the previous primary state
    private bool _isPrimary;

    /// <summary>Returns the events for everything that changed since the previous resource state.</summary>
    public IReadOnlyList<ClusterEvent> OnState(FailoverState state, Instant at)
    {
        _applied.AddRange(state.Applied);
        foreach (var tracked in _resources.Values) tracked.Record = Advance(tracked.Record, at);
        _isPrimary = state.IsPrimary;
        if (!state.IsPrimary) return [];
        var isNewEra = state.Position.Era != _era;
        if (isNewEra) membership.OnEraBegan(at);
        (_latest, _groups) = (state.Resources, null);
        NoteFailures(at);
        var causes = new OutageCauseFinder(at, _resources, membership, current)
        {
            Ends = _applied.Where(static each => each.Operation is Operation.Ended)
                .Select(static each => (each.Sender, Report: (Operation.Ended)each.Operation))
                .ToLookup(static end => end.Report.Name, StringComparer.Ordinal),
            Resources = state.Resources,
            IsNewEra = isNewEra,
        };
        NoteSuspensions(causes, at);
        List<ClusterEvent> events = DetectSectionChange(state, at) is { } change ? [change] : [];
        foreach (var resource in state.Resources) Update(resource, state, causes, at, events);
        if (_resources.Count > state.Resources.Count) events.AddRange(DropRemovedResources(state, at));
        if (isNewEra) membership.ForgetReturnedNodes();
        _applied.Clear();
        _era = state.Position.Era;
        return events;
    }

    /// <summary>Returns the recoveries that were held back and have not been contradicted. Called periodically.</summary>
    public IReadOnlyList<ClusterEvent> ConfirmRecoveries(Instant now)
    {
        List<ClusterEvent> events = [];
        foreach (var tracked in _resources.Values)
        {
            if (tracked.Unconfirmed is not var (resource, at) || now - at < TroubleReportTime) continue;
            EndOutage(tracked, resource, at, isLate: false, events);
            tracked.Unconfirmed = null;
            Believe(tracked, resource, at);
        }

        return events;
    }

    public IReadOnlyDictionary<string, ServiceRecord> GetRecords(Instant now) =>
        _resources.ToDictionary(static each => each.Key, each => Advance(each.Value.Record, now), StringComparer.Ordinal);

    private ServiceRecord Advance(ServiceRecord record, Instant now) => _isPrimary ? record.AdvanceTo(now) : record with { At = now };

    /// <summary>Runs before any resource is updated, because the failure of one explains the outages of its group.</summary>
    private void NoteFailures(Instant at)
    {
        foreach (var resource in _latest)
        {
            var name = resource.Spec.Name;
            if (!_resources.TryGetValue(name, out var tracked)) tracked = _resources[name] = memory.Resume(resource, at);
            tracked.Record = tracked.Record.CountFailures(resource, _applied);
        }

        foreach (var failing in _applied.Select(static each => each.Operation).OfType<Operation.Failing>())
        {
            _resources.GetValueOrDefault(failing.Name)?.Failing =
                (failing.StartNumber, at + TimeSpan.FromMilliseconds(-failing.Milliseconds), at);
        }
    }

    /// <summary>The table does not know that a keeper has frozen a resource. The owner reports it when the resource resumes.</summary>
    private void NoteSuspensions(OutageCauseFinder causes, Instant at)
    {
        foreach (var (owner, operation) in _applied)
        {
            if (operation is not Operation.Resumed resumed) continue;
            foreach (var tracked in resumed.Names.Select(_resources.GetValueOrDefault).OfType<TrackedResource>())
            {
                if (tracked.Serving is { } served && served.Owner == owner)
                {
                    var since = at + TimeSpan.FromMilliseconds(-resumed.Milliseconds);
                    (tracked.Serving, tracked.Recorded, tracked.Outage) = (null, null, new Outage
                    {
                        Interrupted = served,
                        From = NameOf(owner),
                        Since = tracked.LimitBeginning(since),
                        Cause = causes.DescribeLeaseExpiry(owner, since, "suspended"),
                    });
                }

                tracked.Outage?.WasSuspended = true;
            }
        }
    }

    private ClusterEvent.Reconfigured? DetectSectionChange(FailoverState state, Instant at)
    {
        if (state.ConfigurationDigest == _sectionDigest) return null;
        var (isFirst, before) = (_sectionDigest == 0, _specs);
        (_sectionDigest, _specs) =
            (state.ConfigurationDigest,
                [.. state.Resources.Where(static resource => !resource.IsRemoved).Select(static resource => resource.Spec)]);
        return isFirst ? null : new ClusterEvent.Reconfigured(at, [.. ChangedResourceSettings.Compare(current.Value, before, _specs)])
        {
            Id = string.Create(CultureInfo.InvariantCulture, $"section {state.ConfigurationDigest:x16}"),
        };
    }

    private void Update(ResourceStatus resource, FailoverState state, OutageCauseFinder causes, Instant at, List<ClusterEvent> events)
    {
        var tracked = _resources[resource.Spec.Name];
        if (HoldBack(tracked, resource, state, at)) return;
        var isLate = WasDecidedElsewhere(tracked, resource, state, at);
        var hasChangedUnseen = resource.StartNumber != tracked.Previous.StartNumber || resource.State switch
        {
            ResourceState.Running => tracked.Outage is not null,
            ResourceState.Unknown => false,
            ResourceState.Stopped or ResourceState.Failed => tracked.Serving is not null,
            _ => tracked.Serving is not null && state.PreviousEra > _era,
        };
        if (isLate && hasChangedUnseen)
            (tracked.Serving, tracked.Outage) = (null, new Outage { From = NameOf(tracked.Serving?.Owner) ?? tracked.Outage?.From });
        else if (resource.State != ResourceState.Running) UpdateOutage(tracked, resource, causes, at);

        // A start that has completed during an interruption ends the outage at an unknown time.
        if ((tracked.Previous.State, resource.State) is (ResourceState.Starting, ResourceState.Running) && state.Position.Era != _era
            && membership.WasBlindAt(null, at))
            tracked.Outage?.Since = null;
        if (!isLate) AddFailures(tracked, resource, at, events);
        var situation = ResourceSituation.Of(resource);
        if (resource.State == ResourceState.Running) EndOutage(tracked, resource, at, isLate, events);
        else if (situation.IsTransition && tracked.Outage is { IsRetrying: true } retried)
        {
            if (resource.State != ResourceState.Starting) retried.PendingStart = null;
            else if (retried.PendingStart?.Id != situation.GetId(resource)) retried.PendingStart = CreateChange(resource, retried, at);
        }
        else if (situation != tracked.Recorded)
        {
            events.Add(CreateChange(resource, tracked.Outage, at) with { IsLate = isLate });
            tracked.Recorded = situation;
        }

        if (tracked.Outage is { } outage && !situation.IsTransition)
            (outage.IsRetrying, outage.PendingStart) = (resource.State == ResourceState.Failed, null);
        Believe(tracked, resource, at);
    }

    private static void Believe(TrackedResource tracked, ResourceStatus resource, Instant at)
    {
        tracked.Outage?.WasUnwanted |= !resource.IsOut;
        var since = tracked.Outage is { WasUnwanted: false, Since: { } began } ? began : tracked.Record.DownSince ?? at;
        (tracked.Previous, tracked.Record) =
            (resource, tracked.Record.WithState(resource.State) with { DownSince = resource.IsOut ? since : null });
    }

    /// <summary>Returns true if the resource may only seem to run, because the table has lost what it knew about it.</summary>
    private bool HoldBack(TrackedResource tracked, ResourceStatus resource, FailoverState state, Instant at)
    {
        (var unconfirmed, tracked.Unconfirmed) = (tracked.Unconfirmed, null);
        if (resource.State != ResourceState.Running || tracked.Recorded is null or { State: ResourceState.Running }) return false;

        // Whatever a restarting daemon has left on its node counts as running, even if it had not finished starting.
        if (resource.Code == ReasonCodes.DaemonRestarting) return true;

        // Each view begins without the troubles, and the owners then report them again.
        var wasTroubled = resource.StartNumber == tracked.Previous.StartNumber && tracked.Previous.Code is ReasonCodes.ExternalRestart
            or ReasonCodes.FailedAndStopping or ReasonCodes.ForeignMaster or ReasonCodes.HeldCheckFails or ReasonCodes.HeldNotRunning
            or ReasonCodes.StatusUnknown;
        if (wasTroubled && (unconfirmed is not null || state.Position.Era != _era)) tracked.Unconfirmed = (resource, unconfirmed?.At ?? at);
        return tracked.Unconfirmed is not null;
    }

    /// <summary>Returns true if the status may date from a primary view without this daemon, so that its time is not known.</summary>
    private bool WasDecidedElsewhere(TrackedResource tracked, ResourceStatus resource, FailoverState state, Instant at)
    {
        if (state.Position.Era == _era) return false;

        // The upper half of a start number is the era of the start.
        var startEra = resource.StartNumber >> 32;
        if (startEra > (_era ?? 0) && startEra < state.Position.Era) return true;
        var (before, situation) = (tracked.Previous, ResourceSituation.Of(resource));
        if (state.PreviousEra > _era && (resource.StartNumber, situation) != (before.StartNumber, ResourceSituation.Of(before)))
            return true;
        if (_era is not null && !membership.HasRegainedQuorum(at)) return false;
        return !situation.IsTransition || CountFailures(resource) > CountFailures(before);
    }

    /// <summary>Begins an outage if the resource was serving, or brings the cause of the current one up to date.</summary>
    private void UpdateOutage(TrackedResource tracked, ResourceStatus resource, OutageCauseFinder causes, Instant at)
    {
        if (ResourceSituation.MayServe(resource)) return;
        if (tracked.Serving is { } served)
        {
            // The report of failing checks comes just before the trouble or the end that it belongs to.
            if (at - tracked.Failing?.ReportedAt > TroubleReportTime) tracked.Failing = null;

            // An unmanaged copy passes through the state "starting" when it is adopted, without being interrupted.
            var isAdopted = served.Code == ReasonCodes.Unmanaged && (resource.Owner ?? resource.Wanted) == served.Owner;
            tracked.Outage = isAdopted
                ? new Outage()
                : new Outage { Interrupted = served, From = NameOf(served.Owner), Since = at, Cause = causes.Find(resource, served) };
            tracked.Serving = null;
        }

        var outage = tracked.Outage ??= new Outage();
        if (outage.Interrupted is not { } interrupted) return;
        outage.Cause = causes.Refine(outage.Cause, interrupted);
        outage.WasSuspended |= resource.Code == ReasonCodes.KeeperSilent;
        if (outage.Cause.IsUndated) outage.Since = null;
        var failingSince = tracked.Failing?.StartNumber == interrupted.StartNumber ? tracked.Failing?.Since : null;
        foreach (var since in (ReadOnlySpan<Instant?>)[outage.Cause.Since, failingSince])
        {
            if (since < outage.Since) outage.Since = tracked.LimitBeginning(since);
        }
    }

    /// <summary>Adds an event for the failure that ended service, and for the first failed start on each node in an outage.</summary>
    private void AddFailures(TrackedResource tracked, ResourceStatus resource, Instant at, List<ClusterEvent> events)
    {
        var (name, previous) = (resource.Spec.Name, tracked.Previous);
        foreach (var (id, failure) in resource.Failures)
        {
            var count = failure.Count - (previous.Failures.FirstOrDefault(before => before.Key == id).Value?.Count ?? 0);
            if (count <= 0) continue;
            var node = current.GetDisplayName(id);
            var outage = tracked.Outage?.Interrupted?.StartNumber == previous.StartNumber ? null : tracked.Outage;
            if (outage is not null)
            {
                outage.FailedStartCount += count;
                if (outage.FailedStartNodes.Contains(node)) continue;
                outage.FailedStartNodes.Add(node);
            }

            events.Add(new ClusterEvent.ServiceFailed(at, name, node, failure.Reason, IsFailedStart: outage is not null)
            {
                Id = string.Create(CultureInfo.InvariantCulture, $"{name} {previous.StartNumber:x} {id} failure"),
                Series = FindSeries(name),
            });
        }
    }

    private void EndOutage(TrackedResource tracked, ResourceStatus resource, Instant at, bool isLate, List<ClusterEvent> events)
    {
        var (situation, outage) = (ResourceSituation.Of(resource), tracked.Outage);

        // A node that returns within the grace has never stopped the resource. If it has suspended it, it reports that next.
        var hasKeptRunning = outage is { WasSuspended: false, Interrupted: { } before }
            && outage.Cause.Code is not (OutageCause.Failed or OutageCause.External)
            && (before.Owner, before.StartNumber) == (resource.Owner, resource.StartNumber) && resource.Code != ReasonCodes.Unmanaged;
        if (situation != tracked.Recorded)
        {
            if (outage is null || hasKeptRunning) outage = new Outage { From = NameOf(tracked.Serving?.Owner) };
            if (outage.PendingStart is { } start) events.Add(start);
            events.Add(CreateChange(resource, outage, at) with { IsLate = isLate });
        }

        if (tracked.Serving is null && !hasKeptRunning)
            (tracked.ServingSince, tracked.Failing) = (isLate || outage?.Since is null ? null : at, null);
        (tracked.Recorded, tracked.Serving, tracked.Outage) = (situation, resource, null);
    }

    private ClusterEvent.ServiceChanged CreateChange(ResourceStatus resource, Outage? outage, Instant at)
    {
        if (outage is { Cause.Code: OutageCause.Failed or StopCodes.Leader }) outage.FailedService ??= FindFailedMember(resource, outage);
        return new ClusterEvent.ServiceChanged(at, resource, NameOf(resource.Owner))
        {
            Id = ResourceSituation.Of(resource).GetId(resource),
            Series = outage?.FailedService is { } failed ? FindSeries(failed) : null,
            From = outage?.From,
            Cause = outage?.Cause ?? OutageCause.None,
            DownSince = outage?.Since,
            FailedStartCount = outage?.FailedStartCount ?? 0,
            FailedStartNodes = [.. outage?.FailedStartNodes ?? []],
        };
    }

    /// <summary>Returns the member of the group that has failed last, if that was during the outage or it is still down for it.</summary>
    private string? FindFailedMember(ResourceStatus resource, Outage outage)
    {
        var groups = _groups ??= new ColocationGroups(_latest);
        var head = groups.FindHead(resource);
        return groups.ListFollowers(head).Append(head).Select(each => _resources[each.Spec.Name])
            .Where(each => !each.Record.Failures.IsEmpty
                && (each.Record.LastFailureAt >= outage.Since || each.Outage?.Cause.Code == OutageCause.Failed))
            .MaxBy(static each => each.Record.LastFailureAt)?.Previous.Spec.Name;
    }

    private FailureSeries? FindSeries(string name) => _resources.GetValueOrDefault(name)?.Record is { Failures.IsEmpty: false } record
        ? new FailureSeries(name, record.FirstFailureAt, record.FailureCount, record.Failures[record.LastNode].Kind)
        : null;

    private IEnumerable<ClusterEvent> DropRemovedResources(FailoverState state, Instant at)
    {
        foreach (var name in _resources.Keys.Except(state.Resources.Select(static resource => resource.Spec.Name)).ToList())
        {
            var id = string.Create(CultureInfo.InvariantCulture, $"{name} removed {state.ConfigurationDigest:x16}");
            yield return new ClusterEvent.ServiceRemoved(at, _resources[name].Previous) { Id = id };
            _resources.Remove(name);
        }
    }

    private static int CountFailures(ResourceStatus resource) => resource.Failures.Sum(static failure => failure.Value.Count);

    private string? NameOf(NodeId? node) => node is { } id ? current.GetDisplayName(id) : null;
}
