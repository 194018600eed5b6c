using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover;

/// <content>The wire format. The number of a kind is never reused; 13 and 42 are retired.</content>
public abstract partial record Operation
{
    private const byte BatchKind = 96;

    /// <summary>Encodes the operation for the replicated log.</summary>
    /// <param name="mapText">Replaces each name and text, for anonymization; null keeps them.</param>
    public byte[] ToBytes(Func<string, string>? mapText = null)
    {
        var writer = new StateWriter { MapText = mapText };
        if (!TryWriteResourceOperation(writer) && !TryWriteNodeOperation(writer) && !ActivityOperationCodec.TryWrite(writer, this)
            && !CopyOperationCodec.TryWrite(writer, this))
            FencingOperationCodec.Write(writer, this);
        return writer.ToArray();
    }

    /// <summary>Writes an operation on one resource. Returns false for any other kind.</summary>
    private bool TryWriteResourceOperation(StateWriter writer)
    {
        switch (this)
        {
            case Runs runs:
                WriteHeader(writer, 1, runs.Name);
                writer.WriteUInt64(runs.StartNumber);
                break;
            case Ended ended:
                WriteHeader(writer, ended.Failure is null ? (byte)2 : (byte)78, ended.Name);
                writer.WriteUInt64(ended.StartNumber);
                writer.WriteBoolean(ended.HasFailed);
                writer.WriteBoolean(ended.LeaseEnded);
                writer.WriteString(ended.Reason);
                if (ended.Failure is { } failure) writer.WriteByte((byte)failure);
                break;
            case Batch batch:
                writer.WriteByte(BatchKind);
                writer.WriteUInt16((ushort)batch.Parts.Count);
                foreach (var part in batch.Parts) writer.WriteBlob(part.ToBytes(writer.MapText));
                break;
            case ResourceGraceEnded grace:
                WriteHeader(writer, 91, grace.Name);
                writer.WriteNodeId(grace.Node);
                writer.WritePosition(grace.ViewBeganAt);
                break;
            case FailbackDue due:
                WriteHeader(writer, 4, due.Name);
                writer.WriteUInt64(due.StartNumber);
                break;
            case ResourceCommand command:
                WriteHeader(writer, 5, command.Name);
                writer.WriteByte((byte)command.Action);
                writer.WriteNodeId(command.Node);
                break;
            case ResetFailures reset:
                WriteHeader(writer, reset.MayMoveGroup ? (byte)77 : (byte)9, reset.Name);
                writer.WriteUInt64(reset.StartNumber);
                break;
            case StartNumberUsed used:
                WriteHeader(writer, 16, used.Name);
                writer.WriteUInt64(used.StartNumber);
                writer.WriteUInt64(used.Highest);
                break;
            case Troubled troubled:
                WriteHeader(writer, troubled.AwaitsPackageUpgrade ? (byte)93 : (byte)43, troubled.Name);
                writer.WriteUInt64(troubled.StartNumber);
                writer.WriteByte((byte)troubled.Trouble);
                writer.WriteString(troubled.Reason);
                break;
            case TimeLeft left:
                WriteHeader(writer, 94, left.Name);
                writer.WriteUInt64(left.StartNumber);
                writer.WriteBoolean(left.IsStop);
                writer.WriteUInt32(left.Milliseconds);
                break;
            case Failing failing:
                WriteHeader(writer, 97, failing.Name);
                writer.WriteUInt64(failing.StartNumber);
                writer.WriteUInt32(failing.Milliseconds);
                break;
            case CheckPassed passed:
                WriteHeader(writer, 95, passed.Name);
                writer.WriteString(passed.Settings);
                break;
            default: return false;
        }


        return true;
    }

    /// <summary>Writes an operation on a node, its keeper or its disk. Returns false for any other kind.</summary>
    private bool TryWriteNodeOperation(StateWriter writer)
    {
        switch (this)
        {
            case QuorumEnding ending:
                writer.WriteByte(90);
                writer.WriteBoolean(ending.IsEnding);
                break;
            case KeeperChanged keeper:
                writer.WriteByte(3);
                writer.WriteBoolean(keeper.IsThere);
                break;
            case Standby standby:
                writer.WriteByte(6);
                writer.WriteNodeId(standby.Node);
                writer.WriteBoolean(standby.IsOn);
                break;
            case ConfirmDown down:
                writer.WriteByte(7);
                writer.WriteNodeId(down.Node);
                break;
            case Leaving: writer.WriteByte(8); break;
            case VoteLeaving: writer.WriteByte(92); break;
            case ConfigurationRead configuration:
                writer.WriteByte(10);
                writer.WriteUInt64(configuration.Digest);
                break;
            case ConnectivityReport connectivity: WriteHeader(writer, 11, connectivity.Failed); break;
            case ApplyConnectivity apply:
                writer.WriteByte(12);
                writer.WriteUInt32(apply.ReportCount);
                break;
            case ConfirmAbsence absence:
                writer.WriteByte(14);
                writer.WriteNodeId(absence.Node);
                writer.WriteUInt64(absence.AbsenceId);
                writer.WriteBoolean(absence.IsPermanent);
                break;
            case Stored stored:
                writer.WriteByte(15);
                writer.WritePosition(stored.Position);
                break;
            case RestartAnnounced restart:
                writer.WriteByte(40);
                writer.WriteUInt32(restart.Milliseconds);
                break;
            case RestartLeaseEnded leaseEnded:
                writer.WriteByte(41);
                writer.WriteNodeId(leaseEnded.Node);
                writer.WriteUInt64(leaseEnded.Incarnation);
                break;
            case Resumed resumed:
                WriteHeader(writer, 98, resumed.Names);
                writer.WriteUInt32(resumed.Milliseconds);
                break;
            case KeeperLeaving: writer.WriteByte(44); break;
            default: return false;
        }


        return true;
    }

