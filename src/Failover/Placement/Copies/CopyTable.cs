using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Copies;

/// <summary>The replicated state of all resources with roles, by their names: records, requests, transitions and reports.</summary>
internal sealed class CopyTable
{
    public SortedDictionary<string, RecordEntry> Records { get; private init; } = new(StringComparer.Ordinal);

    /// <summary>The operators' promotions that have no record yet. Not stored on disk.</summary>
    public SortedDictionary<string, BranchRequest> Requests { get; private init; } = new(StringComparer.Ordinal);

    /// <summary>The transitions of OCF agents that are under way. Not stored on disk.</summary>
    public SortedDictionary<string, RoleTransition> Transitions { get; private init; } = new(StringComparer.Ordinal);

    /// <summary>Each member's reports about its copies in this view.</summary>
    public SortedDictionary<NodeId, IReadOnlyList<CopyReport>> Reports { get; private init; } = [];

    /// <summary>The positions that each member has reported in this view.</summary>
    public SortedDictionary<NodeId, IReadOnlyList<ReplayPosition>> Positions { get; } = [];

    /// <summary>The number of the latest transition of any resource. Not stored on disk.</summary>
    public ulong LastTransition { get; set; }

    /// <summary>Returns what a node reports about its own table at the start of a view.</summary>
    public RememberedRecord[] Remember(NodeId node) =>
    [
        .. Records.Select(
            pair => new RememberedRecord(pair.Key, pair.Value.Record, !pair.Value.Forgetful.Contains(node), pair.Value.IsCurrent)
            {
                IsHeir = pair.Value.Heirs.Contains(node),
            }),
    ];

    /// <summary>Marks the records from the disk as current, because they were for the previous daemon, whose lease has not ended.</summary>
    public void AssumeCurrent()
    {
        foreach (var (name, entry) in Records.ToList()) Records[name] = entry with { IsCurrent = true };
    }

    /// <summary>Replaces the records and the copies' reports by those that the members of a new view have reported.</summary>
    public void BeginView(LogPosition position, IReadOnlyList<ReportingMember> members)
    {
        NodeId[] nodes = [.. members.Select(static member => member.Node)];
        var reported = members.SelectMany(static member => member.Report.Records.Select(record => (member.Node, Record: record)));
        Records.Clear();
        foreach (var each in reported.GroupBy(static each => each.Record.Name))
        {
            var byNode = each.DistinctBy(static own => own.Node).ToDictionary(static own => own.Node, static own => own.Record);
            Records[each.Key] = RecordEntry.Merge(byNode, nodes, position);
        }

        Positions.Clear();
        Reports.Clear();
        foreach (var member in members) Reports[member.Node] = member.Report.Copies;
    }

    /// <summary>A member that has been in every ring with the witness's votes since a record was written knows all newer ones.</summary>
    public void OnWitnessHistory(NodeId sender, WitnessGrantId lastGrantWithoutSender)
    {
        foreach (var (name, entry) in Records.Where(static pair => !pair.Value.IsCurrent).ToList())
        {
            if (lastGrantWithoutSender.IsAtOrBefore(entry.Record.WitnessGrant) && !entry.Forgetful.Contains(sender))
                Records[name] = entry.ConfirmIfCurrent(Reports.Keys, static _ => false, wasInEveryGrant: true);
        }
    }

    public void SetRecord(string name, InSyncRecord record, LogPosition position)
    {
        var heirs = record.Origin is null || !Records.TryGetValue(name, out var before) ? []
            : before.Record.Branch == record.Branch ? before.Heirs
            : [.. Reports.Keys.Except(before.Forgetful)];
        Records[name] = new RecordEntry(record with { Version = position }, []) { IsCurrent = true, StoredFrom = position, Heirs = heirs };
        Requests.Remove(name);
    }

    /// <summary>Forgets everything about the resources that the cluster no longer has.</summary>
    public void RemoveUnknown(Func<string, bool> isKnown)
    {
        if (Records.Count + Requests.Count + Transitions.Count == 0) return;
        foreach (var name in Records.Keys.Concat(Requests.Keys).Concat(Transitions.Keys).Where(name => !isKnown(name)).ToList())
        {
            Records.Remove(name);
            Requests.Remove(name);
            Transitions.Remove(name);
        }
    }

    public CopyTable Copy() => new()
    {
        Records = new(Records, StringComparer.Ordinal),
        Requests = new(Requests, StringComparer.Ordinal),
        Transitions = new(Transitions, StringComparer.Ordinal),
        Reports = new(Reports),
        LastTransition = LastTransition,
    };

    public void Write(StateWriter writer, bool isDurable)
    {
        writer.WriteUInt16((ushort)Records.Count);
        foreach (var (name, entry) in Records)
        {
            writer.WriteString(name);
            entry.Record.Write(writer);
            writer.WriteNodeIds(entry.Forgetful);
            if (entry.Record.Origin is not null) writer.WriteNodeIds(entry.Heirs);
        }

        if (isDurable) return;
        writer.WriteUInt16((ushort)Requests.Count);
        foreach (var (name, request) in Requests)
        {
            writer.WriteString(name);
            writer.WriteNodeId(request.Node);
            writer.WriteUInt64(request.Branch);
            writer.WriteNodeIds(request.Claimants);
            writer.WriteBoolean(request.Origin is not null);
            request.Origin?.Write(writer);
        }

        writer.WriteUInt64(LastTransition);
        writer.WriteUInt16((ushort)Transitions.Count);
        foreach (var (name, transition) in Transitions)
        {
            writer.WriteString(name);
            transition.Write(writer);
        }
    }

    public static CopyTable Read(ref StateReader reader, bool isDurable)
    {
        var table = new CopyTable();
        for (var left = reader.ReadCount(4 * sizeof(ulong)); left > 0; left--)
        {
            var (name, record) = (reader.ReadString(), InSyncRecord.Read(ref reader));
            table.Records[name] =
                new RecordEntry(record, reader.ReadNodeIds()) { Heirs = record.Origin is null ? [] : reader.ReadNodeIds() };
        }

        if (isDurable) return table;
        for (var left = reader.ReadCount(2 * sizeof(ulong)); left > 0; left--)
        {
            table.Requests[reader.ReadString()] = new BranchRequest(reader.ReadNodeId(), reader.ReadUInt64(), reader.ReadNodeIds())
            {
                Origin = reader.ProtocolVersion >= EarlierVersions.RequestOrigins
                    && reader.ReadBoolean() ? BranchOrigin.Read(ref reader) : null,
            };
        }

        table.LastTransition = reader.ReadUInt64();
        for (var left = reader.ReadCount(2 * sizeof(ulong)); left > 0; left--)
            table.Transitions[reader.ReadString()] = RoleTransition.Read(ref reader);
        return table;
    }
}
