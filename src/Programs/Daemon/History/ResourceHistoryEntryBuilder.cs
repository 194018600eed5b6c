using System.Globalization;
using Membership.Configuration;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.History;

/// <summary>Builds history entries for resources: changes of state, failures, and outages with their causes. Not thread-safe.</summary>
/// <param name="current">The active configuration, used for node names.</param>
/// <param name="membership">The departures of nodes, and this node's interruptions.</param>
/// <param name="earlier">The resource entries of earlier daemon runs.</param>
internal sealed class ResourceHistoryEntryBuilder(
    CurrentConfiguration current, MembershipTimeline membership, EarlierResourceEntries earlier)
{
    /// <summary>The time within which an owner repeats the troubles of its resources in a new view.</summary>
    private static readonly TimeSpan TroubleReportTime = TimeSpan.FromSeconds(2);

    private readonly Dictionary<string, TrackedResource> _resources = new(StringComparer.Ordinal);
    private readonly List<(NodeId Sender, Operation.Ended Report)> _ends = [];   // applied since the previous primary state
    private IReadOnlyList<ResourceSpec> _specs = [];
    private ulong _sectionDigest;   // digest of the active resources section; 0 until the first state arrives
    private ulong? _era;            // of the previous primary state

    /// <summary>Returns the history entries for everything that changed since the previous resource state.</summary>
    public IReadOnlyList<HistoryEntry> CreateEntries(FailoverState state, DateTimeOffset at)
    {
        foreach (var (sender, operation) in state.Applied)
        {
            if (operation is Operation.Ended ended) _ends.Add((sender, ended));
        }

        if (!state.IsPrimary) return [];
        var isNewEra = state.Position.Era != _era;
        if (isNewEra) membership.OnEraBegan(at);
        var causes = new OutageCauseFinder(at, _resources, membership, current)
        {
            Ends = _ends.ToLookup(static end => end.Report.Name, StringComparer.Ordinal),
            Resources = state.Resources,
            IsNewEra = isNewEra,
        };
        List<HistoryEntry> entries = CreateSectionChangeEntry(state, at) is { } sectionEntry ? [sectionEntry] : [];
        foreach (var resource in state.Resources) Update(resource, state, causes, at, entries);
        if (_resources.Count > state.Resources.Count) entries.AddRange(DropRemovedResources(state, at));
        if (isNewEra) membership.ForgetReturnedNodes();
        _ends.Clear();
        _era = state.Position.Era;
        return entries;
    }

    /// <summary>Returns the entries for the recoveries that were held back and have not been contradicted. Called periodically.</summary>
    public IReadOnlyList<HistoryEntry> CreateSettledEntries(DateTimeOffset now)
    {
        List<HistoryEntry> entries = [];
        foreach (var tracked in _resources.Values)
        {
            if (tracked.Unconfirmed is not var (resource, at) || now - at < TroubleReportTime) continue;
            EndOutage(tracked, resource, at, isLate: false, entries);
            (tracked.Previous, tracked.Unconfirmed) = (resource, null);
        }

        return entries;
    }

    private HistoryEntry? CreateSectionChangeEntry(FailoverState state, DateTimeOffset at)
    {
        if (state.ConfigurationDigest == _sectionDigest) return null;
        var (isFirst, before) = (_sectionDigest == 0, _specs);
        (_sectionDigest, _specs) =
            (state.ConfigurationDigest,
                [.. state.Resources.Where(static resource => !resource.IsRemoved).Select(static resource => resource.Spec)]);
        return isFirst
            ? null
            : ConfigurationChangeEntry.Create(
                ConfigurationDifferences.Compare(current.Value, before, _specs), at,
                string.Create(CultureInfo.InvariantCulture, $"section {state.ConfigurationDigest:x16}"));
    }

    private void Update(
        ResourceStatus resource, FailoverState state, OutageCauseFinder causes, DateTimeOffset at, List<HistoryEntry> entries)
    {
        var name = resource.Spec.Name;
        if (!_resources.TryGetValue(name, out var tracked)) tracked = _resources[name] = earlier.Resume(resource, at);
        if (HoldBack(tracked, resource, state, at)) return;
        var isLate = WasDecidedElsewhere(tracked, resource, state, at);
        var hasEndedUnseen = resource.StartNumber != tracked.Previous.StartNumber
            || (tracked.Serving is not null && resource.State is ResourceState.Stopped or ResourceState.Failed);
        if (isLate && hasEndedUnseen)
            (tracked.Serving, tracked.Outage) = (null, new Outage { From = NameOf(tracked.Serving?.Owner) ?? tracked.Outage?.From });
        else if (resource.State != ResourceState.Running) UpdateOutage(tracked, resource, causes, at);

        if (!isLate) AddFailureEntries(tracked, resource, at, entries);
        var situation = ResourceSituation.Of(resource);
        if (resource.State == ResourceState.Running) EndOutage(tracked, resource, at, isLate, entries);
        else if (situation.IsTransition && tracked.Outage is { IsRetrying: true } retried)
        {
            if (resource.State != ResourceState.Starting) retried.PendingStart = null;
            else if (retried.PendingStart?.Id != situation.GetId(resource)) retried.PendingStart = CreateEntry(resource, retried, at);
        }
        else if (situation != tracked.Recorded)
        {
            entries.Add(CreateEntry(resource, tracked.Outage, at) with { LearnedLate = isLate });
            tracked.Recorded = situation;
        }

        if (tracked.Outage is { } outage && !situation.IsTransition)
            (outage.IsRetrying, outage.PendingStart) = (resource.State == ResourceState.Failed, null);
        tracked.Previous = resource;
    }

    /// <summary>Returns true if the resource may only seem to run, because the table has lost what it knew about it.</summary>
    private bool HoldBack(TrackedResource tracked, ResourceStatus resource, FailoverState state, DateTimeOffset at)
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
    private bool WasDecidedElsewhere(TrackedResource tracked, ResourceStatus resource, FailoverState state, DateTimeOffset at)
    {
        if (state.Position.Era == _era) return false;

        // The upper half of a start number is the era of the start.
        var startEra = resource.StartNumber >> 32;
        if (startEra > (_era ?? 0) && startEra < state.Position.Era) return true;
        if (_era is not null && !membership.HasRegainedQuorum(at)) return false;
        return !ResourceSituation.Of(resource).IsTransition || CountFailures(resource) > CountFailures(tracked.Previous);
    }

    /// <summary>Begins an outage if the resource was serving, or brings the cause of the current one up to date.</summary>
    private void UpdateOutage(TrackedResource tracked, ResourceStatus resource, OutageCauseFinder causes, DateTimeOffset at)
    {
        // A resource whose keeper does not answer is probably still serving.
        if (resource is { State: ResourceState.Unknown, Code: not ReasonCodes.HeldCheckFails }) return;
        if (tracked.Serving is { } served)
        {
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
        if (outage.Cause.Since is { } since && since < outage.Since)
            outage.Since = since > tracked.ServingSince ? since : tracked.ServingSince;
    }

    /// <summary>Adds an entry for the failure that ended service, and for the first failed start on each node in an outage.</summary>
    private void AddFailureEntries(TrackedResource tracked, ResourceStatus resource, DateTimeOffset at, List<HistoryEntry> entries)
    {
        var (name, previous) = (resource.Spec.Name, tracked.Previous);
        foreach (var (id, failure) in resource.Failures)
        {
            var count = failure.Count - (previous.Failures.FirstOrDefault(before => before.Key == id).Value?.Count ?? 0);
            if (count <= 0) continue;
            var node = current.GetDisplayName(id);
            var text = $"{name} failed on {node}";
            if (tracked.Outage is { } outage && outage.Interrupted?.StartNumber != previous.StartNumber)
            {
                outage.FailedStartCount += count;
                if (outage.FailedStartNodes.Contains(node)) continue;
                outage.FailedStartNodes.Add(node);
                text = $"{name} failed to start on {node}";
            }

            entries.Add(new HistoryEntry(at, "failure", text, [name, node])
            {
                Reason = failure.Reason,
                Id = string.Create(CultureInfo.InvariantCulture, $"{name} {previous.StartNumber:x} {id} failure"),
            });
        }
    }

    private void EndOutage(TrackedResource tracked, ResourceStatus resource, DateTimeOffset at, bool isLate, List<HistoryEntry> entries)
    {
        var (situation, outage) = (ResourceSituation.Of(resource), tracked.Outage);
        if (situation != tracked.Recorded)
        {
            // A node that returns before its lease expires has never stopped the resource.
            var hasKeptRunning = outage is { Interrupted: { } before, Cause.Code: not (OutageCause.Failed or OutageCause.External) }
                && (before.Owner, before.StartNumber) == (resource.Owner, resource.StartNumber) && resource.Code != ReasonCodes.Unmanaged;
            if (outage is null || hasKeptRunning) outage = new Outage { From = NameOf(tracked.Serving?.Owner) };
            if (outage.PendingStart is { } start) entries.Add(start);
            entries.Add(CreateEntry(resource, outage, at) with { LearnedLate = isLate });
        }

        if (tracked.Serving is null) tracked.ServingSince = at;
        (tracked.Recorded, tracked.Serving, tracked.Outage) = (situation, resource, null);
    }

    private HistoryEntry CreateEntry(ResourceStatus resource, Outage? outage, DateTimeOffset at)
    {
        var (name, situation, owner) = (resource.Spec.Name, ResourceSituation.Of(resource), NameOf(resource.Owner));
        var (cause, length) = (outage?.Cause ?? OutageCause.None, outage?.GetLengthMs(at) ?? 0);
        var isRunning = resource.State == ResourceState.Running;
        string[] sentences =
        [
            cause.SameAsReasonCode == resource.Code ? "" : cause.Text,
            isRunning && outage is { FailedStartCount: > 0 }
                ? $"{Plural.Format(outage.FailedStartCount, "start")} failed on {NameListFormatter.Join(outage.FailedStartNodes)}"
                : "",
            resource.Reason.Format(current.NameOf),
        ];
        return new HistoryEntry(
            at, situation.IsTransition ? HistoryEntry.TransitionKind : HistoryEntry.ResourceKind,
            situation.Describe(name, owner, outage?.From), [name, .. new[] { outage?.From, owner }.OfType<string>().Distinct()])
        {
            Reason = string.Join("; ", sentences.Where(static sentence => sentence.Length > 0).Distinct()),
            SilentMs = isRunning ? length : 0,
            DownMs = isRunning ? 0 : length,
            Id = situation.GetId(resource),
            Owner = owner,
            State = situation.StateCode,
            Cause = cause.Code.Length > 0 ? cause.Code : null,
        };
    }

    private IEnumerable<HistoryEntry> DropRemovedResources(FailoverState state, DateTimeOffset at)
    {
        foreach (var name in _resources.Keys.Except(state.Resources.Select(static resource => resource.Spec.Name)).ToList())
        {
            var last = _resources[name].Previous;
            _resources.Remove(name);
            var text = last.IsForgotten ? $"{name} was removed during a hold: it keeps running without the cluster"
                : last.Code == ReasonCodes.Renamed ? $"{name} was renamed: {last.Reason}"
                : $"{name} was stopped and removed: it is no longer in the configuration";
            yield return new HistoryEntry(at, HistoryEntry.ResourceKind, text, [name])
            {
                Id = string.Create(CultureInfo.InvariantCulture, $"{name} removed {state.ConfigurationDigest:x16}"),
                State = "removed",
            };
        }
    }

    private static int CountFailures(ResourceStatus resource) => resource.Failures.Sum(static failure => failure.Value.Count);

    private string? NameOf(NodeId? node) => node is { } id ? current.GetDisplayName(id) : null;
}
