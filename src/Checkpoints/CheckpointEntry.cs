using System.Text;
using Membership.Quorum;

namespace Membership.Checkpoints;

/// <summary>One checkpoint. Nobody may modify its value.</summary>
public sealed record CheckpointEntry(string Name, byte[] Value, ulong Version, ulong Token)
{
    public const int NameBytesMax = 255;
    public const int ValueBytesMax = 2048;

    private const int OverheadBytes = 40;

    /// <summary>An operator has accepted a loss since this write.</summary>
    public bool MayBeStale { get; init; }

    internal ulong WriteId { get; init; }

    /// <summary>What the entry counts towards the table's limit, which is at least its encoded size.</summary>
    internal int Bytes => OverheadBytes + Encoding.UTF8.GetByteCount(Name) + Value.Length;

    internal void Write(StateWriter writer)
    {
        writer.WriteString(Name);
        writer.WriteBlob(Value);
        writer.WriteUInt64(Version);
        writer.WriteUInt64(Token);
        writer.WriteUInt64(WriteId);
        writer.WriteBoolean(MayBeStale);
    }

    internal static CheckpointEntry Read(ref StateReader reader) =>
        new(reader.ReadString(), reader.ReadBlob().ToArray(), reader.ReadUInt64(), reader.ReadUInt64())
        {
            WriteId = reader.ReadUInt64(),
            MayBeStale = reader.ReadBoolean(),
        };
}
