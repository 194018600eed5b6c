using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover;

/// <content>As bytes. Numbers of kinds are never used again.</content>
public abstract partial record Operation
{
    /// <summary>As it is ordered.</summary>
    /// <param name="textAs">What stands there instead of each name and text; null: they do.</param>
    public byte[] ToBytes(Func<string, string>? textAs = null)
    {
        var writer = new StateWriter { MapText = textAs };
        if (!TryWriteOfResource(writer) && !TryWriteOfMember(writer) && !ActivityOperationCodec.TryWrite(writer, this))
            FencingOperationCodec.Write(writer, this);
        return writer.ToArray();
    }

    /// <summary>Writes what is about one resource; false: this is not.</summary>
    private bool TryWriteOfResource(StateWriter writer)
    {
        switch (this)
        {
            case Runs runs:
                Begin(writer, 1, runs.Name);
                writer.WriteUInt64(runs.StartNumber);
                break;
            case Ended ended:
                Begin(writer, 2, ended.Name);
                writer.WriteUInt64(ended.StartNumber);
                writer.WriteBoolean(ended.HasFailed);
                writer.WriteBoolean(ended.LeaseEnded);
                writer.WriteString(ended.Reason);
                break;
            case FailbackDue due:
                Begin(writer, 4, due.Name);
                writer.WriteUInt64(due.StartNumber);
                break;
            case ResourceCommand act:
                Begin(writer, 5, act.Name);
                writer.WriteByte((byte)act.Action);
                writer.WriteNodeId(act.Node);
                break;
            case ResetFailures forgive:
                Begin(writer, 9, forgive.Name);
                writer.WriteUInt64(forgive.StartNumber);
                break;
            case StartNumberUsed used:
                Begin(writer, 16, used.Name);
                writer.WriteUInt64(used.StartNumber);
                writer.WriteUInt64(used.Highest);
                break;
            case Troubled troubled:
                Begin(writer, 43, troubled.Name);
                writer.WriteUInt64(troubled.StartNumber);
                writer.WriteByte((byte)troubled.Trouble);
                writer.WriteString(troubled.Reason);
                break;
            default: return false;
        }

        return true;
    }

    /// <summary>Writes what a member or an operator says of a machine, its keeper and its disk; false: it is about power.</summary>
    private bool TryWriteOfMember(StateWriter writer)
    {
        switch (this)
        {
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
            case ConfigurationRead section:
                writer.WriteByte(10);
                writer.WriteUInt64(section.Digest);
                break;
            case ConnectivityReport probed: Begin(writer, 11, probed.Failed); break;
            case ApplyConnectivity weigh:
                writer.WriteByte(12);
                writer.WriteUInt32(weigh.ReportCount);
                break;
            case KeeperAnswers answers:
                writer.WriteByte(13);
                writer.WriteUInt16((ushort)answers.Held.Count);
                foreach (var resource in answers.Held) resource.Write(writer);
                break;
            case ConfirmAbsence absence:
                writer.WriteByte(14);
                writer.WriteNodeId(absence.Node);
                writer.WriteUInt64(absence.AbsenceId);
                writer.WriteBoolean(absence.IsPermanent);
                break;
            case Stored stored:
                writer.WriteByte(15);
                writer.WriteUInt64(stored.Position.Era);
                writer.WriteUInt64(stored.Position.Step);
                break;
            case RestartAnnounced away:
                writer.WriteByte(40);
                writer.WriteUInt32(away.Milliseconds);
                break;
            case RestartLeaseEnded over:
                writer.WriteByte(41);
                writer.WriteNodeId(over.Node);
                writer.WriteUInt64(over.Incarnation);
                break;
            case UnmanagedFound seen: Begin(writer, 42, seen.Names); break;
            case KeeperLeaving: writer.WriteByte(44); break;
            default: return false;
        }

        return true;
    }

    /// <summary>Null: it makes no sense, at every member alike.</summary>
    internal static Operation? Read(ReadOnlySpan<byte> bytes)
    {
        var reader = new StateReader(bytes);
        Operation? operation = reader.ReadByte() switch
        {
            1 => new Runs(reader.ReadString(), reader.ReadUInt64()),
            2 => new Ended(reader.ReadString(), reader.ReadUInt64(), reader.ReadBoolean(), reader.ReadBoolean(), reader.ReadString()),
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
            13 => new KeeperAnswers(HeldResource.ReadAll(ref reader)),
            14 => new ConfirmAbsence(reader.ReadNodeId(), reader.ReadUInt64(), reader.ReadBoolean()),
            15 => new Stored(new LogPosition(reader.ReadUInt64(), reader.ReadUInt64())),
            16 => new StartNumberUsed(reader.ReadString(), reader.ReadUInt64(), reader.ReadUInt64()),
            40 => new RestartAnnounced(reader.ReadUInt32()),
            41 => new RestartLeaseEnded(reader.ReadNodeId(), reader.ReadUInt64()),
            42 => new UnmanagedFound(reader.ReadStrings()),
            43 => new Troubled(reader.ReadString(), reader.ReadUInt64(), (Trouble)reader.ReadByte(), reader.ReadString()),
            44 => new KeeperLeaving(),
            var kind when kind >= ActivityOperationCodec.FirstKind => ActivityOperationCodec.Read(kind, ref reader),
            var kind => FencingOperationCodec.Read(kind, ref reader),
        };
        return reader.IsComplete ? operation : null;
    }

    private static void Begin(StateWriter writer, byte kind, IReadOnlyCollection<string> names)
    {
        writer.WriteByte(kind);
        writer.WriteStrings(names);
    }

    private static void Begin(StateWriter writer, byte kind, string name)
    {
        writer.WriteByte(kind);
        writer.WriteString(name);
    }
}
