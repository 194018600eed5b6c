namespace Membership.Quorum;

/// <summary>The state that a member sends to the others when a view has new members.</summary>
/// <param name="WaitsForAll">True if the member still waits for all nodes.</param>
/// <param name="WasQuorate">True if the member was quorate immediately before this view.</param>
/// <param name="IsFresh">True if the member has no record of a primary view.</param>
/// <param name="Record">The member's quorum record.</param>
/// <param name="FileVoterSet">The voter set in the member's configuration file.</param>
internal sealed record QuorumReport(bool WaitsForAll, bool WasQuorate, bool IsFresh, QuorumRecord Record, VoterSet FileVoterSet)
{
    private const byte WaitsForAllFlag = 1;
    private const byte WasQuorateFlag = 2;
    private const byte IsFreshFlag = 4;

    /// <summary>Writes the report after the message header, including the voter sets and the member's file.</summary>
    public void Write(StateWriter writer)
    {
        writer.WriteByte((byte)((WaitsForAll ? WaitsForAllFlag : 0) | (WasQuorate ? WasQuorateFlag : 0) | (IsFresh ? IsFreshFlag : 0)));
        writer.WriteQuorumRecord(Record);
        writer.WriteVoterSets(Record, FileVoterSet);
    }

    /// <summary>Reads a report from the rest of a message. Returns null if it is malformed.</summary>
    public static QuorumReport? Read(ref StateReader reader, VoterSet? known = null)
    {
        var flags = reader.ReadByte();
        var record = reader.ReadQuorumRecord();
        if (record is null || flags > (WaitsForAllFlag | WasQuorateFlag | IsFreshFlag)) return null;
        record = reader.ReadVoterSets(record, out var file, known);
        if (file is null || !reader.IsComplete) return null;
        return new QuorumReport((flags & WaitsForAllFlag) != 0, (flags & WasQuorateFlag) != 0, (flags & IsFreshFlag) != 0, record, file);
    }

    /// <summary>
    /// Merges the members' records. The result has the highest epoch, the newest committed configuration, and every pending configuration
    /// that is not known to be superseded.
    /// </summary>
    public static QuorumRecord Merge(IReadOnlyCollection<QuorumReport> reports)
    {
        var newest = QuorumRecord.Empty;
        var newestWithVoterSet = VotingConfiguration.Initial;   // the newest configuration that has a voter set
        foreach (var report in reports)
        {
            if (report.Record.Epoch > newest.Epoch) newest = newest with { Epoch = report.Record.Epoch, Members = report.Record.Members };
            if (VotingConfiguration.Compare(report.Record.Voting, newest.Voting) > 0)
                newest = newest with { Voting = report.Record.Voting };
            if (report.Record.Voting.VoterSet is not null && VotingConfiguration.Compare(report.Record.Voting, newestWithVoterSet) > 0)
                newestWithVoterSet = report.Record.Voting;
            newest = newest with { EarlierLeaseDurations = newest.EarlierLeaseDurations.Longer(report.Record.EarlierLeaseDurations) };
        }

        // A record has no voter set until its node has been in a primary view.
        newest = newest with
        {
            Voting = newest.Voting with
            {
                VoterSet = newest.Voting.VoterSet ?? newestWithVoterSet.VoterSet,
                ProtocolVersion = reports.Max(static report => report.Record.Voting.ProtocolVersion),
                Desired = DesiredVersion.FindNewest(reports.Select(static report => report.Record.Voting)),
            },
        };
        SortedSet<VotingConfiguration> pending = new(Comparer<VotingConfiguration>.Create(VotingConfiguration.Compare));
        var highest = 0UL;
        foreach (var report in reports)
        {
            // An operator may have lowered the expected votes. Ignore the highest value of a member that missed that change.
            if (report.Record.Voting.IsSame(newest.Voting)) highest = Math.Max(highest, report.Record.HighestExpected);
            pending.UnionWith(
                report.Record.Pending.Where(voting => voting.Number > newest.Voting.Number || IsConflicting(voting, newest.Voting)));
            if (IsConflicting(report.Record.Voting, newest.Voting)) pending.Add(report.Record.Voting);
        }

        return newest with { Pending = [.. pending.TakeLast(QuorumRecord.PendingConfigurationsMax)], HighestExpected = highest };
    }

    /// <summary>
    /// Returns the record with a voter set in each of its configurations. If none was committed, the files supply it. If the files differ,
    /// the others become pending, so quorum is required under all of them. Pending configurations that were stored without one get
    /// the active voter set.
    /// </summary>
    /// <param name="record">The record to complete.</param>
    /// <param name="files">The voter sets from the members' files; at least one.</param>
    public static QuorumRecord WithVoterSets(QuorumRecord record, IEnumerable<VoterSet> files)
    {
        SortedSet<VoterSet> all = record.Voting.VoterSet is { } known ? [known] : [.. files];
        var conflicting = all.SkipLast(1)
            .Take(QuorumRecord.PendingConfigurationsMax - record.Pending.Count)
            .Select(file => record.Voting with { VoterSet = file });
        return record with
        {
            Voting = record.Voting with { VoterSet = all.Max },
            Pending =
                [.. conflicting, .. record.Pending.Select(voting => voting.VoterSet is null ? voting with { VoterSet = all.Max } : voting)],
        };
    }

    /// <summary>
    /// Returns true if two configurations have the same number but different voter sets. They were created independently and neither is
    /// newer, so a partition needs quorum under both.
    /// </summary>
    private static bool IsConflicting(VotingConfiguration voting, VotingConfiguration newest) =>
        voting.Number == newest.Number && voting.VoterSet is not null && newest.VoterSet is not null && voting.VoterSet != newest.VoterSet;
}
