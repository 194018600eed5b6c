using Membership.Failover.Activity;
using Membership.Failover.Fencing;
using Membership.Failover.Planner;
using Membership.Failover.Table;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.EarlierFormats;

/// <summary>Reads the saved resource table of protocol versions 0 to 3.</summary>
internal static class EarlierTableReader
{
    /// <summary>Reads and converts a table. Returns null, and fails the reader, if the bytes are malformed.</summary>
    public static TableState? Read(ref StateReader reader)
    {
        var (digest, standby, nodes) = (reader.ReadUInt64(), reader.ReadNodeIds(), new NodeEvidence());
        nodes.ConfirmedDown.UnionWith(reader.ReadNodeIds());
        if (reader.ProtocolVersion >= EarlierVersions.RestartLeases)
        {
            nodes.PermanentlyDown.UnionWith(reader.ReadNodeIds());
            for (var left = reader.ReadCount(sizeof(ushort) + sizeof(ulong) + sizeof(uint)); left > 0; left--)
                nodes.RestartLeases[reader.ReadNodeId()] = new RestartLease(reader.ReadUInt64(), reader.ReadUInt32());
        }

        List<EarlierResource> resources = [];
        for (var left = reader.ReadCount(1); left > 0 && !reader.HasFailed; left--) resources.Add(ReadResource(ref reader));
        if (reader.ProtocolVersion >= EarlierVersions.RestartLeases) nodes.Absences = Absences.Read(ref reader);
        var fencing = reader.ProtocolVersion >= EarlierVersions.Fencing ? ReadFencing(ref reader) : new FencingRecords();
        if (ResourceRelations.AreMalformed(resources.Select(static resource => resource.Spec))) reader.MarkFailed();
        return reader.HasFailed ? null : new EarlierTable(digest, standby, nodes, resources, fencing).Convert();
    }

    private static EarlierResource ReadResource(ref StateReader reader)
    {
        var resource = new EarlierResource(ResourceSpecCodec.Read(ref reader));
        ReadIntent(ref reader, resource);
        if (reader.ProtocolVersion >= EarlierVersions.RestartLeases)
            (resource.IsRemoved, resource.IsNew) = (reader.ReadBoolean(), reader.ReadBoolean());
        resource.LostWith = ReadLostWith(ref reader);
        return resource;
    }

    private static void ReadIntent(ref StateReader reader, EarlierResource resource) =>
        (resource.Record.IsStopped, resource.IsHeld, resource.Record.MovedTo) =
            (reader.ReadBoolean(), reader.ReadBoolean(), ReadOptionalNode(ref reader));

    private static IReadOnlyList<NodeId> ReadLostWith(ref StateReader reader)
    {
        if (reader.ProtocolVersion >= EarlierVersions.RestartLeases) return [.. reader.ReadNodeIds().Distinct().Order()];
        return ReadOptionalNode(ref reader) is { } node ? [node] : [];
    }

    private static FencingRecords ReadFencing(ref StateReader reader)
    {
        var records = new FencingRecords();
        if (reader.ReadBoolean())
        {
            records.FenceOperation = new FenceOperation(
                reader.ReadNodeId(), reader.ReadNodeId(), reader.ReadUInt64(), reader.ReadPosition(), reader.ReadUInt32(),
                reader.ReadBoolean(), reader.ReadBoolean());
        }

        for (var left = reader.ReadCount(sizeof(ushort) + sizeof(uint)); left > 0 && !reader.HasFailed; left--)
        {
            var record = records.GetOrAdd(reader.ReadNodeId());
            (record.Watchdog, record.IsClear, record.HasLeftCleanly) = (reader.ReadUInt32(), reader.ReadBoolean(), reader.ReadBoolean());
            (record.IsWantedOff, record.IsPowerOnPending, record.IsBooting) =
                (reader.ReadBoolean(), reader.ReadBoolean(), reader.ReadBoolean());
            record.Incarnation = reader.ReadUInt64();
            for (var count = reader.ReadCount(2 * sizeof(ulong)); count > 0; count--) record.RecentAttempts.Add(reader.ReadPosition());
            record.Outcome = reader.ReadString();
        }

        return records;
    }

    private static NodeId? ReadOptionalNode(ref StateReader reader) => reader.ReadNodeId() is { Value: not 0 } node ? node : null;
}