    /// <summary>Decodes an operation. Returns null for malformed bytes, which all members then ignore.</summary>
    internal static Operation? Read(ReadOnlySpan<byte> bytes)
    {
        var reader = new StateReader(bytes);
        Operation? operation = reader.ReadByte() switch
        {
            1 => new Runs(reader.ReadString(), reader.ReadUInt64()),
            2 => ReadEnded(ref reader),
            3 => new KeeperChanged(reader.ReadBoolean()),
            4 => new FailbackDue(reader.ReadString(), reader.ReadUInt64()),
            5 => new ResourceCommand(reader.ReadString(), (ResourceAction)reader.ReadByte(), reader.ReadNodeId()),
            6 => new Standby(reader.ReadNodeId(), reader.ReadBoolean()),
            7 => new ConfirmDown(reader.ReadNodeId()),
            8 => new Leaving(),
            9 => new ResetFailures(reader.ReadString(), reader.ReadUInt64()),
            10 => new ConfigurationRead(reader.ReadUInt64()),
            11 => new ConnectivityReport(reader.ReadStrings()),
            12 => new ApplyConnectivity(reader.ReadUInt32()),
            14 => new ConfirmAbsence(reader.ReadNodeId(), reader.ReadUInt64(), reader.ReadBoolean()),
            15 => new Stored(reader.ReadPosition()),
            16 => new StartNumberUsed(reader.ReadString(), reader.ReadUInt64(), reader.ReadUInt64()),
            40 => new RestartAnnounced(reader.ReadUInt32()),
            41 => new RestartLeaseEnded(reader.ReadNodeId(), reader.ReadUInt64()),
            43 => ReadTroubled(ref reader),
            44 => new KeeperLeaving(),
            77 => new ResetFailures(reader.ReadString(), reader.ReadUInt64()) { MayMoveGroup = true },
            78 => ReadEnded(ref reader) with { Failure = (RunFailureKind)reader.ReadByte() },
            90 => new QuorumEnding(reader.ReadBoolean()),
            91 => new ResourceGraceEnded(reader.ReadString(), reader.ReadNodeId(), reader.ReadPosition()),
            92 => new VoteLeaving(),
            93 => ReadTroubled(ref reader) with { AwaitsPackageUpgrade = true },
            94 => new TimeLeft(reader.ReadString(), reader.ReadUInt64(), reader.ReadBoolean(), reader.ReadUInt32()),
            95 => new CheckPassed(reader.ReadString(), reader.ReadString()),
            97 => new Failing(reader.ReadString(), reader.ReadUInt64(), reader.ReadUInt32()),
            98 => new Resumed(reader.ReadStrings(), reader.ReadUInt32()),
            BatchKind => ReadBatch(ref reader),
            var kind when kind >= CopyOperationCodec.FirstKind => CopyOperationCodec.Read(kind, ref reader),
            var kind when kind >= ActivityOperationCodec.FirstKind => ActivityOperationCodec.Read(kind, ref reader),
            var kind => FencingOperationCodec.Read(kind, ref reader),
        };
        return reader.IsComplete ? operation : null;
    }

    private static Batch? ReadBatch(ref StateReader reader)
    {
        List<Operation> parts = [];
        for (var left = reader.ReadCount(sizeof(uint)); left > 0; left--)
        {
            var bytes = reader.ReadBlob();
            if (bytes is [BatchKind, ..] || Read(bytes) is not { } part || !Batch.Accepts(part)) return null;
            parts.Add(part);
        }

        return new Batch(parts);
    }

    private static Ended ReadEnded(ref StateReader reader) =>
        new(reader.ReadString(), reader.ReadUInt64(), reader.ReadBoolean(), reader.ReadBoolean(), reader.ReadString());

    private static Troubled ReadTroubled(ref StateReader reader) =>
        new(reader.ReadString(), reader.ReadUInt64(), (Trouble)reader.ReadByte(), reader.ReadString());

    private static void WriteHeader(StateWriter writer, byte kind, IReadOnlyCollection<string> names)
    {
        writer.WriteByte(kind);
        writer.WriteStrings(names);
    }

    private static void WriteHeader(StateWriter writer, byte kind, string name)
    {
        writer.WriteByte(kind);
        writer.WriteString(name);
    }
}
