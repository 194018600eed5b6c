using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Local;

/// <summary>Connects the local copies of all resources with roles to the table.</summary>
internal sealed class CopyCoordinator(LocalContext context, KeeperTracker keeper)
{
    private readonly ListReporter<CopyReport> _reports = new(context, static reports => new Operation.CopiesReported(reports));
    private readonly ListReporter<ReplayPosition> _positions = new(context, static positions => new Operation.ReplayReported(positions));
    private readonly SortedDictionary<string, LocalCopy> _copies = new(StringComparer.Ordinal);
    private readonly SortedDictionary<string, (RecordWriter Writer, DurableAttributes Attributes)> _records = new(StringComparer.Ordinal);
    private WitnessGrantId? _reportedWitnessHistory;

    public IReadOnlyList<CopyReport> Reports => _reports.Latest;

    public void OnStatus(CopyStatus status)
    {
        var (name, startNumber) = (status.Report.Name, status.Report.StartNumber);
        var known = _copies.GetValueOrDefault(name);
        if (known?.Channel.Status.Report.StartNumber > startNumber) return;
        if (known?.Channel.Status.Report.StartNumber == startNumber) known.Channel.Status = status;
        else _copies[name] = new LocalCopy(context.Self, GetRecord(name).Writer, status);
        context.HasChanged = true;
        UpdateReports();
    }

    public void OnAttributeRequest(KeeperEvent.AttributeRequest request)
    {
        GetRecord(request.Name).Attributes.Add(request);
        context.HasChanged = true;
    }

    /// <summary>Forgets a copy whose start has ended. Start numbers are unique only within one instance.</summary>
    public void OnEnded(Operation.Ended ended)
    {
        if (context.FindInstance(ended.Name)?.Spec.CopyOf is not { } name) return;
        if (_copies.GetValueOrDefault(name)?.Channel.Status.Report.StartNumber != ended.StartNumber) return;
        _copies.Remove(name);
        UpdateReports();
    }

    /// <summary>Forgets the orders, which may have been lost. The reports stay until the keeper sends the next ones.</summary>
    public void OnKeeperLost()
    {
        _copies.Clear();
        foreach (var (_, attributes) in _records.Values) attributes.Clear();
    }

    public void OnView(MemberReport ownReport)
    {
        _reports.OnApplied(ownReport.Copies);
        _positions.OnApplied([]);
        _reportedWitnessHistory = null;
        foreach (var (writer, _) in _records.Values) writer.OnView();
        foreach (var copy in _copies.Values) copy.OnView();
    }

    public void OnApplied(NodeId sender, Operation operation)
    {
        switch (operation)
        {
            case Operation.CopiesReported copies when sender == context.Self: _reports.OnApplied(copies.Reports); break;
            case Operation.ReplayReported replay when sender == context.Self: _positions.OnApplied(replay.Positions); break;
            case Operation.RecordProposed proposal when sender == context.Self: GetRecord(proposal.Name).Writer.OnApplied(proposal); break;
            case Operation.Promote promote when promote.Node == context.Self: _ = GetRecord(promote.Name); break;
            case Operation.Rebuild rebuild when rebuild.Node == context.Self && _copies.TryGetValue(rebuild.Name, out var copy):
                copy.IsRebuildDue = context.Table.FindCopySet(rebuild.Name) is { } set
                    && BranchRule.CheckRebuild(set, rebuild.Node) is null;
                break;
            default: break;
        }
    }

    public void Settle(IFailoverEffects effects)
    {
        _reports.Settle(effects);
        _positions.Settle(effects);
        if (!context.CanDecide || context.IsDeparting) return;
        if (context.Table.Quorum?.LastWitnessGrantWithoutSelf is { } grant && grant != _reportedWitnessHistory
            && context.Table.IsAnyRecordInDoubt)
        {
            _reportedWitnessHistory = grant;
            effects.Submit(new Operation.WitnessHistory(grant));
        }

        if (!keeper.AcceptsCommands || !keeper.IsKnown) return;
        foreach (var (name, (_, attributes)) in _records)
        {
            if (context.Table.FindCopySet(name) is not { } set) continue;
            if (!set.Spec.Capabilities.KeepsInSyncSet) attributes.Advance(set, effects);

            // The secondaries stop before such a primary. They stay in its in-sync set, so that they can start without it.
            if (set.Primary?.Node == context.Self && context.Table.IsStuckInClusterStop(name)) continue;
            if (_copies.TryGetValue(name, out var copy) && set.FindCopy(context.Self) is { IsStopping: false, Report: { } report }
                && report.StartNumber == copy.Channel.Status.Report.StartNumber)
                copy.Advance(set, effects);
        }
    }

    private void UpdateReports()
    {
        _reports.OnChanged([.. _copies.Values.Select(static copy => copy.Channel.Status.Report)]);
        _positions.OnChanged([.. _copies.Values.SelectMany(static copy => copy.Channel.Status.Positions)]);
    }

    private (RecordWriter Writer, DurableAttributes Attributes) GetRecord(string name)
    {
        if (_records.TryGetValue(name, out var known)) return known;
        var writer = new RecordWriter(context, name);
        return _records[name] = (writer, new DurableAttributes(context, writer));
    }
}
