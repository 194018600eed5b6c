using Membership.Links;
using Membership.Quorum;

namespace Membership.Checkpoints;

/// <summary>Carries the donor's table to the members, one chunk at a time, because locks share the send queue.</summary>
internal sealed class CheckpointTransfer
{
    private const int ChunkBytes = 8 * 1024;

    private readonly List<byte> _received = [];
    private byte[] _outgoing = [];
    private int _sentBytes;

    public bool HasBegun => _outgoing.Length > 0 || _received.Count > 0;

    /// <param name="withEntries">False if all members have the entries already.</param>
    public void Begin(CheckpointTable table, bool withEntries)
    {
        var writer = new StateWriter();
        writer.WriteBoolean(withEntries);
        if (withEntries) table.Write(writer);
        else table.Header.Write(writer);
        _outgoing = writer.ToArray();
    }

    public CheckpointMessage.Chunk? TakeNextChunk()
    {
        if (_sentBytes == _outgoing.Length || _sentBytes > _received.Count) return null;
        var from = _sentBytes;
        _sentBytes = Math.Min(from + ChunkBytes, _outgoing.Length);
        return new CheckpointMessage.Chunk(_outgoing[from.._sentBytes], _sentBytes == _outgoing.Length);
    }

    /// <summary>Returns the table after its last chunk, and null before.</summary>
    public CheckpointTable? Receive(CheckpointMessage.Chunk chunk, CheckpointTable? own)
    {
        _received.AddRange(chunk.Bytes);
        if (!chunk.IsLast) return null;
        var reader = new StateReader(_received.ToArray());
        var table = reader.ReadBoolean() ? CheckpointTable.Read(ref reader) : own?.WithHeader(CheckpointHeader.Read(ref reader));
        Invariant.Holds(reader.IsComplete, "CHECKPOINT-2", $"a table of {_received.Count} bytes");
        return table;
    }
}
