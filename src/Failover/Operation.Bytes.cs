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
        if (!TryWriteOfResource(writer) && !TryWriteOfMember(writer)) PowerOperations.Write(writer, this);
        return writer.ToArray();
    }

    /// <summary>Writes what is about one resource; false: this is not.</summary>
    private bool TryWriteOfResource(StateWriter writer)
    {
        switch (this)
        {
            case Runs runs:
                Begin(writer, 1, runs.Name);
                writer.UInt64(runs.StartNumber);
                break;
            case Ended ended:
                Begin(writer, 2, ended.Name);
                writer.UInt64(ended.StartNumber);
                writer.Flag(ended.HasFailed);
                writer.Flag(ended.LeaseEnded);
                writer.Text(ended.Reason);
                break;
            case FailbackDue due:
                Begin(writer, 4, due.Name);
                writer.UInt64(due.StartNumber);
                break;
            case Act act:
                Begin(writer, 5, act.Name);
                writer.Byte((byte)act.Action);
                writer.Node(act.Node);
                break;
            case Forgive forgive:
                Begin(writer, 9, forgive.Name);
                writer.UInt64(forgive.StartNumber);
                break;
            case StartNumberUsed used:
                Begin(writer, 16, used.Name);
                writer.UInt64(used.StartNumber);
                writer.UInt64(used.Highest);
                break;
            case Troubled troubled:
                Begin(writer, 43, troubled.Name);
                writer.UInt64(troubled.StartNumber);
                writer.Byte((byte)troubled.Trouble);
                writer.Text(troubled.Reason);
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
                writer.Byte(3);
                writer.Flag(keeper.IsThere);
                break;
            case Standby standby:
                writer.Byte(6);
                writer.Node(standby.Node);
                writer.Flag(standby.IsOn);
                break;
            case ConfirmDown down:
                writer.Byte(7);
                writer.Node(down.Node);
                break;
            case Leaving: writer.Byte(8); break;
            case SectionRead section:
                writer.Byte(10);
                writer.UInt64(section.Digest);
                break;
            case Probed probed: Begin(writer, 11, probed.Failed); break;
            case WeighProbes weigh:
                writer.Byte(12);
                writer.UInt32(weigh.News);
                break;
            case KeeperAnswers answers:
                writer.Byte(13);
                writer.UInt16((ushort)answers.Held.Count);
                foreach (var resource in answers.Held) resource.Write(writer);
                break;
            case ConfirmAbsence absence:
                writer.Byte(14);
                writer.Node(absence.Node);
                writer.UInt64(absence.Since);
                writer.Flag(absence.IsForGood);
                break;
            case Stored stored:
                writer.Byte(15);
                writer.UInt64(stored.Place.Era);
                writer.UInt64(stored.Place.Step);
                break;
            case Away away:
                writer.Byte(40);
                writer.UInt32(away.Milliseconds);
                break;
            case AwayOver over:
                writer.Byte(41);
                writer.Node(over.Node);
                writer.UInt64(over.Boot);
                break;
            case Seen seen: Begin(writer, 42, seen.Names); break;
            case KeeperLeaves: writer.Byte(44); break;
            default: return false;
        }

        return true;
    }

    /// <summary>Null: it makes no sense, at every member alike.</summary>
    internal static Operation? Read(ReadOnlySpan<byte> bytes)
    {
        var reader = new StateReader(bytes);
        Operation? operation = reader.Byte() switch
        {
            1 => new Runs(reader.Text(), reader.UInt64()),
            2 => new Ended(reader.Text(), reader.UInt64(), reader.Flag(), reader.Flag(), reader.Text()),
            3 => new KeeperChanged(reader.Flag()),
            4 => new FailbackDue(reader.Text(), reader.UInt64()),
            5 => new Act(reader.Text(), (ResourceAction)reader.Byte(), reader.Node()),
            6 => new Standby(reader.Node(), reader.Flag()),
            7 => new ConfirmDown(reader.Node()),
            8 => new Leaving(),
            9 => new Forgive(reader.Text(), reader.UInt64()),
            10 => new SectionRead(reader.UInt64()),
            11 => new Probed(reader.Texts()),
            12 => new WeighProbes(reader.UInt32()),
            13 => new KeeperAnswers(HeldResource.ReadAll(ref reader)),
            14 => new ConfirmAbsence(reader.Node(), reader.UInt64(), reader.Flag()),
            15 => new Stored(new LogPosition(reader.UInt64(), reader.UInt64())),
            16 => new StartNumberUsed(reader.Text(), reader.UInt64(), reader.UInt64()),
            40 => new Away(reader.UInt32()),
            41 => new AwayOver(reader.Node(), reader.UInt64()),
            42 => new Seen(reader.Texts()),
            43 => new Troubled(reader.Text(), reader.UInt64(), (Trouble)reader.Byte(), reader.Text()),
            44 => new KeeperLeaves(),
            var kind => PowerOperations.Read(kind, ref reader),
        };
        return reader.IsComplete ? operation : null;
    }

    private static void Begin(StateWriter writer, byte kind, IReadOnlyCollection<string> names)
    {
        writer.Byte(kind);
        writer.Texts(names);
    }

    private static void Begin(StateWriter writer, byte kind, string name)
    {
        writer.Byte(kind);
        writer.Text(name);
    }
}
