using Membership.Links;

namespace Membership.Failover.Local;

/// <summary>Tracks the local keeper's state and the resources that it holds, and passes its reports on to the table.</summary>
internal sealed class KeeperTracker(LocalContext context, KeeperState initialState)
{
    private readonly SortedDictionary<string, KeeperEntry> _entries = new(StringComparer.Ordinal);

    // A start number is never used twice, because the table may have given the resource to another node in between.
    private readonly Dictionary<string, ulong> _lastStartNumbers = new(StringComparer.Ordinal);

    private List<Operation>? _batch;   // null unless the reports of starts and ends are being collected
    private bool _owesLeaving;

    public KeeperState State { get; private set; } = initialState;

    /// <summary>The number of inventories that this daemon run has received.</summary>
    public uint Session { get; private set; }

    /// <summary>The connection was lost, and the keeper has not reported its inventory since.</summary>
    public bool IsDisconnected { get; private set; }

    /// <summary>The keeper accepts no more starts, but still stops what it holds.</summary>
    public bool IsLeaving { get; private set; }

    /// <summary>The keeper is connected but does not answer, and the members have been told so.</summary>
    public bool IsFrozen { get; private set; }

    /// <summary>The tables of all members include what the keeper holds.</summary>
    public bool IsKnown { get; private set; }

    /// <summary>The state for a report at the start of a view.</summary>
    public KeeperState ReportedState => IsLeaving || IsFrozen ? KeeperState.None : State;

    public bool AcceptsCommands => State == KeeperState.Answering && !IsDisconnected;

    /// <summary>The resources that the keeper holds or has been told to start, in name order.</summary>
    public IReadOnlyDictionary<string, KeeperEntry> Entries => _entries;

    /// <summary>Returns the entry of a start, or null if the keeper no longer has it.</summary>
    public KeeperEntry? Find(string name, ulong startNumber) =>
        _entries.GetValueOrDefault(name) is { } entry && entry.StartNumber == startNumber ? entry : null;

    public ulong GetLastStartNumber(string name) => _lastStartNumbers.GetValueOrDefault(name);

    /// <summary>Records that the keeper holds a resource or is being given it.</summary>
    public void Add(string name, KeeperEntry entry)
    {
        RecordStartNumber(name, entry.StartNumber);
        _entries[name] = entry;
    }

    /// <summary>Returns what the keeper holds, as it is reported to the members.</summary>
    public HeldResource[] ListHeld() =>
    [
        .. _entries.Select(pair => new HeldResource(context.Self, pair.Key, pair.Value.StartNumber, pair.Value.Runs)
        {
            IsExclusive = pair.Value.GetConfirmedExclusivity(context.FindInstance(pair.Key)?.Spec),
            Terms = pair.Value.LeaseExpiry.TermsInKeeper,
        }),
    ];

    /// <summary>Returns the operation that announces an answering keeper.</summary>
    public Operation CreateInventory() => new Operation.KeeperInventory(Session, ListHeld());

    /// <summary>Replaces the entries with the keeper's inventory, and reports the differences.</summary>
    public void OnInventory(IReadOnlyList<HeldResource> held, TroubleReporter troubles, IFailoverEffects effects)
    {
        Session++;
        List<Operation> differences = [];
        var kept = held.Select(static resource => (resource.Name, resource.StartNumber)).ToHashSet();
        foreach (var (name, entry) in _entries.ToArray())
        {
            if (kept.Contains((name, entry.StartNumber))) continue;
            _entries.Remove(name);
            differences.Add(new Operation.Ended(name, entry.StartNumber, false, true, "the keeper does not have it any more"));
        }

        foreach (var resource in held)
        {
            // Nothing is known of the views in which an earlier daemon run had the resource.
            var known = Find(resource.Name, resource.StartNumber);
            var expiry = new EntryLeaseExpiry
            {
                Sent = resource.Policy,
                Confirmed = resource.Policy,
                ExternalStopLimit = resource.ExternalStopLimit,
                UnprovenAt = known is null ? Instant.Never : known.LeaseExpiry.UnprovenAt,
            };
            var entry = new KeeperEntry(resource.StartNumber, resource.IsExclusive)
            { Runs = resource.Runs, IsOnHold = resource.IsOnHold, LeaseExpiry = expiry };
            Add(resource.Name, entry);

            // The keeper reports a trouble again after its inventory if the trouble persists.
            if (troubles.ClearTrouble(resource.Name) && resource.Runs)
                differences.Add(new Operation.Runs(resource.Name, resource.StartNumber));
        }

        // The inventory goes first, so that the table knows of a new keeper before an ended grant lets it start anything.
        effects.Submit(CreateInventory());
        foreach (var difference in differences) effects.Submit(difference);
        (State, IsDisconnected, IsLeaving, IsFrozen, context.HasChanged) = (KeeperState.Answering, false, false, false, true);
    }

