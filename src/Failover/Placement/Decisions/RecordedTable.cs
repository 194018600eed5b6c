using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover;

/// <summary>Records every input of the resource table in a decision log, and passes it on.</summary>
/// <param name="table">The table that receives the inputs.</param>
/// <param name="log">The log that records them.</param>
public sealed class RecordedTable(FailoverNode table, DecisionLog log) : IInlineReplicatedTable
{
    private readonly IInlineReplicatedTable _table = table;
    private readonly FailoverNode _node = table;
    private QuorumState? _quorum;
    private uint _protocolVersion;

    /// <inheritdoc/>
    public bool IsUnused => _table.IsUnused;

    /// <inheritdoc/>
    public IReadOnlyCollection<NodeId> ConfirmedDown => _table.ConfirmedDown;

    /// <inheritdoc/>
    public void SetProtocolVersion(uint protocolVersion)
    {
        _protocolVersion = protocolVersion;
        Record(DecisionInput.Rules, writer => writer.WriteUInt32(protocolVersion));
        _table.SetProtocolVersion(protocolVersion);
    }

    /// <inheritdoc/>
    public void OnQuorumState(QuorumState quorum)
    {
        _quorum = quorum;
        Record(DecisionInput.Verdict, writer => DecisionCodec.Write(writer, quorum));
        _table.OnQuorumState(quorum);
    }

    /// <inheritdoc/>
    public byte[] Rewrite(ReadOnlySpan<byte> operation, uint encodedVersion) => _table.Rewrite(operation, encodedVersion);

    /// <inheritdoc/>
    public void Apply(LogPosition position, NodeId sender, ReadOnlySpan<byte> operation)
    {
        // Connection counts and replay positions arrive every few seconds, and would fill the log.
        if (operation is not [ActivityOperationCodec.ServerReportKind or CopyOperationCodec.ReplayReportKind, ..])
            log.RecordOperation(_node.Table, position, sender, operation);
        _table.Apply(position, sender, operation);
    }

    /// <inheritdoc/>
    public void BeginView(LogPosition position, IReadOnlyList<TableMember> members, bool earlierLeasesExpired)
    {
        var state = new StateWriter { ProtocolVersion = _protocolVersion };
        _table.Write(state);
        // The quorum state always precedes the view.
        log.RecordView(
            new RecordedView(_protocolVersion, log.Configurations, state.ToArray(), _quorum!, position, earlierLeasesExpired, members));
        _table.BeginView(position, members, earlierLeasesExpired);
    }

    /// <inheritdoc/>
    public void OnEarlierLeasesExpired(LogPosition position)
    {
        Record(DecisionInput.Cleared, writer => writer.WritePosition(position));
        _table.OnEarlierLeasesExpired(position);
    }

    /// <inheritdoc/>
    public void OnIndefinitePartition(LogPosition position)
    {
        Record(DecisionInput.Parted, writer => writer.WritePosition(position));
        _table.OnIndefinitePartition(position);
    }

    /// <inheritdoc/>
    public void Suspend() => _table.Suspend();

    /// <inheritdoc/>
    public void EndView()
    {
        Record(DecisionInput.EndOfView, static _ => { });
        _table.EndView();
    }

    /// <inheritdoc/>
    public void WriteLocal(StateWriter writer) => _table.WriteLocal(writer);

    /// <inheritdoc/>
    public void Write(StateWriter writer) => _table.Write(writer);

    /// <inheritdoc/>
    public void Read(ref StateReader reader) => _table.Read(ref reader);

    /// <inheritdoc/>
    public void WriteDurable(StateWriter writer) => _table.WriteDurable(writer);

    /// <inheritdoc/>
    public void ReadDurable(ref StateReader reader) => _table.ReadDurable(ref reader);

    private void Record(DecisionInput input, Action<StateWriter> write)
    {
        var writer = new StateWriter();
        write(writer);
        log.RecordInput(input, writer.ToArray());
    }
}
