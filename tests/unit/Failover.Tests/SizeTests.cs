using System.Diagnostics;
using Membership.Links;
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

        var start = Stopwatch.GetTimestamp();
        var table = TestTable.Create(16, specs);
        output.WriteLine($"view change: {Stopwatch.GetElapsedTime(start).TotalMilliseconds:F1} ms");

        Assert.Equal(specs.Length, table.State.Catalog.Entries.Count);
        Assert.All(table.State.Catalog.Entries, entry =>
        {
            var grant = Assert.Single(entry.Activity.Grants);
            Assert.Equal((entry.Wish.Target, entry.Spec.With is null ? GrantPhase.Starting : GrantPhase.Reserved),
                (grant.Node, grant.Phase));
        });
        start = Stopwatch.GetTimestamp();
        table.Apply(new NodeId(1), new Operation.Standby(new NodeId(99), true));
        output.WriteLine($"one operation: {Stopwatch.GetElapsedTime(start).TotalMilliseconds:F1} ms");
    }
}
