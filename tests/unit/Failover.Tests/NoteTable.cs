using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Tests;

/// <summary>A minimal replicated table for tests: a list of text notes in the order in which they were applied.</summary>
internal sealed class NoteTable : IInlineReplicatedTable
{
    private string[] _notes = [];
    private uint _protocolVersion;

    /// <summary>All notes, joined by spaces.</summary>
    public string Text => string.Join(' ', _notes);

    public bool IsUnused => _notes.Length == 0;

    public IReadOnlyCollection<NodeId> ConfirmedDown => [];

    public void SetProtocolVersion(uint protocolVersion) => _protocolVersion = protocolVersion;

    /// <summary>Appends an asterisk to an operation that is re-encoded for the next protocol version, so that tests can see that.</summary>
    public byte[] Rewrite(ReadOnlySpan<byte> operation, uint encodedVersion) =>
        _protocolVersion == TestNode.NextProtocolVersion && encodedVersion != _protocolVersion
            ? [.. operation, (byte)'*']
            : operation.ToArray();

    public void Apply(LogPosition position, NodeId sender, ReadOnlySpan<byte> operation) =>
        _notes = [.. _notes, System.Text.Encoding.UTF8.GetString(operation)];

    public void BeginView(LogPosition position, IReadOnlyList<TableMember> members, bool earlierLeasesExpired)
    {
    }

    public void OnEarlierLeasesExpired(LogPosition position)
    {
    }

    public void EndView()
    {
    }

    public void Write(StateWriter writer) => writer.WriteStrings(_notes);

    public void Read(ref StateReader reader) => _notes = reader.ReadStrings();

    public void WriteDurable(StateWriter writer) => Write(writer);

    public void ReadDurable(ref StateReader reader) => Read(ref reader);

    public void WriteLocal(StateWriter writer)
    {
    }
}
