using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover;

/// <summary>What a member says of itself when a view begins.</summary>
/// <param name="Keeper">Whether its keeper answers.</param>
/// <param name="IsLeaving">It gives back all that it has.</param>
/// <param name="Digest">Of the resources in its file.</param>
/// <param name="Held">What its keeper has.</param>
internal sealed record MemberReport(KeeperState Keeper, bool IsLeaving, ulong Digest, IReadOnlyList<HeldResource> Held)
{
    /// <summary>Probes that fail there.</summary>
    public IReadOnlyList<string> FailedProbes { get; init; } = [];

    /// <summary>Resources that run there though the cluster has not started them there; null: it does not say.</summary>
    public IReadOnlyList<string>? Unmanaged { get; init; }

    /// <summary>Somebody there waits until the disks have what he said.</summary>
    public bool IsAwaited { get; init; }

    /// <summary>What it can do about the power of other machines.</summary>
    public IReadOnlyList<FenceCapability> Capabilities { get; init; } = [];

    /// <summary>See <see cref="MemberFacts.Watchdog"/>.</summary>
    public uint Watchdog { get; init; }

    /// <summary>See <see cref="MemberFacts.LocksWait"/>.</summary>
    public bool LocksWait { get; init; }

    /// <summary>See <see cref="MemberFacts.MayHave"/>.</summary>
    public IReadOnlyList<string> MayHave { get; init; } = [];

    /// <summary>What a table keeps of it.</summary>
    public MemberFacts Facts(ulong boot) => new(boot, Keeper, IsLeaving, Digest) { FailedProbes = FailedProbes, Unmanaged = Unmanaged, Capabilities = Capabilities, Watchdog = Watchdog, LocksWait = LocksWait, MayHave = MayHave };

    /// <summary>Writes it for the rules that the writer names.</summary>
    public void Write(StateWriter writer)
    {
        writer.WriteByte((byte)Keeper);
        writer.WriteBoolean(IsLeaving);
        writer.WriteUInt64(Digest);
        writer.WriteUInt16((ushort)Held.Count);
        foreach (var held in Held)
        {
            writer.WriteString(held.Name);
            writer.WriteUInt64(held.StartNumber);
            writer.WriteBoolean(held.Runs);
        }

        if (FailedProbes.Count > 0 || writer.ProtocolVersion > 0) writer.WriteStrings(FailedProbes);
        if (writer.ProtocolVersion == 0) return;
        writer.WriteStrings(Unmanaged ?? []);
        writer.WriteBoolean(IsAwaited);
        if (writer.ProtocolVersion < LegacyResourceTable.PowerRules) return;
        FencingOperationCodec.WriteCapabilities(writer, Capabilities);
        writer.WriteUInt32(Watchdog);
        writer.WriteBoolean(LocksWait);
        writer.WriteStrings(MayHave);
    }

    /// <summary>Reads what <see cref="Write"/> wrote.</summary>
    public static MemberReport Read(NodeId node, ref StateReader reader)
    {
        var (keeper, isLeaving, digest) = ((KeeperState)reader.ReadByte(), reader.ReadBoolean(), reader.ReadUInt64());
        List<HeldResource> held = [];
        for (var left = reader.ReadCount(sizeof(uint) + sizeof(ulong) + 1); left > 0; left--) held.Add(new HeldResource(node, reader.ReadString(), reader.ReadUInt64(), reader.ReadBoolean()));
        var report = new MemberReport(keeper, isLeaving, digest, held);
        if (!reader.IsComplete) report = report with { FailedProbes = reader.ReadStrings() };
        if (reader.ProtocolVersion > 0) report = report with { Unmanaged = reader.ReadStrings(), IsAwaited = reader.ReadBoolean() };
        return reader.ProtocolVersion < LegacyResourceTable.PowerRules ? report : report with { Capabilities = FencingOperationCodec.ReadCapabilities(ref reader), Watchdog = reader.ReadUInt32(), LocksWait = reader.ReadBoolean(), MayHave = reader.ReadStrings() };
    }
}
