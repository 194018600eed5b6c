using Membership.Failover.Activity;
using Membership.Failover.Fencing;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Legacy;

/// <content>The table as bytes: what members tell each other when a view begins, and what has to outlive a stop of all nodes.</content>
internal sealed partial class LegacyResourceTable
{
    public void Write(StateWriter writer)
    {
        Write(writer, _entries, _confirmedDown, entry => entry.Write(writer));
        if (writer.ProtocolVersion >= PowerRules) Power.Write(writer, isDurable: false);
    }

    /// <summary>Replaces all by what was written; keeps what it has where that makes no sense.</summary>
    public void Read(ref StateReader reader) => Read(ref reader, LegacyResourceEntry.Read);

    /// <summary>What operators said, the section in force, and where things were that must never run twice: all that has to outlive a stop of all nodes. What an operator vouched for does not: who starts asks anew.</summary>
    public void WriteDurable(StateWriter writer)
    {
        Write(writer, [.. _entries.Where(entry => !entry.IsRemoved || (writer.ProtocolVersion > 0 && entry.MayRun))], writer.ProtocolVersion > 0 ? _goneForGood : _confirmedDown, entry => entry.WriteDurable(writer, IsWithAbsentDaemon(entry)));
        if (writer.ProtocolVersion >= PowerRules) Power.Write(writer, isDurable: true);
    }

    /// <summary>As <see cref="Read(ref StateReader)"/>, of what was written by <see cref="WriteDurable"/>.</summary>
    public void ReadDurable(ref StateReader reader) => Read(ref reader, LegacyResourceEntry.ReadDurable);

    private delegate LegacyResourceEntry ReadEntry(ref StateReader reader);

    private void Write(StateWriter writer, List<LegacyResourceEntry> entries, IReadOnlyCollection<NodeId> down, Action<LegacyResourceEntry> write)
    {
        writer.WriteUInt64(Digest);
        writer.WriteNodeIds(_standby);
        writer.WriteNodeIds(down);
        if (writer.ProtocolVersion > 0)
        {
            writer.WriteNodeIds(_goneForGood);
            WriteAway(writer);
        }

        writer.WriteUInt16((ushort)entries.Count);
        entries.ForEach(write);
        if (writer.ProtocolVersion > 0) _absences.Write(writer);
    }

    private void Read(ref StateReader reader, ReadEntry read)
    {
        var (digest, standby, confirmedDown) = (reader.ReadUInt64(), reader.ReadNodeIds(), reader.ReadNodeIds());
        var (goneForGood, away) = reader.ProtocolVersion > 0 ? (reader.ReadNodeIds(), ReadAway(ref reader)) : ([], []);
        List<LegacyResourceEntry> entries = [];
        for (var left = reader.ReadCount(1); left > 0 && !reader.HasFailed; left--) entries.Add(read(ref reader));
        var absences = reader.ProtocolVersion > 0 ? Absences.Read(ref reader) : new Absences();
        var power = reader.ProtocolVersion >= PowerRules ? FencingRecords.Read(ref reader) : new FencingRecords();
        if (LegacyRelations.AreMalformed(entries.Select(static entry => entry.Spec))) reader.MarkFailed();
        if (reader.HasFailed) return;
        (_absences, Power) = (absences, power);
        Digest = digest;
        _standby.Clear();
        _standby.UnionWith(standby);
        _confirmedDown.Clear();
        _confirmedDown.UnionWith(confirmedDown);
        _goneForGood.Clear();
        _goneForGood.UnionWith(goneForGood);
        _away.Clear();
        foreach (var (node, each) in away) _away.Add(node, each);
        _entries.Clear();
        _entries.AddRange(entries);
        _relations = new LegacyRelations(_entries);
    }
}