    public void OnDisconnected() => IsDisconnected = true;

    public void OnGone(IFailoverEffects effects)
    {
        if (State != KeeperState.None) effects.Submit(new Operation.KeeperChanged(false));
        State = KeeperState.None;
    }

    /// <summary>Tells the members of a frozen keeper.</summary>
    public void OnFrozen(bool isFrozen, IFailoverEffects effects)
    {
        if (isFrozen == IsFrozen || !AcceptsCommands || IsLeaving) return;
        IsFrozen = isFrozen;
        effects.Submit(isFrozen ? new Operation.KeeperChanged(false) : CreateInventory());
    }

    public void OnClaimsResolved(Operation.ClaimsResolved resolved, IFailoverEffects effects)
    {
        if (Find(resolved.Name, resolved.StartNumber) is not { } entry) return;
        (entry.Claims, entry.AreClaimsReported) = (resolved.Claims, false);
        // The end of a start that was refused for these claims follows at once.
        if (context.FindInstance(resolved.Name) is { } instance) ReportClaims(instance, entry, effects);
    }

    /// <summary>Submits the claims of an entry if the table has others.</summary>
    public static void ReportClaims(in InstanceView instance, KeeperEntry entry, IFailoverEffects effects)
    {
        if (entry is not { AreClaimsReported: false, Claims: { } claims } || instance.ResolvedClaims?.SequenceEqual(claims) != false)
            return;
        entry.AreClaimsReported = true;
        effects.Submit(new Operation.ClaimsResolved(instance.Name, entry.StartNumber, claims));
    }

    public void OnLeaving(IFailoverEffects effects)
    {
        IsLeaving = true;
        effects.Submit(new Operation.KeeperLeaving());
    }

    /// <summary>A report at the start of a view does not tell a keeper that leaves from one that is late.</summary>
    public void RepeatLeaving(IFailoverEffects effects)
    {
        if (_owesLeaving && context.IsLive) effects.Submit(new Operation.KeeperLeaving());
        _owesLeaving = false;
    }

    /// <summary>Handles the report that a resource is running. Returns false if a later start has superseded it.</summary>
    public bool OnStarted(string name, ulong startNumber, IFailoverEffects effects)
    {
        var entry = _entries.GetValueOrDefault(name);
        if (entry?.StartNumber > startNumber) return false;

        // A start whose grant has been withdrawn in the meantime is recorded too, so that it is stopped again.
        if (entry is null || entry.StartNumber != startNumber) Add(name, entry = new KeeperEntry(startNumber, null));
        entry.ConfirmRunning();
        context.HasChanged = true;
        Report(new Operation.Runs(name, startNumber), effects);
        return true;
    }

    public void OnEnded(Operation.Ended ended, IFailoverEffects effects)
    {
        RecordStartNumber(ended.Name, ended.StartNumber);
        if (_entries.GetValueOrDefault(ended.Name)?.StartNumber == ended.StartNumber) _entries.Remove(ended.Name);
        context.HasChanged = true;
        Report(ended, effects);
    }

    /// <summary>Collects the reports of starts and ends until <see cref="EndBatch"/>.</summary>
    public void BeginBatch() => _batch ??= [];

    public void EndBatch(IFailoverEffects effects)
    {
        (var reports, _batch) = (_batch, null);
        effects.SubmitTogether(reports ?? []);
    }

    /// <summary>Handles an operation of this node that was ordered in a regular view.</summary>
    public void OnOwnOperation(Operation operation) => IsKnown |= operation is Operation.KeeperInventory;

    public void OnView(MemberReport ownReport)
    {
        IsKnown |= ownReport.Keeper == KeeperState.Answering;
        _owesLeaving = IsLeaving;
        foreach (var entry in _entries.Values) (entry.ReportedExclusivity, entry.AreClaimsReported) = (null, false);
    }

    private void Report(Operation report, IFailoverEffects effects)
    {
        if (_batch is null) effects.Submit(report);
        else _batch.Add(report);
    }

    private void RecordStartNumber(string name, ulong startNumber) =>
        _lastStartNumbers[name] = Math.Max(startNumber, GetLastStartNumber(name));
}
