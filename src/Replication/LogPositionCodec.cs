using Membership.Quorum;

namespace Membership.Replication;

/// <summary>The wire and disk encoding of a <see cref="LogPosition"/>.</summary>
public static class LogPositionCodec
{
    public static void WritePosition(this StateWriter writer, LogPosition position)
    {
        writer.WriteUInt64(position.Era);
        writer.WriteUInt64(position.Step);
    }

    public static LogPosition ReadPosition(this ref StateReader reader) => new(reader.ReadUInt64(), reader.ReadUInt64());
}
