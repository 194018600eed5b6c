using Membership.Quorum;

namespace Membership.Failover.Local;

/// <summary>Keeps the table informed of the resources that this node's keeper could not start.</summary>
/// <remarks>One report is in flight at a time, so that a flapping link cannot fill the queue of operations.</remarks>
internal sealed class ReadinessReporter(ReplicaContext context)
{
    private IReadOnlyList<NotReadyResource> _inTable = [];
    private bool _isReportInFlight;

    /// <summary>The keeper's latest findings.</summary>
    public IReadOnlyList<NotReadyResource> NotReady { get; private set; } = [];

    public void OnFindings(IReadOnlyList<NotReadyResource> notReady)
    {
        if (!notReady.SequenceEqual(NotReady)) (NotReady, context.HasChanged) = (notReady, true);
    }

    public void OnView(MemberReport ownReport) => (_inTable, _isReportInFlight) = (ownReport.NotReady, false);

    public void OnOwnOperation(Operation operation)
    {
        if (operation is Operation.ReadinessReport report) (_inTable, _isReportInFlight) = (report.NotReady, false);
    }

    public void Settle(IFailoverEffects effects)
    {
        if (_isReportInFlight || !context.IsLive || context.IsDeparting || !context.Supports(ProtocolFeatures.ResourceActivity)) return;
        _isReportInFlight = !_inTable.SequenceEqual(NotReady);
        if (_isReportInFlight) effects.Submit(new Operation.ReadinessReport(NotReady));
    }
}
