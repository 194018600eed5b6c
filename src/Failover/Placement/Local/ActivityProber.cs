using Membership.Links;
using Membership.Replication;

namespace Membership.Failover.Local;

/// <summary>Has the keeper probe for resources that run on this host without a grant, and reports what the table does not know.</summary>
/// <remarks>One probe is in flight at a time. <see cref="ProbeCandidate"/> decides when each resource is due.</remarks>
internal sealed class ActivityProber(LocalContext context, KeeperTracker keeper)
{
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromMinutes(2);

    /// <summary>A probe also includes the resources that are due within this time, to save wakeups.</summary>
    private static readonly TimeSpan BatchWindow = TimeSpan.FromSeconds(5);

    private readonly Dictionary<string, ProbeCandidate> _candidates = new(StringComparer.Ordinal);
    private PendingProbe? _pending;
    private bool _isConnected;
    private bool _awaitsInventory;   // the current connection has not delivered its inventory yet
    private bool _needsScheduling;
    private bool _isResultAwaited;   // by a start

    private readonly record struct PendingProbe(ulong Number, LogPosition BeganAt, Instant GiveUpAt, bool IsFinal);

    public Instant NextDeadline { get; private set; } = Instant.Never;

    /// <summary>The number of the last probe that has begun.</summary>
    public ulong LastNumber { get; private set; }

    /// <summary>The result of a departure's final probe; null until it has finished or has turned out to be unnecessary.</summary>
    public Operation.ProbeReport? FinalReport { get; private set; }

    /// <summary>Returns the resources that were last found running.</summary>
    public IReadOnlyList<string> ListActive() =>
        [.. _candidates.Where(static pair => pair.Value.IsActive).OrderBy(static pair => pair.Value.Index).Select(static pair => pair.Key)];

    /// <summary>Returns the resources whose last probe gave no definite answer.</summary>
    public IEnumerable<string> ListInconclusive() =>
        _candidates.Where(static pair => pair.Value.WouldRefuseStart).OrderBy(static pair => pair.Value.Index)
            .Select(static pair => pair.Key);

    public bool IsProbedHere(in InstanceView instance) =>
        !instance.IsRemoved && (instance.Spec.MayRunOn(context.Self) || instance.ProbeWantedFrom is not null);

    /// <summary>Returns what a probe later than the given one has found. Without such a result, asks for one and returns null.</summary>
    public Observation? ObserveAfter(ResourceSpec spec, ulong staleProbe)
    {
        _isResultAwaited = true;

        // A candidate that is new or has new settings is probed at once anyway.
        if (!_candidates.TryGetValue(spec.Name, out var candidate) || !candidate.HasDefinition(spec)) return null;
        if (candidate.ResultNumber > staleProbe) return candidate.Result;
        if (!candidate.AwaitsResult || LastNumber == staleProbe) candidate.IsUrgent = true;
        return null;
    }

    /// <summary>Probes again what the resource that has ended may have made look active or unknown.</summary>
    public void OnOtherEnded()
    {
        foreach (var candidate in _candidates.Values.Where(static each => each.IsActive || each.IsInconclusive)) candidate.MakeDue();
    }

    public void OnKeeperConnected()
    {
        (_isConnected, _awaitsInventory, context.HasChanged) = (true, true, true);
        foreach (var candidate in _candidates.Values) candidate.MakeDue();
    }

    public void OnInventory(IReadOnlyList<HeldResource> held)
    {
        if (!_awaitsInventory) OnKeeperConnected();
        _awaitsInventory = false;
        foreach (var resource in held.Where(static resource => resource.Runs)) OnStartedOrEnded(resource.Name);
    }

    public void OnKeeperLost()
    {
        (_isConnected, _awaitsInventory, _pending, _needsScheduling, NextDeadline) = (false, false, null, true, Instant.Never);
        foreach (var candidate in _candidates.Values) candidate.Invalidate();
    }

    public void OnStartedOrEnded(string name)
    {
        if (!_candidates.TryGetValue(name, out var candidate)) return;
        candidate.Invalidate();
        SetActive(candidate, false);
    }

    public void OnView()
    {
        foreach (var candidate in _candidates.Values.Where(static candidate => candidate.HasShortInterval)) candidate.MakeDue();
    }

    public void OnResult(Instant now, ActivityProbeResult result, IFailoverEffects effects)
    {
        if (_pending is not { } probe || probe.Number != result.Number) return;
        (_pending, _needsScheduling) = (null, true);
        if (_isResultAwaited) (_isResultAwaited, context.HasChanged) = (false, true);
        var (foundInactive, foundActive) = (result.Inactive.ToHashSet(), result.Active.ToHashSet());

        List<string> inactive = [], active = [];
        var probed = _candidates.Where(static pair => pair.Value.AwaitsResult).OrderBy(static pair => pair.Value.Index);
        foreach (var (name, candidate) in probed)
        {
            var isCovered = foundActive.Contains(name) || foundInactive.Contains(name);
            var wasInconclusive = candidate.IsInconclusive;
            candidate.EndProbe(now, probe.Number, isCovered);
            context.HasChanged |= candidate.IsInconclusive != wasInconclusive;
            if (candidate is { IsInconclusive: true, IsTakenForInactive: true }) ReportUnknown(candidate, effects);
            if (!isCovered) continue;
            SetActive(candidate, foundActive.Contains(name));
            candidate.IsTakenForInactive = !candidate.IsActive;
            if (context.FindInstance(name) is not { } instance) continue;

            // Outside a primary view nothing is submitted: the next view's report lists the active copies, and doubts are probed again.
            var isNews = probe.IsFinal
                ? candidate.IsActive || instance.ProbeWantedFrom is not null
                : context.IsLive && candidate.TryReport(instance, probe.BeganAt);
            if (isNews) (candidate.IsActive ? active : inactive).Add(name);
        }

        var report = new Operation.ProbeReport(probe.BeganAt, inactive, active);
        if (probe.IsFinal) FinalReport = report;
        else if (inactive.Count + active.Count > 0) effects.Submit(report);
    }

