using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover;

/// <summary>Notes all that a table of resources is told, and passes it on.</summary>
/// <param name="table">Decides.</param>
/// <param name="log">Keeps it.</param>
public sealed class RecordedTable(FailoverNode table, DecisionLog log) : IInlineReplicatedTable
{
    private readonly IInlineReplicatedTable _table = table;
    private QuorumState? _verdict;
    private uint _rules;

    /// <inheritdoc/>
    public bool IsUnused => _table.IsUnused;

    /// <inheritdoc/>
    public IReadOnlyCollection<NodeId> ConfirmedDown => _table.ConfirmedDown;

    /// <inheritdoc/>
    public void SetProtocolVersion(uint protocolVersion)
    {
        _rules = protocolVersion;
        Tell(DecisionInput.Rules, writer => writer.WriteUInt32(protocolVersion));
        _table.SetProtocolVersion(protocolVersion);
    }

    /// <inheritdoc/>
    public void OnQuorumState(QuorumState quorum)
    {
        _verdict = quorum;
        Tell(DecisionInput.Verdict, writer => DecisionCodec.Write(writer, quorum));
        _table.OnQuorumState(quorum);
    }

    /// <inheritdoc/>
    public byte[] Rewrite(ReadOnlySpan<byte> operation, uint encodedVersion) => _table.Rewrite(operation, encodedVersion);

    /// <inheritdoc/>
    public void Apply(LogPosition position, NodeId sender, ReadOnlySpan<byte> operation)
    {
        var writer = new StateWriter();
        DecisionCodec.Write(writer, position);
        writer.WriteNodeId(sender);
        writer.WriteBlob(operation);
        log.RecordInput(DecisionInput.Operation, writer.ToArray());
        _table.Apply(position, sender, operation);
    }

    /// <inheritdoc/>
    public void BeginView(LogPosition position, IReadOnlyList<ReplicaMember> members, bool earlierLeasesExpired)
    {
        var state = new StateWriter { ProtocolVersion = _rules };
        _table.Write(state);
        log.RecordView(new RecordedView(_rules, log.Sections, state.ToArray(), _verdict!, position, earlierLeasesExpired, members));   // a view is judged before it begins
        _table.BeginView(position, members, earlierLeasesExpired);
    }

    /// <inheritdoc/>
    public void OnEarlierLeasesExpired(LogPosition position)
    {
        Tell(DecisionInput.Cleared, writer => DecisionCodec.Write(writer, position));
        _table.OnEarlierLeasesExpired(position);
    }

    /// <inheritdoc/>
    public void OnIndefinitePartition(LogPosition position)
    {
        Tell(DecisionInput.Parted, writer => DecisionCodec.Write(writer, position));
        _table.OnIndefinitePartition(position);
    }

    /// <inheritdoc/>
    public void Suspend() => _table.Suspend();

    /// <inheritdoc/>
    public void EndView()
    {
        Tell(DecisionInput.EndOfView, static _ => { });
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

    private void Tell(DecisionInput input, Action<StateWriter> write)
    {
        var writer = new StateWriter();
        write(writer);
        log.RecordInput(input, writer.ToArray());
    }
}
