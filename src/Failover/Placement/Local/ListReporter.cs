namespace Membership.Failover.Local;

/// <summary>Keeps the table informed of one list of this node's keeper, such as the resources that it could not start.</summary>
/// <remarks>One report is in flight at a time, so that a flapping link or a busy agent cannot fill the queue of operations.</remarks>
/// <param name="createReport">Creates the operation that carries the whole list.</param>
internal sealed class ListReporter<T>(LocalContext context, Func<IReadOnlyList<T>, Operation> createReport)
{
    private IReadOnlyList<T> _inTable = [];
    private bool _isReportInFlight;

    /// <summary>The keeper's latest list.</summary>
    public IReadOnlyList<T> Latest { get; private set; } = [];

    public void OnChanged(IReadOnlyList<T> list)
    {
        if (!list.SequenceEqual(Latest)) (Latest, context.HasChanged) = (list, true);
    }

    /// <summary>Records the list that the table now has, from this node's report at the start of a view or from its operation.</summary>
    public void OnApplied(IReadOnlyList<T> list) => (_inTable, _isReportInFlight) = (list, false);

    public void Settle(IFailoverEffects effects)
    {
        if (_isReportInFlight || !context.IsLive || context.IsDeparting) return;
        _isReportInFlight = !_inTable.SequenceEqual(Latest);
        if (_isReportInFlight) effects.Submit(createReport(Latest));
    }
}
