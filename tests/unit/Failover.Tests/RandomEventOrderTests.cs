namespace Membership.Failover.Tests;

/// <summary>
/// Applies node losses, resource failures and operator commands in random order. Each <see cref="TestNode"/> checks that no other node
/// holds a resource that it starts.
/// </summary>
public sealed class RandomEventOrderTests
{
    private const string Resources = "ip prefer=2,1 failback=always; web with=ip restarts=1; db prefer=3 exclusive; log after=db apart=ip; "
        + "job only=1,4 failback=2s; mail";
    private static readonly string[] Names = ["ip", "web", "db", "log", "job", "mail"];

    [Fact]
    public void No_resource_runs_twice_after_random_events_and_all_run_at_rest()
    {
        for (var seed = 1; seed <= 100; seed++)
        {
            var cluster = FailoverTestCluster.CreateFormed(4, Resources);
            var random = new Random(seed);
            List<string> steps = [];
            try
            {
                for (var i = 0; i < 30; i++) ApplyRandomEvent(cluster, random, steps);
                BringToRest(cluster);
                Assert.Equal(Names.Length, cluster[1].Failover.State.Resources.Count(resource => resource.State == ResourceState.Running));
            }
            catch (Exception exception)
            {
                throw new InvalidOperationException($"seed {seed}: {string.Join(", ", steps)}: {cluster.ResourceStatesText}", exception);
            }
        }
    }

    private static void ApplyRandomEvent(FailoverTestCluster cluster, Random random, List<string> steps)
    {
        var (kind, node, name, action) =
            (random.Next(8), random.Next(1, 5), Names[random.Next(Names.Length)], (ResourceAction)random.Next(1, 7));
        int[] others = [.. Enumerable.Range(1, 4).Where(id => id != node)];
        steps.Add($"{kind} {node} {name} {action}");
        switch (kind)
        {
            case 0: cluster.FormViews(others, [node]); break;
            case 1: cluster.FormViews(others); break;
            case 2:
                cluster[node].Start();
                cluster.FormViews([1, 2, 3, 4]);
                break;
            case 3: cluster.SetStandby(node, random.Next(2) == 0); break;
            case 4: cluster.ActOnResource(name, action, node); break;
            case 5:
                if (!cluster[node].FailingResources.Remove(name)) cluster[node].FailingResources.Add(name);
                break;
            case 6: cluster.FormViews([1, 2, 3, 4]); break;
            default: cluster.RunForSeconds(random.NextDouble() * 2); break;
        }
    }

    /// <summary>Brings the cluster to rest: all nodes rejoin, all resources are repaired and all operator commands are undone.</summary>
    private static void BringToRest(FailoverTestCluster cluster)
    {
        foreach (var testNode in cluster.Nodes) testNode.FailingResources.Clear();
        cluster.FormViews([1, 2, 3, 4]);
        for (var node = 1; node <= 4; node++) cluster.SetStandby(node, isOn: false);
        foreach (var name in Names)
        {
            foreach (var action in new[] { ResourceAction.Release, ResourceAction.Start, ResourceAction.Clear, ResourceAction.Move })
                cluster.ActOnResource(name, action);
        }

        cluster.RunForSeconds(5);
    }
}
