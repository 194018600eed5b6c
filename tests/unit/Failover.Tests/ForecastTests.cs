using Membership.Links;
using Membership.Quorum;
using Membership.Tests;

namespace Membership.Failover.Tests;

/// <summary>Tests that a what-if forecast matches what really happens after the failure or change.</summary>
public sealed class ForecastTests
{
    [Theory]
    [InlineData("web prefer=3")]
    [InlineData("db prefer=3 exclusive; web prefer=3")]
    [InlineData("db prefer=3 only=3; web prefer=3 with=db; mail")]
    [InlineData("ip prefer=3; web with=ip; log after=web; far apart=ip")]
    [InlineData("a prefer=3 only=3,1; b prefer=1 apart=a only=1,2; c prefer=3 with=b")]
    public void Node_loss_stops_exactly_the_services_that_the_forecast_predicted(string resources)
    {
        for (var lost = 1; lost <= 3; lost++)
        {
            var cluster = FailoverTestCluster.CreateFormed(3, resources);
            var served = RunningResources(cluster);
            int[] others = [.. new[] { 1, 2, 3 }.Except([lost])];
            // Not null: there are resources.
            var forecast = cluster[others[0]].Failover.Forecast!
                .Without([new NodeId((ushort)lost)], cluster.CreateQuorumState(cluster[1], cluster[1].View));

            cluster.FormViews(others);
            cluster.RunForSeconds(30);

            Assert.Equal(served.Except(RunningResources(cluster)), forecast.Select(static service => service.Name));
            Assert.Equal(
                cluster[others[0]].Failover.State.Resources
                    .Where(static resource => resource.LostWith is not null)
                    .Select(static resource => resource.Spec.Name),
                forecast.Where(static service => service.NeedsOperator).Select(static service => service.Name));
        }
    }

