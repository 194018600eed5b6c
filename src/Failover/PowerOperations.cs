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
                writer.Byte(45);
                WriteMeans(writer, means.Of);
                break;
            case Operation.Shoot shoot:
                writer.Byte(46);
                writer.Node(shoot.Node);
                writer.UInt64(shoot.Since);
                writer.UInt32(shoot.Milliseconds);
                writer.Flag(shoot.StaysOff);
                writer.Flag(shoot.HasBegun);
                break;
            case Operation.ShotDone done:
                Begin(writer, 47, done.Shot);
                writer.Flag(done.HasBegun);
                writer.Byte((byte)done.Answer);
                writer.Flag(done.IsForGood);
                writer.Text(done.Reason);
                break;
            case Operation.ShotOver over: Begin(writer, 48, over.Shot); break;
            case Operation.ShotForgotten forgotten:
                Begin(writer, 49, forgotten.Shot);
                writer.Node(forgotten.Node);
                break;
            case Operation.CertainlyOff off:
                writer.Byte(50);
                writer.Node(off.Node);
                writer.UInt64(off.Since);
                writer.Byte((byte)off.Proof);
                writer.Flag(off.IsForGood);
                break;
            case Operation.SwitchedOn on:
                writer.Byte(51);
                writer.Node(on.Node);
                break;
            case Operation.SwitchPower power:
                writer.Byte(52);
                writer.Node(power.Node);
                writer.Flag(power.IsOn);
                break;
            case Operation.Guarded guarded:
                writer.Byte(53);
                writer.UInt32(guarded.Milliseconds);
                break;
            case Operation.CannotEnd stuck:
                writer.Byte(54);
                writer.Text(stuck.Name);
                writer.UInt64(stuck.StartNumber);
                break;
            case Operation.LocksWait locks:
                writer.Byte(55);
                writer.Flag(locks.AreWaiting);
                break;
            default: throw new UnreachableException($"{operation} is not about power");
        }
    }

    /// <summary>Null: there is no such kind.</summary>
    public static Operation? Read(byte kind, ref StateReader reader) => kind switch
    {
        45 => new Operation.Means(ReadMeans(ref reader)),
        46 => new Operation.Shoot(reader.Node(), reader.UInt64(), reader.UInt32(), reader.Flag()) { HasBegun = reader.Flag() },
        47 => new Operation.ShotDone(Place(ref reader), reader.Flag(), Answer(ref reader), reader.Flag(), reader.Text()),
        48 => new Operation.ShotOver(Place(ref reader)),
        49 => Place(ref reader) is var shot ? new Operation.ShotForgotten(reader.Node(), shot) : null,
        50 => new Operation.CertainlyOff(reader.Node(), reader.UInt64(), (PowerProof)reader.Byte(), reader.Flag()),
        51 => new Operation.SwitchedOn(reader.Node()),
        52 => new Operation.SwitchPower(reader.Node(), reader.Flag()),
        53 => new Operation.Guarded(Time(ref reader)),
        54 => new Operation.CannotEnd(reader.Text(), reader.UInt64()),
        55 => new Operation.LocksWait(reader.Flag()),
        _ => null,
    };

    public static void WriteMeans(StateWriter writer, IReadOnlyList<PowerMeans> all)
    {
        writer.UInt16((ushort)all.Count);
        foreach (var means in all)
        {
            writer.Node(means.Node);
            writer.Flag(means.MayShoot);
            writer.Flag(means.Answers);
            writer.Text(means.Reason);
        }
    }

    public static PowerMeans[] ReadMeans(ref StateReader reader)
    {
        var all = new PowerMeans[reader.Count(sizeof(ushort) + 2 + sizeof(uint))];
        for (var i = 0; i < all.Length; i++) all[i] = new PowerMeans(reader.Node(), reader.Flag(), reader.Flag(), reader.Text());
        return all;
    }

    private static void Begin(StateWriter writer, byte kind, LogPosition place)
    {
        writer.Byte(kind);
        writer.UInt64(place.Era);
        writer.UInt64(place.Step);
    }

    private static LogPosition Place(ref StateReader reader) => new(reader.UInt64(), reader.UInt64());

    private static uint Time(ref StateReader reader)
    {
        var milliseconds = reader.UInt32();
        if (milliseconds > WatchdogMax.TotalMilliseconds) reader.Fail();
        return milliseconds;
    }

    private static PowerAnswer Answer(ref StateReader reader)
    {
        var answer = reader.Byte();
        if (answer > (byte)PowerAnswer.Off) reader.Fail();
        return (PowerAnswer)answer;
    }
}