    /// <summary>Brings the candidates up to date with the table, the configuration file and the keeper.</summary>
    public void UpdateCandidates(IReadOnlyList<InstanceView> instances)
    {
        _needsScheduling = true;
        HashSet<string> inTable = new(StringComparer.Ordinal), current = new(StringComparer.Ordinal);
        foreach (var instance in instances)
        {
            if (instance.IsRemoved) continue;
            inTable.Add(instance.Name);
            if (IsProbedHere(instance)) Update(instance.Name, instance.Spec, instance, current);
        }

        foreach (var spec in context.OwnResources)
        {
            if (!inTable.Contains(spec.Name) && spec.MayRunOn(context.Self)) Update(spec.Name, spec, null, current);
        }

        if (current.Count == _candidates.Count) return;
        foreach (var name in _candidates.Keys.Where(name => !current.Contains(name)).ToArray()) _candidates.Remove(name);
    }

    /// <summary>Starts a probe if one is due. Costs nothing unless something has changed or the deadline has passed.</summary>
    public void Advance(Instant now, IFailoverEffects effects)
    {
        if (!_needsScheduling && now < NextDeadline) return;
        if (_pending is { } overdue && now >= overdue.GiveUpAt) OnResult(now, new ActivityProbeResult(overdue.Number, [], []), effects);
        (_needsScheduling, NextDeadline) = (false, _pending?.GiveUpAt ?? Instant.Never);
        if (context.IsDeparting) AdvanceFinalProbe(now, effects);
        else if (_isConnected && _pending is null) AdvancePeriodicProbe(now, effects);
    }

    /// <summary>Ends all probing and returns the final report, which is empty if the final probe has not finished.</summary>
    public Operation.ProbeReport Stop()
    {
        (_pending, NextDeadline) = (null, Instant.Never);
        return FinalReport ??= new Operation.ProbeReport(default, [], []);
    }

    /// <summary>
    /// Withdraws the last "inactive" of an exclusive resource. This happens once, so that an operator can overrule the doubt. A script or
    /// an agent is expected to fail on a node that lacks its mounts, which are probed themselves.
    /// </summary>
    private void ReportUnknown(ProbeCandidate candidate, IFailoverEffects effects)
    {
        var spec = candidate.Spec;
        if (!context.IsLive || keeper.IsFrozen || !spec.Exclusive) return;
        if (spec.Capabilities.StopsByProgram && context.Table.ListMounts(spec.Name, context.Self).Any()) return;
        candidate.IsTakenForInactive = false;
        effects.Submit(new Operation.ProbeRequired(spec.Name));
    }

    private void AdvancePeriodicProbe(Instant now, IFailoverEffects effects)
    {
        foreach (var candidate in _candidates.Values)
        {
            var due = candidate.GetDueTime(now, context.IsLive);
            if (due < NextDeadline) NextDeadline = due;
        }

        // A probe takes as long as its slowest resource, so one that a start waits for leaves the others for later.
        if (_candidates.Values.Any(IsUrgent)) BeginProbe(now, IsUrgent, effects);
        else if (NextDeadline <= now) BeginProbe(now, candidate => candidate.GetDueTime(now, context.IsLive) <= now + BatchWindow, effects);
    }

    private void AdvanceFinalProbe(Instant now, IFailoverEffects effects)
    {
        if (FinalReport is not null || _pending is { IsFinal: true }) return;
        if (!_isConnected || !_candidates.Values.Any(IsInDoubt)) Stop();
        else if (_pending is null) BeginProbe(now, IsInDoubt, effects);
    }

    private static bool IsUrgent(ProbeCandidate candidate) => candidate is { IsUrgent: true, IsInKeeper: false };

    private static bool IsInDoubt(ProbeCandidate candidate) => candidate is { WantedFrom: not null, IsInKeeper: false };

    private void BeginProbe(Instant now, Func<ProbeCandidate, bool> isDue, IFailoverEffects effects)
    {
        // The keeper derives its systemd drop-ins from the list of a probe, so every probe includes all cheap candidates.
        var included = _candidates.Values
            .Where(candidate => !candidate.IsInKeeper && (candidate.Spec.Capabilities.IsProbeCheap || isDue(candidate)))
            .OrderBy(static candidate => candidate.Index)
            .ToList();
        LogPosition? position = context.IsLive ? context.Position : null;
        foreach (var candidate in included) candidate.BeginProbe(position);
        NextDeadline = now + ProbeTimeout;
        _pending = new PendingProbe(++LastNumber, position ?? default, NextDeadline, context.IsDeparting);
        foreach (var spec in included.Select(static candidate => candidate.Spec))
            effects.Keeper.Send(new KeeperCommand.AddScanTarget(spec.Name, spec.Type, spec.Settings));
        effects.Keeper.Send(new KeeperCommand.Scan(LastNumber));
    }

    private void Update(string name, ResourceSpec spec, InstanceView? instance, HashSet<string> current)
    {
        if (!spec.CanProbe) return;
        if (!_candidates.TryGetValue(name, out var candidate)) _candidates.Add(name, candidate = new ProbeCandidate(spec));
        candidate.Index = current.Count;
        candidate.Update(spec, instance, keeper.Entries.ContainsKey(name));
        current.Add(name);
    }

    private void SetActive(ProbeCandidate candidate, bool isActive)
    {
        if (candidate.IsActive != isActive) (candidate.IsActive, context.HasChanged) = (isActive, true);
    }
}
