using Membership.Failover.Table;
using Membership.Links;
using Membership.Replication;

namespace Membership.Failover;

/// <summary>
/// Merges consecutive operations that only advance the recorded position of a database. They come every minute, and would fill the
/// decision log of a quiet view within two days.
/// </summary>
internal sealed class PositionUpdates
{
    private readonly List<(Instant At, LogPosition Position, NodeId Sender, Operation Operation)> _latest = [];

    /// <summary>Keeps an update in place of the previous one of its kind. Returns false for any other operation.</summary>
    /// <param name="table">The table before the operation.</param>
    public bool TryAdd(ResourceTable table, Instant now, LogPosition position, NodeId sender, ReadOnlySpan<byte> bytes)
    {
        if (table.State.Catalog.CopyTable.Records.Count == 0) return false;
        if (Operation.Read(bytes) is not { } operation || !IsUpdate(table, sender, operation)) return false;
        var index = _latest.FindIndex(each => each.Sender == sender && GetKind(each.Operation) == GetKind(operation));
        if (index >= 0)
        {
            // A proposal names the version that it replaces, and the replay never sees the one in between.
            if ((_latest[index].Operation, operation) is (Operation.RecordProposed earlier, Operation.RecordProposed later))
                operation = later with { Record = later.Record with { Version = earlier.Record.Version } };
            _latest.RemoveAt(index);
        }

        _latest.Add((now, position, sender, operation));
        return true;
    }

    /// <summary>Removes the updates, and returns them as steps in their original order.</summary>
    public List<DecisionStep> Take()
    {
        var steps = _latest.ConvertAll(static each => new DecisionStep(
            each.At, DecisionInput.Operation, DecisionLog.Encode(each.Position, each.Sender, each.Operation.ToBytes()), []));
        _latest.Clear();
        return steps;
    }

    private static (Type, string?) GetKind(Operation operation) => (operation.GetType(), (operation as Operation.RecordProposed)?.Name);

    private static bool IsUpdate(ResourceTable table, NodeId sender, Operation operation) => operation switch
    {
        Operation.Stored => true,
        Operation.CopiesReported copies => table.State.Catalog.CopyTable.Reports.GetValueOrDefault(sender, [])
            .Select(OmitPosition).SequenceEqual(copies.Reports.Select(OmitPosition)),
        Operation.RecordProposed proposal =>
            table.FindCopySet(proposal.Name) is { IsCurrent: true, Request: null, OpenPrimary: { } primary, Record: { } record }
            && primary.Node == sender && record.HasNode(sender) && record == proposal.Record with { LogOffset = record.LogOffset },
        _ => false,
    };

    private static CopyReport OmitPosition(CopyReport report) =>
        report.State == CopyState.Primary ? report with { Position = null } : report;
}
