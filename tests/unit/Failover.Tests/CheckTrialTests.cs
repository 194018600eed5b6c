using Membership.ResourceTypes;
using Membership.Tests;

namespace Membership.Failover.Tests;

/// <summary>Tests that the new health check of a running resource takes effect only when it has passed.</summary>
public sealed class CheckTrialTests
{
    private const string Database = "db unit=db prefer=1,2,3";

    private readonly FailoverTestCluster _cluster = FailoverTestCluster.CreateFormed(3, $"{Database} health=1");

    [Fact]
    public void Previous_check_stays_also_for_starts_until_the_new_one_has_passed()
    {
        _cluster.ReloadResources($"{Database} check=5 health=2");

        Assert.Equal(1, GetPortInEffect(node: 1));
        Assert.Equal(5, SettingsJson.TryRead<SystemdSettings>(_cluster[1].KeeperSettings["db"])?.CheckIntervalMs);

        _cluster.FormViews([2, 3]);
        _cluster.RunForSeconds(15);
        Assert.Equal(1, GetPortInEffect(node: 2));

        _cluster[2].SubmitOperation(new Operation.CheckPassed("db", _cluster.StatusOf("db").Spec.Settings).ToBytes());
        _cluster.RunForSeconds(1);
        Assert.Equal(2, GetPortInEffect(node: 2));
    }

    [Fact]
    public void Pass_of_a_check_that_was_replaced_meanwhile_proves_nothing()
    {
        _cluster.ReloadResources($"{Database} health=2");
        var passed = new Operation.CheckPassed("db", _cluster.StatusOf("db").Spec.Settings);
        _cluster.ReloadResources($"{Database} health=3");

        _cluster.SubmitOperatorCommand(passed);

        Assert.Equal(1, GetPortInEffect(node: 1));
    }

    [Theory]
    [InlineData($"{Database} health=1", 1)]
    [InlineData(Database, null)]
    [InlineData("db unit=other prefer=1 health=3", 3)]
    public void Rollback_removal_and_a_restart_with_another_check_end_the_trial(string resources, int? port)
    {
        _cluster.ReloadResources($"{Database} health=2");

        _cluster.ReloadResources(resources);
        _cluster.RunForSeconds(2);

        Assert.Null(_cluster.StatusOf("db").ProvenSettings);
        Assert.Equal(port, GetPortInEffect(node: 1));
    }

    [Fact]
    public void Restart_for_another_setting_keeps_the_previous_check()
    {
        _cluster.ReloadResources($"{Database} health=2");

        _cluster.ReloadResources("db unit=other prefer=1 health=2");
        _cluster.RunForSeconds(2);

        Assert.NotNull(_cluster.StatusOf("db").ProvenSettings);
        Assert.Equal(1, GetPortInEffect(node: 1));
    }

    [Theory]
    [InlineData("health=3", 3)]
    [InlineData("check=5 health=2", 1)]
    public void Only_a_check_that_is_changed_while_the_resource_is_down_needs_no_trial(string change, int port)
    {
        _cluster.ReloadResources($"{Database} health=2");
        _cluster.ActOnResource("db", ResourceAction.Stop);

        _cluster.ReloadResources($"{Database} {change}");
        _cluster.ActOnResource("db", ResourceAction.Start);
        _cluster.RunForSeconds(2);

        Assert.Equal(port, GetPortInEffect(node: 1));
    }

    [Fact]
    public void Trial_outlasts_a_rename_and_a_restart_of_all_nodes()
    {
        const string Renamed = "renamed unit=db prefer=1,2,3 health=2";
        _cluster.ReloadResources($"{Database} health=2");

        _cluster.ReloadResources(Renamed);
        _cluster.RunForSeconds(2);
        foreach (var node in _cluster.Nodes)
        {
            node.Resources = ResourceSpecParser.Parse(Renamed);
            node.Start();
        }

        _cluster.FormViews([1, 2, 3]);
        _cluster.RunForSeconds(15);

        Assert.NotNull(_cluster.StatusOf("renamed").ProvenSettings);
        Assert.Equal(1, GetPortInEffect(node: 1, "renamed"));
    }

    [Fact]
    public void No_keeper_gets_an_unproven_check_in_any_order_of_faults_commands_and_edits()
    {
        for (var seed = 1; seed <= SeedCount.Choose(brief: 10, deep: 300); seed++)
        {
            var (cluster, random) = (FailoverTestCluster.CreateFormed(3, $"{Database} health=1"), new Random(seed));
            var (unit, port, proven) = (0, 1, new HashSet<int?> { 1 });
            List<string> steps = [];
            while (steps.Count < 30)
            {
                var (node, kind) = (random.Next(1, 4), random.Next(8));
                steps.Add($"{kind} on {node}");
                switch (kind)
                {
                    case 0: cluster.FormViews([.. Enumerable.Range(1, 3).Where(id => id != node)], [node]); break;
                    case 1:
                        cluster[node].Start();
                        cluster.FormViews([1, 2, 3]);
                        break;
                    case 2: cluster.ActOnResource("db", random.Next(2) == 0 ? ResourceAction.Move : ResourceAction.Restart, node); break;
                    case 3: Edit(unit + 1, port); break;
                    case 4 or 5: Edit(unit, port + 1); break;
                    case 6 when cluster[node].Failover.State is { IsPrimary: true, Resources: [{ Spec.Settings: var settings }] }:
                        proven.Add(HealthCheckChange.Read(settings)?.GetUrl().Port);
                        cluster[node].SubmitOperation(new Operation.CheckPassed("db", settings).ToBytes());
                        break;
                    default: cluster.RunForSeconds(random.NextDouble() * 10); break;
                }

                var used = cluster.Nodes.Select(static each => each.KeeperSettings.GetValueOrDefault("db")).OfType<string>();
                Assert.True(
                    proven.IsSupersetOf(used.Select(static each => HealthCheckChange.Read(each)?.GetUrl().Port)),
                    $"seed {seed}: {string.Join(", ", steps)}");
            }

            void Edit(int nextUnit, int nextPort)
            {
                cluster.FormViews([1, 2, 3]);
                cluster.RunForSeconds(15);
                Assert.Equal(ResourceState.Running, cluster.StatusOf("db").State);
                (unit, port) = (nextUnit, nextPort);
                var file = $"db unit={(unit == 0 ? "db" : $"db{unit}")} prefer=1,2,3 health={port}";
                foreach (var each in cluster.Nodes) each.Resources = ResourceSpecParser.Parse(file);
                cluster.ReloadResources(file);
            }
        }
    }

    [Theory]
    [InlineData(""" "tcp":"a:1","every_ms":10,"fall":9,"rise":2,"kill_after_ms":1 """, false)]
    [InlineData(""" "tcp":"a:1","timeout_ms":9000 """, false)]
    [InlineData(""" "tcp":"a:1","timeout_ms":10 """, true)]
    [InlineData(""" "tcp":"a:2" """, true)]
    public void Only_a_check_that_a_healthy_service_could_fail_is_new(string check, bool isNew) =>
        Assert.Equal(isNew, HealthCheckChange.NeedsTrial("""{"health":{"tcp":"a:1"}}""", "{\"health\":{" + check + "}}"));

    private int? GetPortInEffect(int node, string name = "db") =>
        HealthCheckChange.Read(_cluster[node].KeeperSettings[name])?.GetUrl().Port;
}
