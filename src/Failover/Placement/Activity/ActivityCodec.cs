using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Activity;

/// <summary>Serializes the activity for the state exchange and for the disk. It decides what survives a restart of all nodes.</summary>
/// <remarks>
/// The disk has the grants and doubts of exclusive instances, guarded and timed grants, restart leases and the grants that they extend.
/// Every grant is read back as a lost grant. Evidence that an absent node is down or has departed is left out, because that node may be
/// started while this one is down. Neither form has what the start of a view resets.
/// </remarks>
internal static class ActivityCodec
{
    private const byte HeldFlag = 1;
    private const byte ForgottenFlag = 2;
    private const byte ResolvedClaimsFlag = 4;
    private const byte EarlierDefinitionFlag = 8;
    private const byte ReleasedFlag = 16;

    private static readonly DoubtCause[] OtherCauses = [DoubtCause.Unmanaged, DoubtCause.MayHaveActed, DoubtCause.NotProbed];

    /// <summary>Returns the grants and lost grants that must be on disk, all as lost grants, in ascending node order.</summary>
    public static IEnumerable<Doubt> GetDurableGrants(NodeEvidence nodes, InstanceActivity instance) =>
        from doubt in instance.Grants.Select(AsLost).Concat(instance.Doubts.Where(static doubt => doubt.Cause == DoubtCause.LostGrant))
        where instance.OutlastsLease(doubt) || doubt.Terms.MustBeDurable || nodes.RestartLeases.ContainsKey(doubt.Node)
        orderby doubt.Node
        select doubt;

    public static void WriteNodes(StateWriter writer, NodeEvidence nodes, bool isDurable)
    {
        writer.WriteNodeIds(nodes.HaveHadGrants);
        writer.WriteNodeIds(nodes.PermanentlyDown);
        WriteNumbers(writer, nodes.LastSharedEras);
        nodes.Absences.Write(writer);
        writer.WriteUInt16((ushort)nodes.RestartLeases.Count);
        foreach (var (node, lease) in nodes.RestartLeases) WriteEntry(writer, node, lease.Incarnation, lease.Milliseconds);
        if (isDurable) return;
        writer.WriteNodeIds(nodes.ConfirmedDown);
        WriteNumbers(writer, nodes.Departures);
        writer.WriteUInt16((ushort)nodes.Keepers.Count);
        foreach (var (node, keeper) in nodes.Keepers) WriteEntry(writer, node, keeper.Incarnation, keeper.Session);
    }

    public static NodeEvidence ReadNodes(ref StateReader reader, bool isDurable)
    {
        const int entryBytes = sizeof(ushort) + sizeof(ulong) + sizeof(uint);
        var nodes = new NodeEvidence();
        nodes.HaveHadGrants.UnionWith(reader.ReadNodeIds());
        nodes.PermanentlyDown.UnionWith(reader.ReadNodeIds());
        ReadNumbers(ref reader, nodes.LastSharedEras);
        nodes.Absences = Absences.Read(ref reader);
        for (var left = reader.ReadCount(entryBytes); left > 0; left--)
            nodes.RestartLeases[reader.ReadNodeId()] = new RestartLease(reader.ReadUInt64(), reader.ReadUInt32());
        if (isDurable)
        {
            nodes.ConfirmedDown.UnionWith(nodes.PermanentlyDown);
            return nodes;
        }

        nodes.ConfirmedDown.UnionWith(reader.ReadNodeIds());
        ReadNumbers(ref reader, nodes.Departures);
        for (var left = reader.ReadCount(entryBytes); left > 0; left--)
            nodes.Keepers[reader.ReadNodeId()] = new KeeperIdentity(reader.ReadUInt64(), reader.ReadUInt32());
        return nodes;
    }

    /// <summary>Writes an instance without its name and traits, which follow from the configuration.</summary>
    public static void WriteInstance(StateWriter writer, NodeEvidence nodes, InstanceActivity instance, bool isDurable)
    {
        WriteHoldAndClaims(writer, instance, isDurable);
        writer.WriteBoolean(instance.IsRemoved);
        writer.WriteBoolean(instance.IsNew && (!isDurable || instance.Traits.IsExclusive));
        writer.WriteUInt64(instance.OutdatedThrough);
        var lost = isDurable
            ? GetDurableGrants(nodes, instance)
            : instance.Doubts.Where(static doubt => doubt.Cause == DoubtCause.LostGrant);
        WriteLostGrants(writer, [.. lost]);
        foreach (var cause in OtherCauses)
        {
            var isLeftOut = isDurable && cause == DoubtCause.Unmanaged && !instance.Traits.IsExclusive;
            writer.WriteNodeIds(isLeftOut ? [] : instance.GetNodesInDoubt(cause));
        }

        // The disk has no grant numbers and phases, so that starting what was reserved needs no further write.
        if (isDurable) return;
        writer.WriteUInt64(instance.LastGrantNumber);
        writer.WriteUInt16((ushort)instance.Grants.Count);
        foreach (var grant in instance.Grants)
        {
            writer.WriteNodeId(grant.Node);
            writer.WriteUInt64(grant.Number);
            writer.WriteByte((byte)grant.Phase);
            LeaseExpiryTermsCodec.Write(writer, grant.IsExclusiveInKeeper ? (byte)1 : (byte)0, grant.Terms);
            writer.WriteBoolean(grant.HasRun);
            writer.WriteBoolean(grant.IsSuperseded);
        }
    }

