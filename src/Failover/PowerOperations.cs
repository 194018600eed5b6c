using System.Diagnostics;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover;

/// <summary>The bytes of what is said about power.</summary>
internal static class PowerOperations
{
    /// <summary>No watchdog waits for longer.</summary>
    public static readonly TimeSpan WatchdogMax = TimeSpan.FromHours(1);

    public static void Write(StateWriter writer, Operation operation)
    {
        switch (operation)
        {
            case Operation.Means means:
                writer.WriteByte(45);
                WriteMeans(writer, means.Of);
                break;
            case Operation.Shoot shoot:
                writer.WriteByte(46);
                writer.WriteNodeId(shoot.Node);
                writer.WriteUInt64(shoot.Since);
                writer.WriteUInt32(shoot.Milliseconds);
                writer.WriteBoolean(shoot.StaysOff);
                writer.WriteBoolean(shoot.HasBegun);
                break;
            case Operation.ShotDone done:
                Begin(writer, 47, done.Shot);
                writer.WriteBoolean(done.HasBegun);
                writer.WriteByte((byte)done.Answer);
                writer.WriteBoolean(done.IsForGood);
                writer.WriteString(done.Reason);
                break;
            case Operation.ShotOver over: Begin(writer, 48, over.Shot); break;
            case Operation.ShotForgotten forgotten:
                Begin(writer, 49, forgotten.Shot);
                writer.WriteNodeId(forgotten.Node);
                break;
            case Operation.CertainlyOff off:
                writer.WriteByte(50);
                writer.WriteNodeId(off.Node);
                writer.WriteUInt64(off.Since);
                writer.WriteByte((byte)off.Proof);
                writer.WriteBoolean(off.IsForGood);
                break;
            case Operation.SwitchedOn on:
                writer.WriteByte(51);
                writer.WriteNodeId(on.Node);
                break;
            case Operation.SwitchPower power:
                writer.WriteByte(52);
                writer.WriteNodeId(power.Node);
                writer.WriteBoolean(power.IsOn);
                break;
            case Operation.Guarded guarded:
                writer.WriteByte(53);
                writer.WriteUInt32(guarded.Milliseconds);
                break;
            case Operation.CannotEnd stuck:
                writer.WriteByte(54);
                writer.WriteString(stuck.Name);
                writer.WriteUInt64(stuck.StartNumber);
                break;
            case Operation.LocksWait locks:
                writer.WriteByte(55);
                writer.WriteBoolean(locks.AreWaiting);
                break;
            default: throw new UnreachableException($"{operation} is not about power");
        }
    }

    /// <summary>Null: there is no such kind.</summary>
    public static Operation? Read(byte kind, ref StateReader reader) => kind switch
    {
        45 => new Operation.Means(ReadMeans(ref reader)),
        46 => new Operation.Shoot(reader.ReadNodeId(), reader.ReadUInt64(), reader.ReadUInt32(), reader.ReadBoolean()) { HasBegun = reader.ReadBoolean() },
        47 => new Operation.ShotDone(Place(ref reader), reader.ReadBoolean(), Answer(ref reader), reader.ReadBoolean(), reader.ReadString()),
        48 => new Operation.ShotOver(Place(ref reader)),
        49 => Place(ref reader) is var shot ? new Operation.ShotForgotten(reader.ReadNodeId(), shot) : null,
        50 => new Operation.CertainlyOff(reader.ReadNodeId(), reader.ReadUInt64(), (PowerProof)reader.ReadByte(), reader.ReadBoolean()),
        51 => new Operation.SwitchedOn(reader.ReadNodeId()),
        52 => new Operation.SwitchPower(reader.ReadNodeId(), reader.ReadBoolean()),
        53 => new Operation.Guarded(Time(ref reader)),
        54 => new Operation.CannotEnd(reader.ReadString(), reader.ReadUInt64()),
        55 => new Operation.LocksWait(reader.ReadBoolean()),
        _ => null,
    };

    public static void WriteMeans(StateWriter writer, IReadOnlyList<PowerMeans> all)
    {
        writer.WriteUInt16((ushort)all.Count);
        foreach (var means in all)
        {
            writer.WriteNodeId(means.Node);
            writer.WriteBoolean(means.MayShoot);
            writer.WriteBoolean(means.Answers);
            writer.WriteString(means.Reason);
        }
    }

    public static PowerMeans[] ReadMeans(ref StateReader reader)
    {
        var all = new PowerMeans[reader.ReadCount(sizeof(ushort) + 2 + sizeof(uint))];
        for (var i = 0; i < all.Length; i++) all[i] = new PowerMeans(reader.ReadNodeId(), reader.ReadBoolean(), reader.ReadBoolean(), reader.ReadString());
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

    private static PowerAnswer Answer(ref StateReader reader)
    {
        var answer = reader.ReadByte();
        if (answer > (byte)PowerAnswer.Off) reader.MarkFailed();
        return (PowerAnswer)answer;
    }
}
