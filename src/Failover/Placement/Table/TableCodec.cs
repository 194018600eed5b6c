using Membership.Failover.Activity;
using Membership.Failover.Copies;
using Membership.Failover.Fencing;
using Membership.Failover.Lifecycle;
using Membership.Failover.Planner;
using Membership.Quorum;

namespace Membership.Failover.Table;

/// <summary>Serializes the resource table, for the state exchange or for the disk.</summary>
internal static class TableCodec
{
    public static void Write(StateWriter writer, TableState state, bool isDurable)
    {
        writer.WriteUInt64(state.Digest);
        writer.WriteNodeIds(state.Standby);
        ActivityCodec.WriteNodes(writer, state.Nodes, isDurable);
        writer.WriteUInt16((ushort)state.Catalog.Entries.Count);
        foreach (var entry in state.Catalog.Entries)
        {
            ResourceSpecCodec.Write(writer, entry.Spec);
            entry.Record.Write(writer, isDurable);
            ActivityCodec.WriteInstance(writer, state.Nodes, entry.Activity, isDurable);
        }

        state.Fencing.Records.Write(writer, isDurable);
        state.Catalog.CopyTable.Write(writer, isDurable);
        state.History.Write(writer);
    }

    /// <summary>Reads a table. Returns null, and fails the reader, if the bytes are malformed.</summary>
    public static TableState? Read(ref StateReader reader, bool isDurable)
    {
        var (digest, standby) = (reader.ReadUInt64(), reader.ReadNodeIds());
        var activity = new ActivityTable(ActivityCodec.ReadNodes(ref reader, isDurable));
        List<(ResourceSpec Spec, InstanceRecord Record)> resources = [];
        List<InstanceActivity> instances = [];
        for (var left = reader.ReadCount(1); left > 0 && !reader.HasFailed; left--)
        {
            var spec = ResourceSpecCodec.Read(ref reader);
            resources.Add((spec, InstanceRecord.Read(ref reader, isDurable)));
            instances.Add(ActivityCodec.ReadInstance(ref reader, spec.Name, InstanceCatalog.GetTraits(spec), isDurable));
        }

        var records = FencingRecords.Read(ref reader);
        var copyTable = CopyTable.Read(ref reader, isDurable);
        var history = CommandHistory.Read(ref reader);
        if (ResourceRelations.AreMalformed(resources.Select(static resource => resource.Spec))) reader.MarkFailed();
        if (reader.HasFailed) return null;
        foreach (var instance in instances) activity.Add(instance);
        var state = new TableState(new InstanceCatalog(activity) { CopyTable = copyTable }, new FencingState(records))
        {
            Digest = digest,
            History = history,
        };
        state.Catalog.Load(resources);
        state.Standby.UnionWith(standby);
        return state;
    }
}
