using Membership.Failover.Activity;
using Membership.Failover.Fencing;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Legacy;

/// <content>Serialization: the state that members exchange at the start of a view, and the part that is stored on disk.</content>
internal sealed partial class LegacyResourceTable
{
    public void Write(StateWriter writer)
    {
        Write(writer, _entries, _confirmedDown, entry => entry.Write(writer));
        if (writer.ProtocolVersion >= PowerRules) Power.Write(writer, isDurable: false);
    }

    /// <summary>Replaces the table with the serialized one. Malformed bytes leave it unchanged.</summary>
    public void Read(ref StateReader reader) => Read(ref reader, LegacyResourceEntry.Read);

    /// <summary>
    /// Writes what must survive a full restart: operator settings, the active configuration and the possible locations of exclusive
    /// resources. Temporary confirmations that a node is down are not included.
    /// </summary>
    public void WriteDurable(StateWriter writer)
    {
        Write(writer, [.. _entries.Where(entry => !entry.IsRemoved || (writer.ProtocolVersion > 0 && entry.MayRun))],
            writer.ProtocolVersion > 0 ? _goneForGood : _confirmedDown, entry => entry.WriteDurable(writer, HasRestartLease(entry)));
        if (writer.ProtocolVersion >= PowerRules) Power.Write(writer, isDurable: true);
    }

    /// <summary>Reads what <see cref="WriteDurable"/> wrote. Malformed bytes leave the table unchanged.</summary>
    public void ReadDurable(ref StateReader reader) => Read(ref reader, LegacyResourceEntry.ReadDurable);

    private delegate LegacyResourceEntry ReadEntry(ref StateReader reader);

    private void Write(StateWriter writer, List<LegacyResourceEntry> entries, IReadOnlyCollection<NodeId> down,
        Action<LegacyResourceEntry> write)
    {
        writer.WriteUInt64(Digest);
        writer.WriteNodeIds(_standby);
        writer.WriteNodeIds(down);
        if (writer.ProtocolVersion > 0)
        {
            writer.WriteNodeIds(_goneForGood);
            WriteRestartLeases(writer);
        }

        writer.WriteUInt16((ushort)entries.Count);
        entries.ForEach(write);
        if (writer.ProtocolVersion > 0) _absences.Write(writer);
    }

    private void Read(ref StateReader reader, ReadEntry read)
    {
        var (digest, standby, confirmedDown) = (reader.ReadUInt64(), reader.ReadNodeIds(), reader.ReadNodeIds());
        var (permanentlyDown, restartLeases) = reader.ProtocolVersion > 0
            ? (reader.ReadNodeIds(), ReadRestartLeases(ref reader))
            : ([], []);
        List<LegacyResourceEntry> entries = [];
        for (var left = reader.ReadCount(1); left > 0 && !reader.HasFailed; left--) entries.Add(read(ref reader));
        var absences = reader.ProtocolVersion > 0 ? Absences.Read(ref reader) : new Absences();
        var fencing = reader.ProtocolVersion >= PowerRules ? FencingRecords.Read(ref reader) : new FencingRecords();
        if (LegacyRelations.AreMalformed(entries.Select(static entry => entry.Spec))) reader.MarkFailed();
        if (reader.HasFailed) return;
        (_absences, Power) = (absences, fencing);
        Digest = digest;
        _standby.Clear();
        _standby.UnionWith(standby);
        _confirmedDown.Clear();
        _confirmedDown.UnionWith(confirmedDown);
        _goneForGood.Clear();
        _goneForGood.UnionWith(permanentlyDown);
        _away.Clear();
        foreach (var (node, lease) in restartLeases) _away.Add(node, lease);
        _entries.Clear();
        _entries.AddRange(entries);
        _relations = new LegacyRelations(_entries);
    }
}
