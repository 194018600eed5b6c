using Membership.Quorum;

namespace Membership.Checkpoints;

/// <summary>What a node keeps on its disk.</summary>
/// <param name="IsMarked">The node stored the table in a view of its own, and has reported to no other node since (C6).</param>
public sealed record StoredCheckpoints(CheckpointTable Table, bool IsMarked)
{
    public byte[] Encode()
    {
        var writer = new StateWriter();
        Write(writer);
        return writer.ToArray();
    }

    /// <summary>Returns null if the bytes are malformed.</summary>
    public static StoredCheckpoints? Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new StateReader(bytes);
        var stored = Read(ref reader);
        return reader.IsComplete ? stored : null;
    }

    internal void Write(StateWriter writer)
    {
        Table.Write(writer);
        writer.WriteBoolean(IsMarked);
    }

    internal static StoredCheckpoints Read(ref StateReader reader) => new(CheckpointTable.Read(ref reader), reader.ReadBoolean());
}
