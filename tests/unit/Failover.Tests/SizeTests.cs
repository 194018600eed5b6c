using System.Diagnostics;
using Membership.Links;
using Membership.Replication;
using Xunit.Abstractions;

namespace Membership.Failover.Tests;

/// <summary>Tests placement with the number of resources of a large cluster.</summary>
public sealed class SizeTests(ITestOutputHelper output)
{
    [Fact]
    public void Five_hundred_resources_on_sixteen_nodes_are_placed_in_one_pass()
    {
        var line = string.Join("; ", Enumerable.Range(0, 500).Select(i => (i % 5) switch
        {
            0 => $"r{i} prefer={(i % 16) + 1}",
            1 => $"r{i} with=r{i - 1}",
            2 => $"r{i} only=1,2,3,4,5,6,7,8",
            _ => $"r{i}",
        }));
        var specs = ResourceSpecParser.Parse(line);
        SortedDictionary<NodeId, MemberFacts> members = [];
        for (ushort id = 1; id <= 16; id++) members[new NodeId(id)] = new MemberFacts(id, KeeperState.Answering, false, ResourceSpecCodec.Digest(specs));

        var table = new LegacyResourceTable();
        table.Know(ResourceSpecCodec.Digest(specs), specs);

        var start = Stopwatch.GetTimestamp();
        table.BeginView(new LogPosition(1, 0), members, [], isClear: true);
        output.WriteLine($"view change: {Stopwatch.GetElapsedTime(start).TotalMilliseconds:F1} ms");

        Assert.All(table.Entries, entry => Assert.NotNull(table.Placements[entry.Spec.Name].Target));
        Assert.All(table.Entries, entry => Assert.Equal(entry.Spec.With is null ? LegacyPhase.Starting : LegacyPhase.Idle, entry.LegacyPhase));
        start = Stopwatch.GetTimestamp();
        table.Apply(new NodeId(1), new Operation.Standby(new NodeId(99), true));
        output.WriteLine($"one operation: {Stopwatch.GetElapsedTime(start).TotalMilliseconds:F1} ms");
    }
}
