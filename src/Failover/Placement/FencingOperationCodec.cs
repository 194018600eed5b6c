using System.Diagnostics;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover;

/// <summary>The wire format of the fencing operations.</summary>
internal static class FencingOperationCodec
{
    /// <summary>The longest watchdog timeout that the protocol accepts.</summary>
    public static readonly TimeSpan WatchdogMax = TimeSpan.FromHours(1);

    public static void Write(StateWriter writer, Operation operation)
    {
        switch (operation)
        {
            case Operation.FenceCapabilities capability:
                writer.WriteByte(45);
                WriteCapabilities(writer, capability.Capabilities);
                break;
            case Operation.FenceDecided decided:
                writer.WriteByte(46);
                writer.WriteNodeId(decided.Node);
                writer.WriteUInt64(decided.AbsenceId);
                writer.WriteUInt32(decided.Milliseconds);
                writer.WriteBoolean(decided.StaysOff);
                writer.WriteBoolean(decided.HasBegun);
                break;
            case Operation.FenceFinished finished:
                WriteHeader(writer, 47, finished.DecidedAt);
                writer.WriteBoolean(finished.HasBegun);
                writer.WriteByte((byte)finished.Answer);
                writer.WriteBoolean(finished.IsPermanent);
                writer.WriteString(finished.Reason);
                break;
            case Operation.FenceExpired expired: WriteHeader(writer, 48, expired.DecidedAt); break;
            case Operation.FenceForgotten forgotten:
                WriteHeader(writer, 49, forgotten.DecidedAt);
                writer.WriteNodeId(forgotten.Node);
                break;
            case Operation.NodeProvedDown proved:
                writer.WriteByte(50);
                writer.WriteNodeId(proved.Node);
                writer.WriteUInt64(proved.AbsenceId);
                writer.WriteByte((byte)proved.Proof);
                writer.WriteBoolean(proved.IsPermanent);
                break;
            case Operation.PoweredOn on:
                writer.WriteByte(51);
                writer.WriteNodeId(on.Node);
                break;
            case Operation.PowerCommand power:
                writer.WriteByte(52);
                writer.WriteNodeId(power.Node);
                writer.WriteBoolean(power.IsOn);
                break;
            case Operation.WatchdogChanged watchdog:
                writer.WriteByte(53);
                writer.WriteUInt32(watchdog.Milliseconds);
                break;
            case Operation.StopFailed stopFailed:
                writer.WriteByte(54);
                writer.WriteString(stopFailed.Name);
                writer.WriteUInt64(stopFailed.StartNumber);
                break;
            case Operation.LocksWaiting locks:
                writer.WriteByte(55);
                writer.WriteBoolean(locks.AreWaiting);
                break;
            default: throw new UnreachableException($"{operation} is not a fencing operation");
        }
    }

    /// <summary>Reads the operation of a kind. Returns null if the kind is unknown.</summary>
    public static Operation? Read(byte kind, ref StateReader reader) => kind switch
    {
        45 => new Operation.FenceCapabilities(ReadCapabilities(ref reader)),
        46 => new Operation.FenceDecided(reader.ReadNodeId(), reader.ReadUInt64(), reader.ReadUInt32(), reader.ReadBoolean())
        { HasBegun = reader.ReadBoolean() },
        47 => new Operation.FenceFinished(reader.ReadPosition(), reader.ReadBoolean(), ReadPowerStatus(ref reader),
            reader.ReadBoolean(), reader.ReadString()),
        48 => new Operation.FenceExpired(reader.ReadPosition()),
        49 => reader.ReadPosition() is var decidedAt ? new Operation.FenceForgotten(reader.ReadNodeId(), decidedAt) : null,
        50 => new Operation.NodeProvedDown(reader.ReadNodeId(), reader.ReadUInt64(), (DownProof)reader.ReadByte(), reader.ReadBoolean()),
        51 => new Operation.PoweredOn(reader.ReadNodeId()),
        52 => new Operation.PowerCommand(reader.ReadNodeId(), reader.ReadBoolean()),
        53 => new Operation.WatchdogChanged(ReadWatchdogTimeout(ref reader)),
        54 => new Operation.StopFailed(reader.ReadString(), reader.ReadUInt64()),
        55 => new Operation.LocksWaiting(reader.ReadBoolean()),
        _ => null,
    };

    public static void WriteCapabilities(StateWriter writer, IReadOnlyList<FenceCapability> capabilities)
    {
        writer.WriteUInt16((ushort)capabilities.Count);
        foreach (var capability in capabilities)
        {
            writer.WriteNodeId(capability.Node);
            writer.WriteBoolean(capability.MayFence);
            writer.WriteBoolean(capability.DevicesRespond);
            writer.WriteString(capability.Reason);
        }
    }

    public static FenceCapability[] ReadCapabilities(ref StateReader reader)
    {
        var capabilities = new FenceCapability[reader.ReadCount(sizeof(ushort) + 2 + sizeof(uint))];
        for (var i = 0; i < capabilities.Length; i++)
            capabilities[i] = new FenceCapability(reader.ReadNodeId(), reader.ReadBoolean(), reader.ReadBoolean(), reader.ReadString());
        return capabilities;
    }

    private static void WriteHeader(StateWriter writer, byte kind, LogPosition position)
    {
        writer.WriteByte(kind);
        writer.WritePosition(position);
    }

    private static uint ReadWatchdogTimeout(ref StateReader reader)
    {
        var milliseconds = reader.ReadUInt32();
        if (milliseconds > WatchdogMax.TotalMilliseconds) reader.MarkFailed();
        return milliseconds;
    }

    private static PowerStatus ReadPowerStatus(ref StateReader reader)
    {
        var answer = reader.ReadByte();
        if (answer > (byte)PowerStatus.Off) reader.MarkFailed();
        return (PowerStatus)answer;
    }
}
