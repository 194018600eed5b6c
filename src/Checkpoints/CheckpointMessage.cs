using Membership.Quorum;
using Membership.Totem;

namespace Membership.Checkpoints;

/// <summary>A message of the checkpoint protocol. It counts only in the regular view in which it was sent.</summary>
internal abstract record CheckpointMessage
{
    private CheckpointMessage()
    {
    }

    private enum Kind : byte
    {
        Report,
        Grant,
        Start,
        Chunk,
        Request,
        Stored,
        Voters,
    }

    public byte[] Encode(RingId ring)
    {
        var writer = new StateWriter();
        writer.WriteByte(QuorumServiceRanges.Checkpoints);
        writer.WriteRingId(ring);
        Write(writer);
        return writer.ToArray();
    }

    /// <summary>Returns null if the bytes are malformed.</summary>
    public static CheckpointMessage? Decode(ReadOnlySpan<byte> bytes, out RingId ring)
    {
        var reader = new StateReader(bytes[1..]);
        ring = reader.ReadRingId();
        CheckpointMessage? message = (Kind)reader.ReadByte() switch
        {
            Kind.Report => new Report(
                reader.ReadBoolean() ? CheckpointHeader.Read(ref reader) : null, reader.ReadBoolean(), reader.ReadBoolean(),
                reader.ReadBoolean()),
            Kind.Grant => new Grant(WitnessGrantId.Read(ref reader), WitnessGrantId.Read(ref reader)),
            Kind.Start => new Start(reader.ReadBoolean()),
            Kind.Chunk => new Chunk(reader.ReadBlob().ToArray(), reader.ReadBoolean()),
            Kind.Request => new Request(reader.ReadUInt64(), CheckpointRequest.Read(ref reader)),
            Kind.Stored => new Stored(reader.ReadUInt64()),
            Kind.Voters => new Voters(CheckpointHeader.ReadVoters(ref reader)),
            _ => null,
        };
        return reader.IsComplete ? message : null;
    }

    protected abstract void Write(StateWriter writer);

    /// <summary>What a member brings to the view.</summary>
    /// <param name="Header">Null if it has no table.</param>
    /// <param name="HasStayedUp">This run of its daemon has adopted a table, and has announced no departure.</param>
    /// <param name="IsDamaged">It had a table, whose file is unreadable.</param>
    public sealed record Report(CheckpointHeader? Header, bool HasStayedUp, bool IsMarked, bool IsDamaged) : CheckpointMessage
    {
        protected override void Write(StateWriter writer)
        {
            writer.WriteByte((byte)Kind.Report);
            writer.WriteBoolean(Header is not null);
            Header?.Write(writer);
            writer.WriteBoolean(HasStayedUp);
            writer.WriteBoolean(IsMarked);
            writer.WriteBoolean(IsDamaged);
        }
    }

    /// <summary>The witness's grant to this view, and its latest grant to a ring without the sender.</summary>
    public sealed record Grant(WitnessGrantId Own, WitnessGrantId LastWithoutSender) : CheckpointMessage
    {
        protected override void Write(StateWriter writer)
        {
            writer.WriteByte((byte)Kind.Grant);
            Own.Write(writer);
            LastWithoutSender.Write(writer);
        }
    }

    /// <summary>Asks the donor to create the first table, or to accept a loss.</summary>
    public sealed record Start(bool AcceptsLoss) : CheckpointMessage
    {
        protected override void Write(StateWriter writer)
        {
            writer.WriteByte((byte)Kind.Start);
            writer.WriteBoolean(AcceptsLoss);
        }
    }

    /// <summary>A part of the table that the view adopts.</summary>
    public sealed record Chunk(byte[] Bytes, bool IsLast) : CheckpointMessage
    {
        protected override void Write(StateWriter writer)
        {
            writer.WriteByte((byte)Kind.Chunk);
            writer.WriteBlob(Bytes);
            writer.WriteBoolean(IsLast);
        }
    }

    public sealed record Request(ulong Number, CheckpointRequest Body) : CheckpointMessage
    {
        protected override void Write(StateWriter writer)
        {
            writer.WriteByte((byte)Kind.Request);
            writer.WriteUInt64(Number);
            Body.Write(writer);
        }
    }

    /// <summary>The sender's disk has this view's table up to the step.</summary>
    public sealed record Stored(ulong Step) : CheckpointMessage
    {
        protected override void Write(StateWriter writer)
        {
            writer.WriteByte((byte)Kind.Stored);
            writer.WriteUInt64(Step);
        }
    }

    /// <summary>The table's next voters.</summary>
    public sealed record Voters(IReadOnlyList<RecordVoters> Sets) : CheckpointMessage
    {
        protected override void Write(StateWriter writer)
        {
            writer.WriteByte((byte)Kind.Voters);
            CheckpointHeader.WriteVoters(writer, Sets);
        }
    }
}
