using System.Diagnostics;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover;

/// <summary>The bytes of what is said about power.</summary>
internal static class FencingOperationCodec
{
    /// <summary>No watchdog waits for longer.</summary>
    public static readonly TimeSpan WatchdogMax = TimeSpan.FromHours(1);

    public static void Write(StateWriter writer, Operation operation)
    {
        switch (operation)
        {
            case Operation.FenceCapabilities means:
                writer.WriteByte(45);
                WriteCapabilities(writer, means.Capabilities);
                break;
            case Operation.FenceDecided shoot:
                writer.WriteByte(46);
                writer.WriteNodeId(shoot.Node);
                writer.WriteUInt64(shoot.AbsenceId);
                writer.WriteUInt32(shoot.Milliseconds);
                writer.WriteBoolean(shoot.StaysOff);
                writer.WriteBoolean(shoot.HasBegun);
                break;
            case Operation.FenceFinished done:
                Begin(writer, 47, done.DecidedAt);
                writer.WriteBoolean(done.HasBegun);
                writer.WriteByte((byte)done.Answer);
                writer.WriteBoolean(done.IsPermanent);
                writer.WriteString(done.Reason);
                break;
            case Operation.FenceExpired over: Begin(writer, 48, over.DecidedAt); break;
            case Operation.FenceForgotten forgotten:
                Begin(writer, 49, forgotten.DecidedAt);
                writer.WriteNodeId(forgotten.Node);
                break;
            case Operation.NodeProvedDown off:
                writer.WriteByte(50);
                writer.WriteNodeId(off.Node);
                writer.WriteUInt64(off.AbsenceId);
                writer.WriteByte((byte)off.Proof);
                writer.WriteBoolean(off.IsPermanent);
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
            case Operation.WatchdogChanged guarded:
                writer.WriteByte(53);
                writer.WriteUInt32(guarded.Milliseconds);
                break;
            case Operation.StopFailed stuck:
                writer.WriteByte(54);
                writer.WriteString(stuck.Name);
                writer.WriteUInt64(stuck.StartNumber);
                break;
            case Operation.LocksWaiting locks:
                writer.WriteByte(55);
                writer.WriteBoolean(locks.AreWaiting);
                break;
            default: throw new UnreachableException($"{operation} is not about power");
        }
    }

    /// <summary>Null: there is no such kind.</summary>
    public static Operation? Read(byte kind, ref StateReader reader) => kind switch
    {
        45 => new Operation.FenceCapabilities(ReadCapabilities(ref reader)),
        46 => new Operation.FenceDecided(reader.ReadNodeId(), reader.ReadUInt64(), reader.ReadUInt32(), reader.ReadBoolean()) { HasBegun = reader.ReadBoolean() },
        47 => new Operation.FenceFinished(Place(ref reader), reader.ReadBoolean(), Answer(ref reader), reader.ReadBoolean(), reader.ReadString()),
        48 => new Operation.FenceExpired(Place(ref reader)),
        49 => Place(ref reader) is var shot ? new Operation.FenceForgotten(reader.ReadNodeId(), shot) : null,
        50 => new Operation.NodeProvedDown(reader.ReadNodeId(), reader.ReadUInt64(), (DownProof)reader.ReadByte(), reader.ReadBoolean()),
        51 => new Operation.PoweredOn(reader.ReadNodeId()),
        52 => new Operation.PowerCommand(reader.ReadNodeId(), reader.ReadBoolean()),
        53 => new Operation.WatchdogChanged(Time(ref reader)),
        54 => new Operation.StopFailed(reader.ReadString(), reader.ReadUInt64()),
        55 => new Operation.LocksWaiting(reader.ReadBoolean()),
        _ => null,
    };

    public static void WriteCapabilities(StateWriter writer, IReadOnlyList<FenceCapability> all)
    {
        writer.WriteUInt16((ushort)all.Count);
        foreach (var means in all)
        {
            writer.WriteNodeId(means.Node);
            writer.WriteBoolean(means.MayFence);
            writer.WriteBoolean(means.DevicesRespond);
            writer.WriteString(means.Reason);
        }
    }

    public static FenceCapability[] ReadCapabilities(ref StateReader reader)
    {
        var all = new FenceCapability[reader.ReadCount(sizeof(ushort) + 2 + sizeof(uint))];
        for (var i = 0; i < all.Length; i++) all[i] = new FenceCapability(reader.ReadNodeId(), reader.ReadBoolean(), reader.ReadBoolean(), reader.ReadString());
        return all;
    }

    private static void Begin(StateWriter writer, byte kind, LogPosition place)
    {
        writer.WriteByte(kind);
        writer.WriteUInt64(place.Era);
        writer.WriteUInt64(place.Step);
    }

    private static LogPosition Place(ref StateReader reader) => new(reader.ReadUInt64(), reader.ReadUInt64());

    private static uint Time(ref StateReader reader)
    {
        var milliseconds = reader.ReadUInt32();
        if (milliseconds > WatchdogMax.TotalMilliseconds) reader.MarkFailed();
        return milliseconds;
    }

    private static PowerStatus Answer(ref StateReader reader)
    {
        var answer = reader.ReadByte();
        if (answer > (byte)PowerStatus.Off) reader.MarkFailed();
        return (PowerStatus)answer;
    }
}
