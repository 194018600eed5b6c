using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover;

/// <summary>The wire format of the operations about activity. Kind numbers are never reused.</summary>
internal static class ActivityOperationCodec
{
    /// <summary>The lowest kind number.</summary>
    public const byte FirstKind = 60;

    public const byte ServerReportKind = 70;

    /// <summary>Writes the operation, or returns false if it is of another kind.</summary>
    public static bool TryWrite(StateWriter writer, Operation operation)
    {
        switch (operation)
        {
            case Operation.KeeperInventory inventory:
                writer.WriteByte(60);
                writer.WriteUInt32(inventory.Session);
                writer.WriteUInt16((ushort)inventory.Held.Count);
                foreach (var resource in inventory.Held) resource.Write(writer);
                HeldResource.WriteExclusivity(writer, inventory.Held);
                return true;
            case Operation.ExclusivityConfirmed confirmed:
                writer.WriteByte(61);
                writer.WriteString(confirmed.Name);
                writer.WriteUInt64(confirmed.StartNumber);
                writer.WriteBoolean(confirmed.IsExclusive);
                return true;
            case Operation.ProbeReport report:
                writer.WriteByte(62);
                WriteProbe(writer, report);
                return true;
            case Operation.Departure departure:
                writer.WriteByte(63);
                writer.WriteStrings(departure.Remaining);
                WriteProbe(writer, departure.FinalProbe);
                return true;
            case Operation.DepartureRecalled recalled:
                writer.WriteByte(64);
                writer.WriteNodeId(recalled.Node);
                writer.WriteUInt64(recalled.AbsenceId);
                return true;
            case Operation.SkipProbe skip:
                writer.WriteByte(65);
                writer.WriteString(skip.Name);
                writer.WriteNodeId(skip.Node);
                return true;
            case Operation.ReadinessReport readiness:
                writer.WriteByte(66);
                ReadinessCodec.WriteAll(writer, readiness.NotReady);
                return true;
            case Operation.AttributeReport attributes:
                writer.WriteByte(67);
                NodeAttribute.WriteAll(writer, attributes.Attributes);
                return true;
            case Operation.FencingRequests fencing:
                writer.WriteByte(68);
                FencingRequest.WriteAll(writer, fencing.Requests);
                return true;
            case Operation.ServerCommand command:
                writer.WriteByte(69);
                writer.WriteString(command.Name);
                command.Intent.Write(writer);
                writer.WriteBoolean(command.SetsWeight);
                return true;
            case Operation.ServerReport report:
                writer.WriteByte(ServerReportKind);
                writer.WriteString(report.Name);
                writer.WriteUInt64(report.StartNumber);
                ServerObservation.WriteAll(writer, report.Servers);
                return true;
            case Operation.TermsChanged changed:
                writer.WriteByte(71);
                WriteTerms(writer, changed.Changes);
                return true;
            case Operation.GraceEnded ended:
                writer.WriteByte(72);
                writer.WriteNodeId(ended.Node);
                return true;
            default:
                return TryWriteStopOperation(writer, operation);
        }
    }

    /// <summary>Reads an operation, or returns null if the kind is unknown.</summary>
    public static Operation? Read(byte kind, ref StateReader reader) => kind switch
    {
        60 =>
            new Operation.KeeperInventory(reader.ReadUInt32(), HeldResource.ReadExclusivity(ref reader, HeldResource.ReadAll(ref reader))),
        61 => new Operation.ExclusivityConfirmed(reader.ReadString(), reader.ReadUInt64(), reader.ReadBoolean()),
        62 => ReadProbe(ref reader),
        63 => new Operation.Departure(reader.ReadStrings(), ReadProbe(ref reader)),
        64 => new Operation.DepartureRecalled(reader.ReadNodeId(), reader.ReadUInt64()),
        65 => new Operation.SkipProbe(reader.ReadString(), reader.ReadNodeId()),
        66 => new Operation.ReadinessReport(ReadinessCodec.ReadAll(ref reader)),
        67 => new Operation.AttributeReport(NodeAttribute.ReadAll(ref reader)),
        68 => new Operation.FencingRequests(FencingRequest.ReadAll(ref reader)),
        69 => new Operation.ServerCommand(reader.ReadString(), ServerIntent.Read(ref reader), reader.ReadBoolean()),
        ServerReportKind => new Operation.ServerReport(reader.ReadString(), reader.ReadUInt64(), ServerObservation.ReadAll(ref reader)),
        71 => new Operation.TermsChanged(ReadTerms(ref reader)),
        72 => new Operation.GraceEnded(reader.ReadNodeId()),
        73 => new Operation.ClaimsResolved(reader.ReadString(), reader.ReadUInt64(), ClaimCodec.Read(ref reader)),
        74 => new Operation.ProbeRequired(reader.ReadString()),
        75 => new Operation.ConfirmStopped(reader.ReadString(), reader.ReadNodeId(), reader.ReadUInt64()),
        76 => new Operation.StayedUp(reader.ReadString(), reader.ReadUInt64()),
        _ => null,
    };

    /// <summary>Writes the operations that concern claims and stops.</summary>
    private static bool TryWriteStopOperation(StateWriter writer, Operation operation)
    {
        switch (operation)
        {
            case Operation.ClaimsResolved resolved:
                writer.WriteByte(73);
                writer.WriteString(resolved.Name);
                writer.WriteUInt64(resolved.StartNumber);
                ClaimCodec.Write(writer, resolved.Claims);
                return true;
            case Operation.ProbeRequired required:
                writer.WriteByte(74);
                writer.WriteString(required.Name);
                return true;
            case Operation.ConfirmStopped confirmed:
                writer.WriteByte(75);
                writer.WriteString(confirmed.Name);
                writer.WriteNodeId(confirmed.Node);
                writer.WriteUInt64(confirmed.StartNumber);
                return true;
            case Operation.StayedUp steady:
                writer.WriteByte(76);
                writer.WriteString(steady.Name);
                writer.WriteUInt64(steady.StartNumber);
                return true;
            default:
                return false;
        }
    }

    private static void WriteProbe(StateWriter writer, Operation.ProbeReport report)
    {
        writer.WritePosition(report.BeganAt);
        writer.WriteStrings(report.Inactive);
        writer.WriteStrings(report.Active);
    }

    private static Operation.ProbeReport ReadProbe(ref StateReader reader) =>
        new(reader.ReadPosition(), reader.ReadStrings(), reader.ReadStrings());

    private static void WriteTerms(StateWriter writer, IReadOnlyList<GrantTerms> changes)
    {
        writer.WriteUInt16((ushort)changes.Count);
        foreach (var (name, startNumber, terms) in changes)
        {
            writer.WriteString(name);
            writer.WriteUInt64(startNumber);
            terms.Write(writer);
        }
    }

    private static GrantTerms[] ReadTerms(ref StateReader reader)
    {
        var changes = new GrantTerms[reader.ReadCount(sizeof(uint) + sizeof(ulong) + 1 + sizeof(uint))];
        for (var i = 0; i < changes.Length; i++)
            changes[i] = new GrantTerms(reader.ReadString(), reader.ReadUInt64(), LeaseExpiryTerms.Read(ref reader));
        return changes;
    }
}
