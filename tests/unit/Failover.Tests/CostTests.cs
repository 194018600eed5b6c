using Membership.Failover.Planner;
using Membership.Failover.Table;
using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>
/// Limits the work that one operation causes on each member while it holds up the token, at the maximum configuration size. The tests count
/// steps instead of measuring time.
/// </summary>
public sealed class CostTests
{
    private const int ResourceCount = 500;
    private const int MemberCount = 64;

    private static readonly string AllNodes = string.Join(',', Enumerable.Range(1, MemberCount));

    public static TheoryData<string, Func<int, string>> ConstraintLayouts => new()
    {
        { "no constraints", static _ => "" },
        { "preferred nodes", static _ => $"prefer={AllNodes} failback=5s" },
        { "few nodes", static i => $"only={(i % MemberCount) + 1}" },
        { "one chain", static i => i == 0 ? "" : $"with=r{i - 1}" },
        { "one group", static i => i == 0 ? "" : "with=r0" },
        { "capacities", static _ => $"needs=1/{string.Join(',', Enumerable.Repeat(ResourceCount, MemberCount))}" },
    };

    [Theory]
    [MemberData(nameof(ConstraintLayouts))]
    public void Operation_on_a_maximum_size_cluster_takes_a_bounded_number_of_steps(string shape, Func<int, string> options)
    {
        var table = CreateRunningTable(ResourceCount, options);

        Assert.True(CountSteps(table) <= PlacementPlanner.StepsMax, $"{shape}: {CountSteps(table)} steps");
    }

    [Fact]
    public void Each_name_in_an_apart_or_after_constraint_adds_at_most_six_steps()
    {
        const int names = ResourceCount * (ResourceCount - 1) / 2;
        foreach (var relation in new[] { "apart", "after" })
        {
            var table = CreateRunningTable(ResourceCount, i =>
                i == 0 ? "" : $"{relation}={string.Join(',', Enumerable.Range(0, i).Select(static other => $"r{other}"))}");
            Assert.InRange(CountSteps(table), 0, PlacementPlanner.StepsMax + (6 * names));
        }
    }

    private static long CountSteps(ResourceTable table)
    {
        table.Apply(new NodeId(1), new Operation.Standby(new NodeId(99), true));
        return table.PlacementSteps;
    }

    /// <summary>Creates a table in which every resource is running.</summary>
    private static ResourceTable CreateRunningTable(int count, Func<int, string> options)
    {
        var specs = ResourceSpecParser.Parse(string.Join(';', Enumerable.Range(0, count).Select(i => $"r{i} {options(i)}".TrimEnd())));
        return TestTable.Create(MemberCount, specs, runsOnFirstNode: true);
    }
}