    public static InstanceActivity ReadInstance(ref StateReader reader, string name, InstanceTraits traits, bool isDurable)
    {
        var instance = new InstanceActivity(name, traits);
        ReadHoldAndClaims(ref reader, instance);
        (instance.IsRemoved, instance.IsNew, instance.OutdatedThrough) = (reader.ReadBoolean(), reader.ReadBoolean(), reader.ReadUInt64());
        for (var left = reader.ReadCount(sizeof(ushort) + 1); left > 0; left--)
        {
            var (node, (exclusivity, terms)) = (reader.ReadNodeId(), LeaseExpiryTermsCodec.Read(ref reader, valueMax: 1));
            instance.SetDoubt(new Doubt(node, DoubtCause.LostGrant, default) { IsExclusiveInKeeper = exclusivity == 1, Terms = terms });
        }

        foreach (var cause in OtherCauses)
        {
            foreach (var node in reader.ReadNodeIds()) instance.SetDoubt(new Doubt(node, cause, default));
        }

        if (isDurable) return instance;
        instance.LastGrantNumber = reader.ReadUInt64();
        for (var left = reader.ReadCount(sizeof(ushort) + sizeof(ulong) + 4); left > 0; left--)
        {
            var (node, number, phase) = (reader.ReadNodeId(), reader.ReadUInt64(), (GrantPhase)reader.ReadByte());
            var (exclusivity, terms) = LeaseExpiryTermsCodec.Read(ref reader, valueMax: 1);
            var grant = new Grant(node, number, phase, exclusivity == 1) { Terms = terms };
            if (grant.Phase > GrantPhase.StopFailed) reader.MarkFailed();
            instance.SetGrant(grant with { HasRun = reader.ReadBoolean(), IsSuperseded = reader.ReadBoolean() });
        }

        return instance;
    }

    private static void WriteHoldAndClaims(StateWriter writer, InstanceActivity instance, bool isDurable)
    {
        var hold = (instance.IsHeld ? HeldFlag : 0) | (instance.IsForgotten ? ForgottenFlag : 0);
        var claims = (instance.ResolvedClaims.Count > 0 ? ResolvedClaimsFlag : 0) | (instance.Earlier is null ? 0 : EarlierDefinitionFlag);
        var isReleased = instance.IsReleasedInView && !isDurable;
        writer.WriteByte((byte)(hold | claims | (isReleased ? ReleasedFlag : 0)));
        if (instance.ResolvedClaims.Count > 0) ClaimCodec.Write(writer, instance.ResolvedClaims);
        if (instance.Earlier is not { } earlier) return;
        ClaimCodec.Write(writer, earlier.Claims);
        ClaimCodec.Write(writer, earlier.ResolvedClaims);
        writer.WriteBoolean(earlier.IsExclusive);
        writer.WriteBoolean(earlier.OutdatedThrough is not null);
        if (earlier.OutdatedThrough is { } through) writer.WriteUInt64(through);
        writer.WriteBoolean(earlier.MayBeRenamed);
    }

    /// <summary>Protocol version 4 has only the first flag.</summary>
    private static void ReadHoldAndClaims(ref StateReader reader, InstanceActivity instance)
    {
        var flags = reader.ReadByte();
        if (flags >= 2 * ReleasedFlag) reader.MarkFailed();
        instance.IsReleasedInView = (flags & ReleasedFlag) != 0;
        (instance.IsHeld, instance.IsForgotten) = ((flags & HeldFlag) != 0, (flags & ForgottenFlag) != 0);
        if ((flags & ResolvedClaimsFlag) != 0) instance.ResolvedClaims = ClaimCodec.Read(ref reader);
        if ((flags & EarlierDefinitionFlag) == 0) return;
        var (claims, resolved, isExclusive) = (ClaimCodec.Read(ref reader), ClaimCodec.Read(ref reader), reader.ReadBoolean());
        ulong? through = reader.ReadBoolean() ? reader.ReadUInt64() : null;
        instance.Earlier = new EarlierDefinition(claims, resolved, isExclusive, through) { MayBeRenamed = reader.ReadBoolean() };
    }

    private static Doubt AsLost(Grant grant) =>
        new(grant.Node, DoubtCause.LostGrant, default) { IsExclusiveInKeeper = grant.IsExclusiveInKeeper, Terms = grant.Terms };

    private static void WriteLostGrants(StateWriter writer, List<Doubt> lost)
    {
        writer.WriteUInt16((ushort)lost.Count);
        foreach (var doubt in lost)
        {
            writer.WriteNodeId(doubt.Node);
            LeaseExpiryTermsCodec.Write(writer, doubt.IsExclusiveInKeeper ? (byte)1 : (byte)0, doubt.Terms);
        }
    }

    private static void WriteEntry(StateWriter writer, NodeId node, ulong incarnation, uint value)
    {
        writer.WriteNodeId(node);
        writer.WriteUInt64(incarnation);
        writer.WriteUInt32(value);
    }

    private static void WriteNumbers(StateWriter writer, SortedDictionary<NodeId, ulong> numbers)
    {
        writer.WriteUInt16((ushort)numbers.Count);
        foreach (var (node, number) in numbers)
        {
            writer.WriteNodeId(node);
            writer.WriteUInt64(number);
        }
    }

    private static void ReadNumbers(ref StateReader reader, SortedDictionary<NodeId, ulong> numbers)
    {
        for (var left = reader.ReadCount(sizeof(ushort) + sizeof(ulong)); left > 0; left--)
            numbers[reader.ReadNodeId()] = reader.ReadUInt64();
    }
}
