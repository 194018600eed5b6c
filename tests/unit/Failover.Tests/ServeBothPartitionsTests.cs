using Membership.Tests;

namespace Membership.Failover.Tests;

/// <summary>
/// Tests a two-node cluster without a witness: which resources may run in both partitions of a split, and where they stay after the merge.
/// </summary>
public sealed class ServeBothPartitionsTests
{
    private const string PairResources = "ip prefer=2,1 both; web with=ip both; db prefer=2 exclusive";

    [Fact]
    public void Both_partitions_serve_after_the_lease_wait_and_the_preferred_node_wins_the_merge()
    {
        var cluster = FormPair(PairResources);
        Assert.Equal("ip@2 running; web@2 running; db@2 running", cluster.ResourceStatesText);

        cluster.FormViews([1], [2]);
        cluster.RunForSeconds(1.07);
        Assert.Equal(["ip", "web", "db"], HeldResources(cluster, 2));
        Assert.Empty(HeldResources(cluster, 1));
        cluster.RunForSeconds(0.05);
        Assert.Equal(["ip", "web"], HeldResources(cluster, 1));
        Assert.Contains(
            "may run it too, as split: serve-both allows", cluster[1].Failover.State.Resources[0].Reason.ToString(),
            StringComparison.Ordinal);

        cluster.KeeperActionLog.Clear();
        cluster.FormViews([1, 2]);

        Assert.Equal("ip@2 running; web@2 running; db@2 running", cluster.ResourceStatesText);
        Assert.Equal(["1 stops ip", "1 stops web"], cluster.KeeperActionLog.Order());
    }

    [Fact]
    public void Without_a_preference_the_original_owner_wins_the_merge_even_after_a_restart()
    {
        var cluster = FormPair("ip both; web with=ip both");
        var first = cluster[1].HoldsResource("ip") ? 1 : 2;
        cluster.FormViews([1], [2]);
        cluster.RunForSeconds(2);
        cluster[first].Failover.OnEnded(
            new Operation.Ended("web", cluster[first].Failover.State.Resources[1].StartNumber, true, false, "exit status 1"),
            cluster[first]);
        cluster.RunForSeconds(2);

        cluster.KeeperActionLog.Clear();
        cluster.FormViews([1, 2]);

        Assert.Equal($"ip@{first} running; web@{first} running", cluster.ResourceStatesText);
        Assert.Equal([$"{3 - first} stops ip", $"{3 - first} stops web"], cluster.KeeperActionLog.Order());
    }

    [Fact]
    public void Majority_waits_for_an_absent_owner_that_can_be_quorate_alone()
    {
        var cluster = new FailoverTestCluster(3, "db prefer=1", quorateAloneCount: 2);
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);

        cluster.FormViews([1], [2, 3]);
        cluster.RunForSeconds(10);

        Assert.True(cluster[1].HoldsResource("db"));
        Assert.Equal("db blocked: node 1 can act alone and may have it", DescribeResources(cluster[2]));
    }

    [Fact]
    public void Random_partitions_and_node_losses_end_with_exactly_one_owner()
    {
        for (var seed = 1; seed <= SeedCount.Choose(brief: 20, deep: 300); seed++)
        {
            var random = new Random(seed);
            var cluster = FormPair(PairResources);
            for (var step = 0; step < 12; step++)
            {
                switch (random.Next(5))
                {
                    case 0: cluster.FormViews([1], [2]); break;
                    case 1: cluster.FormViews([1, 2]); break;
                    case 2:
                        cluster.ActOnResource(random.Next(2) == 0 ? "ip" : "web", (ResourceAction)random.Next(1, 7), random.Next(1, 3));
                        break;
                    case 3:
                        var lost = random.Next(1, 3);
                        cluster.FormViews([3 - lost]);
                        cluster.RunForSeconds(random.NextDouble() * 3);
                        cluster[lost].Start();
                        break;
                    default: cluster.RunForSeconds(random.NextDouble() * 3); break;
                }
            }

            cluster.FormViews([1, 2]);
            foreach (var name in new[] { "ip", "web" })
            {
                foreach (var action in new[] { ResourceAction.Release, ResourceAction.Start, ResourceAction.Clear, ResourceAction.Move })
                    cluster.ActOnResource(name, action);
            }
            cluster.RunForSeconds(5);

            Assert.All(cluster[1].Failover.State.Resources, resource =>
                Assert.True(resource.State == ResourceState.Running, $"seed {seed}: {cluster.ResourceStatesText}"));
            Assert.True(
                cluster[1].HoldsResource("ip") != cluster[2].HoldsResource("ip")
                && cluster[1].HoldsResource("ip") == cluster[1].HoldsResource("web"), $"seed {seed}");
        }
    }

    private static FailoverTestCluster FormPair(string resources)
    {
        var cluster = new FailoverTestCluster(2, resources, quorateAloneCount: 2);
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(2);
        return cluster;
    }

    private static IEnumerable<string> HeldResources(FailoverTestCluster cluster, int node) =>
        cluster[node].Resources.Select(resource => resource.Name).Where(cluster[node].HoldsResource);

    private static string DescribeResources(TestNode node) =>
        string.Join(
            "; ",
            node.Failover.State.Resources.Select(
                resource => $"{resource.Spec.Name} {resource.State.ToString().ToLowerInvariant()}: {resource.Reason}"));
}
