namespace Membership.Quorum;

/// <summary>The state that a member sends to the others when a view has new members.</summary>
/// <param name="WaitsForAll">True if the member still waits for all nodes.</param>
/// <param name="WasQuorate">True if the member was quorate immediately before this view.</param>
/// <param name="IsFresh">True if the member has no record of a primary view.</param>
/// <param name="Record">The member's quorum record.</param>
internal sealed record QuorumReport(bool WaitsForAll, bool WasQuorate, bool IsFresh, QuorumRecord Record)
{
    private const byte WaitsForAllFlag = 1;
    private const byte WasQuorateFlag = 2;
    private const byte IsFreshFlag = 4;

    /// <summary>The voter set in the member's configuration file; null if the member runs an older version that does not send it.</summary>
    public Electorate? File { get; init; }

    /// <summary>Writes the report after the message header, in the format that older versions understand.</summary>
    public void Write(StateWriter writer)
    {
        writer.Byte((byte)((WaitsForAll ? WaitsForAllFlag : 0) | (WasQuorate ? WasQuorateFlag : 0) | (IsFresh ? IsFreshFlag : 0)));
        writer.Record(Record);
    }

    /// <summary>Writes the report including the voter sets and the member's file.</summary>
    public void WriteFull(StateWriter writer)
    {
        Write(writer);
        writer.Electorates(Record, File);
    }

    /// <summary>Reads a report from the rest of a message. Returns null if it is malformed.</summary>
    public static QuorumReport? Read(ref StateReader reader, bool isFull)
    {
        var flags = reader.Byte();
        var record = reader.Record();
        if (record is null || flags > (WaitsForAllFlag | WasQuorateFlag | IsFreshFlag)) return null;
        Electorate? file = null;
        if (isFull)
        {
            record = reader.Electorates(record, out file);
            if (file is null) return null;
        }

        if (!reader.IsComplete) return null;
        return new QuorumReport((flags & WaitsForAllFlag) != 0, (flags & WasQuorateFlag) != 0, (flags & IsFreshFlag) != 0, record) { File = file };
    }

    /// <summary>Merges the members' records. The result has the highest epoch, the newest committed configuration, and every pending configuration that is not known to be superseded.</summary>
    public static QuorumRecord Merge(IReadOnlyCollection<QuorumReport> reports)
    {
        var newest = QuorumRecord.Empty;
        var named = QuorumTerms.Configured;   // the newest configuration that has a voter set
        foreach (var report in reports)
        {
            if (report.Record.Epoch > newest.Epoch) newest = newest with { Epoch = report.Record.Epoch, Members = report.Record.Members };
            if (QuorumTerms.Compare(report.Record.Terms, newest.Terms) > 0) newest = newest with { Terms = report.Record.Terms };
            if (report.Record.Terms.Electorate is not null && QuorumTerms.Compare(report.Record.Terms, named) > 0) named = report.Record.Terms;
            newest = newest with { Earlier = newest.Earlier.Longer(report.Record.Earlier) };
        }

        // Older versions report no voter set. They are admitted to the ring only if their file matches the active one.
        newest = newest with { Terms = newest.Terms with { Electorate = newest.Terms.Electorate ?? named.Electorate, RulesNumber = reports.Max(static report => report.Record.Terms.RulesNumber) } };
        SortedSet<QuorumTerms> pending = new(Comparer<QuorumTerms>.Create(QuorumTerms.Compare));
        var highest = 0UL;
        foreach (var report in reports)
        {
            // An operator may have lowered the expected votes. Ignore the highest value of a member that missed that change.
            if (report.Record.Terms.IsSame(newest.Terms)) highest = Math.Max(highest, report.Record.HighestExpected);
            pending.UnionWith(report.Record.Pending.Where(terms => terms.Counter > newest.Terms.Counter || IsRival(terms, newest.Terms)));
            if (IsRival(report.Record.Terms, newest.Terms)) pending.Add(report.Record.Terms);
        }

        return newest with { Pending = [.. pending.TakeLast(QuorumRecord.PendingMax)], HighestExpected = highest };
    }

    /// <summary>Returns the record with a voter set in each of its configurations. If none was committed, the files supply it. If the files differ, the others become pending, so quorum is required under all of them. Pending configurations written by an older version get the active voter set.</summary>
    /// <param name="record">The record to complete.</param>
    /// <param name="files">The voter sets from the members' files; at least one.</param>
    public static QuorumRecord Found(QuorumRecord record, IEnumerable<Electorate> files)
    {
        SortedSet<Electorate> all = record.Terms.Electorate is { } known ? [known] : [.. files];
        var rivals = all.SkipLast(1).Take(QuorumRecord.PendingMax - record.Pending.Count).Select(file => record.Terms with { Electorate = file });
        return record with
        {
            Terms = record.Terms with { Electorate = all.Max },
            Pending = [.. rivals, .. record.Pending.Select(terms => terms.Electorate is null ? terms with { Electorate = all.Max } : terms)],
        };
    }

    /// <summary>Returns true if two configurations have the same number but different voter sets. They were created independently and neither is newer, so a partition needs quorum under both.</summary>
    private static bool IsRival(QuorumTerms terms, QuorumTerms newest) =>
        terms.Counter == newest.Counter && terms.Electorate is not null && newest.Electorate is not null && terms.Electorate != newest.Electorate;
}
