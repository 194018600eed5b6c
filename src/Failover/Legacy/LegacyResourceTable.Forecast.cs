using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Legacy;

/// <content>What would become of the resources if something happened, tried on a copy by the same rules.</content>
internal sealed partial class LegacyResourceTable
{
    /// <summary>What runs with something that runs with something else starts in rounds; a chain that is longer counts as lost.</summary>
    private const int RoundsMax = 16;

    /// <summary>A table that knows the same and belongs to whoever asked for it.</summary>
    public static LegacyResourceTable Copy(ReadOnlySpan<byte> written, uint rules, LogPosition now, QuorumState verdict, IEnumerable<KeyValuePair<NodeId, MemberFacts>> members, IReadOnlyDictionary<ulong, IReadOnlyList<ResourceSpec>> sections)
    {
        var copy = new LegacyResourceTable { Rules = rules, Now = now, Verdict = verdict };
        var reader = new StateReader(written) { ProtocolVersion = rules };
        copy.Read(ref reader);
        foreach (var (node, facts) in members) copy.Members.Add(node, facts);
        foreach (var (digest, section) in sections) copy._sections.Add(digest, section);
        return copy;
    }

    /// <summary>Sections that this node's file had.</summary>
    public IReadOnlyDictionary<ulong, IReadOnlyList<ResourceSpec>> Sections => _sections;

    /// <summary>Nodes fail or come back, the members go on, and every start and stop that follows comes to its end.</summary>
    /// <param name="members">From then on.</param>
    /// <param name="verdict">About their view; a quorate one.</param>
    /// <returns>The fencing that this assumes.</returns>
    public List<FencingForecast> Regroup(IReadOnlyCollection<NodeId> members, QuorumState verdict)
    {
        NodeId[] lost = [.. Members.Keys.Except(members)];
        foreach (var node in lost) Members.Remove(node);
        foreach (var node in members) Members.TryAdd(node, new MemberFacts(0, KeeperState.Answering, false, Digest) { Unmanaged = [] });
        var held = _entries.Where(entry => entry.Owner is { } owner && Members.ContainsKey(owner)).Select(static entry => new HeldResource(entry.Owner!.Value, entry.Spec.Name, entry.StartNumber, entry.LegacyPhase == LegacyPhase.Running));
        Verdict = verdict;
        BeginView(new LogPosition(Now.Era + 1, 0), new SortedDictionary<NodeId, MemberFacts>(Members), [.. held], isClear: false);
        WaitForOthers(verdict);
        List<FencingForecast> fenced = [];
        foreach (var node in lost)
        {
            if (FencingForecast.Of(this, node) is not { } fencing) continue;
            fenced.Add(fencing);
            Confirm(node);
        }

        if (!IsClear && AreAccountedFor(verdict)) Cleared();
        else Advance();
        Rest();
        return fenced;
    }

    /// <summary>What nodes outside had by a lease they have no longer.</summary>
    public void WaitForOthers(QuorumState verdict)
    {
        if (AreAccountedFor(verdict)) Cleared();
        else Parted();
    }

    /// <summary>All members have read this, and every start and stop that follows comes to its end.</summary>
    public void GoBy(IReadOnlyList<ResourceSpec> section)
    {
        var digest = ResourceSpecCodec.Digest(section);
        Know(digest, section);
        foreach (var node in Members.Keys.ToList()) Members[node] = Members[node] with { Digest = digest };
        TakeSection();
        Advance();
        Rest();
    }

    /// <summary>An operator says something, and every start and stop that follows comes to its end.</summary>
    public void Hear(Operation word)
    {
        Apply(Members.Keys.First(), word);
        Rest();
    }

    /// <summary>Everything that is under way comes to its end, and what goes back to a dearer node after a while has gone.</summary>
    private void Rest()
    {
        for (var round = 0; round < RoundsMax && GoOn(); round++) Advance();
        var waits = _entries.FindAll(entry => entry is { LegacyPhase: LegacyPhase.Running, IsFailbackDue: false } && MayGoBack(entry));
        if (waits.Count == 0) return;
        foreach (var entry in waits) entry.IsFailbackDue = true;
        Advance();
        for (var round = 0; round < RoundsMax && GoOn(); round++) Advance();
    }

    /// <summary>Nobody is missing who could act alone.</summary>
    private bool AreAccountedFor(QuorumState verdict) => verdict.NodesQuorateAlone.All(alone => Members.ContainsKey(alone) || _confirmedDown.Contains(alone));

    /// <summary>What is under way comes to its end. False: nothing was.</summary>
    private bool GoOn()
    {
        var underWay = _entries.FindAll(static entry => entry.LegacyPhase is LegacyPhase.Starting or LegacyPhase.Stopping);
        foreach (var entry in underWay)
        {
            if (entry.LegacyPhase == LegacyPhase.Starting)
            {
                entry.Runs();
                continue;
            }

            entry.LetGo();
            entry.IsFree = true;
        }

        return underWay.Count > 0;
    }
}
