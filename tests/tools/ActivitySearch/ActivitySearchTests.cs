using Membership.ActivitySearch.Stops;
using Xunit;

namespace Membership.ActivitySearch;

/// <summary>The short search and the expected histories. Program runs the full search.</summary>
public sealed class ActivitySearchTests
{
    public static TheoryData<string> ScenarioNames => [.. Scenarios.Short.Select(static scenario => scenario.Name)];

    public static TheoryData<string> StopSearchNames => [.. StopSearch.Short.Select(static search => search.Name)];

    public static TheoryData<string> ExpectationNames => [.. Expectations.All.Select(static expectation => expectation.Scenario.Name)];

    [Theory]
    [MemberData(nameof(ScenarioNames))]
    public void No_history_starts_an_instance_twice_or_blocks_it_for_good(string name)
    {
        var result = Search.Run(Scenarios.Short.Single(scenario => scenario.Name == name));

        Assert.True(result.Counterexample is null, result.Counterexample);
    }

    [Theory]
    [MemberData(nameof(ExpectationNames))]
    public void The_table_waits_as_long_as_the_design_says(string name) =>
        Assert.Null(Expectations.All.Single(expectation => expectation.Scenario.Name == name).Check());

    [Theory]
    [MemberData(nameof(StopSearchNames))]
    public void No_history_stops_an_instance_without_need_or_uses_a_thing_twice(string name)
    {
        var result = StopSearch.Short.Single(search => search.Name == name).Run();

        Assert.True(result.Counterexample is null, result.Counterexample);
    }
}