    [Fact]
    public void Loss_of_this_node_can_be_forecast_while_only_the_others_have_reloaded()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "db only=1; web");
        cluster[2].ReloadResources("db only=1; web; mail");
        cluster.RunForSeconds(1);

        // Not null: there are resources.
        var stopped = cluster[1].Failover.Forecast!.Without([cluster[1].Id], cluster.CreateQuorumState(cluster[1], cluster[1].View));

        Assert.Equal("db", Assert.Single(stopped).Name);
    }

    private const string Resources = "ip prefer=2,1 failback=always; web with=ip restarts=1; db prefer=3 exclusive; log after=db apart=ip; "
        + "job only=1,4 failback=2s; mail";
    private static readonly string[] Names = ["ip", "web", "db", "log", "job", "mail"];

    /// <summary>The configuration files that an operator may deploy to all nodes.</summary>
    private static readonly string[] Files =
    [
        Resources,
        $"{Resources}; new prefer=4",
        "ip prefer=1 failback=always; web with=ip restarts=1; db prefer=3 exclusive; log after=db apart=ip; job only=1,4 failback=2s; mail",
        "ip prefer=2,1 failback=always; web; db only=2 exclusive; job only=1,4 failback=2s; mail apart=ip",
    ];

    /// <summary>
    /// Compares the forecast with the outcome of each step in a random series of node losses, rejoins, operator commands and configuration
    /// changes.
    /// </summary>
    [Fact]
    public void Forecast_matches_the_outcome_of_random_changes()
    {
        for (var seed = 1; seed <= SeedCount.Choose(brief: 6, deep: 50); seed++)
        {
            var cluster = FailoverTestCluster.CreateFormed(4, Resources);
            var random = new Random(seed);
            for (var step = 0; step < 10; step++)
            {
                int[] members = [.. Enumerable.Range(1, 4).Where(id => random.Next(5) > 0)];
                if (members.Length < 3) members = [1, 2, 3, 4];
                var (name, node) = (Names[random.Next(Names.Length)], new NodeId((ushort)random.Next(1, 5)));
                Operation[] commands = random.Next(3) switch
                {
                    0 => [],
                    1 => [new Operation.Standby(node, random.Next(2) == 0)],
                    _ => [new Operation.ResourceCommand(name, (ResourceAction)random.Next(1, 7), node)],
                };
                var file = random.Next(4) == 0 ? Files[random.Next(Files.Length)] : null;
                // Not null: there are resources.
                var forecast = cluster.Nodes.First(static machine => machine.PartitionMembers.Length > 0).Failover.Forecast!;
                var before = cluster.ResourceStatesText;
                var predicted = forecast.After(
                    [.. members.Select(static id => new NodeId((ushort)id))], QuorumStateFor(cluster, members), commands,
                    file is null ? null : ResourceSpecParser.Parse(file)).State.Resources;

                foreach (var id in members.Where(id => cluster[id].PartitionMembers.Length == 0)) cluster[id].Start();
                cluster.FormViews(members);
                cluster.RunForSeconds(10);
                if (file is not null)
                {
                    foreach (var machine in cluster.Nodes) machine.Resources = ResourceSpecParser.Parse(file);
                    foreach (var id in members) cluster[id].ReloadResources(file);
                    cluster.RunForSeconds(10);
                }

                foreach (var command in commands) cluster.SubmitOperatorCommand(command);
                cluster.RunForSeconds(10);

                var actual = cluster[members[0]].Failover.State.Resources;
                Assert.True(
                    predicted.Select(FormatStatus).SequenceEqual(actual.Select(FormatStatus)) || DiffersByOrderOfStops(predicted, actual),
                    $"seed {seed}, step {step}: {before}; then {string.Join(' ', members)}, "
                    + $"{file} and {string.Join(' ', commands.AsEnumerable())}: "
                    + $"predicted {string.Join("; ", predicted.Select(static each => $"{FormatStatus(each)} ({each.Reason})"))}, "
                    + $"found {string.Join("; ", actual.Select(FormatStatus))}");
            }
        }
    }

    /// <summary>When several resources move at once, the least loaded node for one depends on which of the others have stopped.</summary>
    private static bool DiffersByOrderOfStops(IReadOnlyList<ResourceStatus> predicted, IReadOnlyList<ResourceStatus> actual) =>
        predicted.Zip(actual).All(static pair => FormatStatus(pair.First) == FormatStatus(pair.Second)
            || (pair.First.State == pair.Second.State && pair is ({ Code: ReasonCodes.LeastLoaded }, { Code: ReasonCodes.LeastLoaded })))
        && ListLoads(predicted).SequenceEqual(ListLoads(actual));

    private static IEnumerable<int> ListLoads(IEnumerable<ResourceStatus> resources) =>
        resources.CountBy(static each => each.Owner ?? default).Select(static each => each.Value).Order();

    private static string FormatStatus(ResourceStatus resource) => $"{resource.Spec.Name}@{resource.Owner} {resource.State}";

    private static QuorumState QuorumStateFor(FailoverTestCluster cluster, int[] members)
    {
        var now = cluster.CreateQuorumState(cluster[1], cluster[1].View);
        return now with
        {
            IsQuorate = true,
            Votes = (ulong)members.Length,
            Members = [.. now.Members.Select(member => member with { IsPresent = members.Contains(member.Node.Value) })],
        };
    }

    [Fact]
    public void State_at_rest_includes_a_failback_that_only_waits_for_its_delay()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "web prefer=1 failback=60s");
        cluster.SetStandby(1);
        cluster.RunForSeconds(1);
        cluster.SetStandby(1, isOn: false);
        cluster.RunForSeconds(1);

        // Not null: there are resources.
        var rest = cluster[1].Failover.Forecast!.AtRest(cluster.CreateQuorumState(cluster[1], cluster[1].View));

        Assert.Equal(["web@2 Running", "web@1 Running"], [FormatStatus(cluster.StatusOf("web")), FormatStatus(rest.Resources.Single())]);
    }

    [Fact]
    public void Forecast_does_not_change_the_resource_table()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "db prefer=3 exclusive; web prefer=3");
        var before = cluster.ResourceStatesText;

        // Not null: there are resources.
        _ = cluster[1].Failover.Forecast!.Without([new NodeId(3)], cluster.CreateQuorumState(cluster[1], cluster[1].View));

        Assert.Equal(before, cluster.ResourceStatesText);
    }

    private static string[] RunningResources(FailoverTestCluster cluster) =>
        [
            .. cluster.Nodes.First(static machine => machine.PartitionMembers.Length > 0).Failover.State.Resources
                .Where(static resource => resource.State == ResourceState.Running)
                .Select(static resource => resource.Spec.Name),
        ];
}
