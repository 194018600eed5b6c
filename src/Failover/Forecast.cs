using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover;

/// <summary>A service that a failure would take away.</summary>
/// <param name="Name">Of the resource.</param>
/// <param name="NeedsOperator">It could run elsewhere, and waits until the node is back or somebody vouches for it. False: it can run nowhere else.</param>
public readonly record struct LostService(string Name, bool NeedsOperator)
{
    /// <summary>The resource would fail over only if fence devices work that have not been tested yet.</summary>
    public bool NeedsUntestedFencing { get; init; }
}

/// <summary>The resources at one moment, to ask what would become of them. Made on the node's thread, where it costs what the report of a new view does; asked on any other.</summary>
public sealed class Forecast
{
    private readonly byte[] _table;
    private readonly uint _rules;
    private readonly LogPosition _now;
    private readonly KeyValuePair<NodeId, MemberFacts>[] _members;
    private readonly Dictionary<ulong, IReadOnlyList<ResourceSpec>> _sections;

    internal Forecast(LegacyResourceTable table, IReadOnlyList<FencingForecast>? fenced = null)
    {
        Fenced = fenced ?? [];
        var writer = new StateWriter { ProtocolVersion = table.Rules };
        table.Write(writer);
        (_table, _rules, _now, _members, _sections) = (writer.ToArray(), table.Rules, table.Now, [.. table.Members], new(table.Sections));
        Owners = [.. table.Entries.Where(static entry => entry.Owner is not null).Select(static entry => entry.Owner!.Value).Distinct().Order()];
    }

    /// <summary>Nodes that have something: the failure of another one takes no service away.</summary>
    public IReadOnlyList<NodeId> Owners { get; }

    /// <summary>For a forecast returned by <see cref="After"/>, the fencing that leads to it; otherwise empty.</summary>
    public IReadOnlyList<FencingForecast> Fenced { get; }

    /// <summary>What is served now and would not be without these nodes, when all that follows has come to its end.</summary>
    /// <param name="nodes">Members, but not all.</param>
    /// <param name="verdict">About the view without them; a quorate one.</param>
    public IReadOnlyList<LostService> Without(IReadOnlyCollection<NodeId> nodes, QuorumState verdict)
    {
        var table = Copy(verdict);
        var served = table.Entries.Where(IsServed).Select(static entry => entry.Spec.Name).ToHashSet();
        var fenced = table.Regroup([.. table.Members.Keys.Except(nodes)], verdict);
        var untested = fenced.Where(static fencing => fencing.IsUntested).SelectMany(static fencing => fencing.Resources).ToHashSet();
        return
        [
            .. from entry in table.Entries
               where served.Contains(entry.Spec.Name) && (!IsServed(entry) || untested.Contains(entry.Spec.Name))
               select new LostService(entry.Spec.Name, entry.IsHandsOff || entry.LostWith.Count > 0) { NeedsUntestedFencing = IsServed(entry) },
        ];
    }

    /// <summary>How the resources would be when these are the members, operators have said this, and all that follows has come to its end.</summary>
    /// <param name="members">At least one; whoever is among them and is not here now comes with a keeper that has nothing, and the same file.</param>
    /// <param name="verdict">About that view; a quorate one.</param>
    /// <param name="words">Of operators, in their order.</param>
    /// <param name="file">What all files say of resources from then on; null: as now.</param>
    /// <returns>That, and what could be asked then.</returns>
    public (FailoverState State, Forecast Next) After(IReadOnlyCollection<NodeId> members, QuorumState verdict, IReadOnlyList<Operation> words, IReadOnlyList<ResourceSpec>? file = null)
    {
        var table = Copy(verdict);
        List<FencingForecast> fenced = [];
        if (members.Order().SequenceEqual(table.Members.Keys)) table.WaitForOthers(verdict);
        else fenced = table.Regroup(members, verdict);
        if (file is not null) table.GoBy(file);
        foreach (var word in words) table.Hear(word);
        return (table.Describe(isLive: true, _now), new Forecast(table, fenced));
    }

    private LegacyResourceTable Copy(QuorumState verdict) => LegacyResourceTable.Copy(_table, _rules, _now, verdict, _members, _sections);

    private static bool IsServed(LegacyResourceEntry entry) => entry is { LegacyPhase: LegacyPhase.Starting or LegacyPhase.Running, IsStopped: false, IsRemoved: false };
}
