using Membership.Quorum;

namespace Membership.Failover;

/// <summary>The wire format of the operations on resources with roles. Kind numbers are never reused.</summary>
internal static class CopyOperationCodec
{
    public const byte FirstKind = 80;
    public const byte ReplayReportKind = 87;

    /// <summary>Writes the operation, or returns false if it is of another kind.</summary>
    public static bool TryWrite(StateWriter writer, Operation operation)
    {
        switch (operation)
        {
            case Operation.CopiesReported copies:
                writer.WriteByte(80);
                CopyReport.WriteAll(writer, copies.Reports);
                return true;
            case Operation.RecordProposed proposal:
                WriteHeader(writer, 81, proposal.Name);
                writer.WriteUInt64(proposal.Number);
                proposal.Record.Write(writer);
                return true;
            case Operation.WitnessHistory history:
                writer.WriteByte(82);
                history.LastGrantWithoutSender.Write(writer);
                return true;
            case Operation.Promote { StayedDown.Count: > 0 } stated:
                WriteHeader(writer, 88, stated.Name);
                writer.WriteNodeId(stated.Node);
                writer.WriteNodeIds(stated.StayedDown);
                return true;
            case Operation.Promote promote:
                WriteHeader(writer, 83, promote.Name);
                writer.WriteNodeId(promote.Node);
                writer.WriteBoolean(promote.MayLoseWrites);
                return true;
            case Operation.ClaimFailed failed:
                WriteHeader(writer, 84, failed.Name);
                writer.WriteUInt64(failed.Branch);
                return true;
            case Operation.Rebuild rebuild:
                WriteHeader(writer, 85, rebuild.Name);
                writer.WriteNodeId(rebuild.Node);
                return true;
            case Operation.Notified notified:
                WriteHeader(writer, 86, notified.Name);
                writer.WriteUInt64(notified.Transition);
                writer.WriteByte((byte)notified.Phase);
                return true;
            case Operation.ReplayReported replay:
                writer.WriteByte(ReplayReportKind);
                ReplayPosition.WriteAll(writer, replay.Positions);
                return true;
            default: return false;
        }
    }

    /// <summary>Reads an operation, or returns null if the kind is unknown.</summary>
    public static Operation? Read(byte kind, ref StateReader reader) => kind switch
    {
        80 => new Operation.CopiesReported(CopyReport.ReadAll(ref reader)),
        81 => new Operation.RecordProposed(reader.ReadString(), reader.ReadUInt64(), InSyncRecord.Read(ref reader)),
        82 => new Operation.WitnessHistory(WitnessGrantId.Read(ref reader)),
        83 => new Operation.Promote(reader.ReadString(), reader.ReadNodeId(), reader.ReadBoolean()),
        84 => new Operation.ClaimFailed(reader.ReadString(), reader.ReadUInt64()),
        85 => new Operation.Rebuild(reader.ReadString(), reader.ReadNodeId()),
        86 => new Operation.Notified(reader.ReadString(), reader.ReadUInt64(), (TransitionPhase)reader.ReadByte()),
        ReplayReportKind => new Operation.ReplayReported(ReplayPosition.ReadAll(ref reader)),
        88 => ReadStatement(ref reader),
        _ => null,
    };

    private static Operation.Promote? ReadStatement(ref StateReader reader)
    {
        var promote = new Operation.Promote(reader.ReadString(), reader.ReadNodeId(), false) { StayedDown = reader.ReadNodeIds() };
        return promote.StayedDown.Count > 0 ? promote : null;
    }

    private static void WriteHeader(StateWriter writer, byte kind, string name)
    {
        writer.WriteByte(kind);
        writer.WriteString(name);
    }
}
