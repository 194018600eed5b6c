using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Local;

/// <summary>Shares among the members how long their keepers will wait for starts and stops. No decision reads these times.</summary>
internal sealed class KeeperDeadlines(LocalContext context, KeeperTracker keeper)
{
    private readonly SortedDictionary<string, Deadline> _own = new(StringComparer.Ordinal);
    private readonly SortedSet<string> _unreported = new(StringComparer.Ordinal);   // in this view
    private readonly Dictionary<string, Deadline> _ofMembers = [];

    // The reports of the present input, whose time only Settle knows.
    private readonly List<KeeperEvent.TimeLeft> _fromKeeper = [];
    private readonly List<(NodeId Sender, Operation.TimeLeft Report)> _fromMembers = [];

    /// <inheritdoc cref="Outlooks.ILocalTimers.FindKeeperDeadline"/>
    public Instant? Find(Wait wait, ulong startNumber) =>
        _ofMembers.TryGetValue(wait.Resource, out var known)
        && (known.Node, known.StartNumber, known.IsStop) == (wait.Node, startNumber, wait.Step == WaitStep.Stop)
            ? known.End
            : null;

    public void OnKeeperReport(KeeperEvent.TimeLeft report)
    {
        _fromKeeper.Add(report);
        context.HasChanged = true;
    }

    public void OnApplied(NodeId sender, Operation operation)
    {
        if (operation is Operation.TimeLeft report) _fromMembers.Add((sender, report));

        // A later restart outside the cluster has the same start number.
        foreach (var runs in operation.ListParts().OfType<Operation.Runs>())
        {
            if (_ofMembers.GetValueOrDefault(runs.Name) is { IsStop: false }) _ofMembers.Remove(runs.Name);
        }
    }

    public void OnStarted(string name) => _own.Remove(name);

    /// <summary>A new member knows none of the deadlines.</summary>
    public void OnView() => _unreported.UnionWith(_own.Keys);

    public void Settle(Instant now, IFailoverEffects effects)
    {
        foreach (var (name, number, isStop, left) in _fromKeeper)
        {
            _own[name] = new Deadline(context.Self, number, isStop, now + TimeSpan.FromMilliseconds(left));
            _unreported.Add(name);
        }

        foreach (var (sender, (name, number, isStop, left)) in _fromMembers)
            _ofMembers[name] = new Deadline(sender, number, isStop, now + TimeSpan.FromMilliseconds(left));
        _fromKeeper.Clear();
        _fromMembers.Clear();
        ForgetEnded();
        if (context.IsLive) Report(now, effects);
    }

    private void ForgetEnded()
    {
        var ended = _own.Where(own => keeper.Entries.GetValueOrDefault(own.Key)?.StartNumber != own.Value.StartNumber);
        foreach (var (name, _) in ended.ToList()) _own.Remove(name);
        var removed = _ofMembers.Keys.Where(name => context.Table.State.Catalog.Find(name) is null);
        foreach (var name in removed.ToList()) _ofMembers.Remove(name);
    }

    private void Report(Instant now, IFailoverEffects effects)
    {
        foreach (var name in _unreported)
        {
            // A deadline that has passed is not repeated, or each view would renew it.
            if (_own.TryGetValue(name, out var own) && own.End >= now)
                effects.Submit(new Operation.TimeLeft(name, own.StartNumber, own.IsStop, (uint)(own.End - now).TotalMilliseconds));
        }

        _unreported.Clear();
    }

    private sealed record Deadline(NodeId Node, ulong StartNumber, bool IsStop, Instant End);
}
