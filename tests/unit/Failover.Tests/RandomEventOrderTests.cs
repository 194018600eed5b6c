using Membership.Tests;

namespace Membership.Failover.Tests;

/// <summary>
/// Applies node losses, resource failures and operator commands in random order. Each <see cref="TestNode"/> checks that no other node
/// holds a resource that it starts.
/// </summary>
public sealed class RandomEventOrderTests
{
    private const string Resources = "ip prefer=2,1 failback=always; web with=ip restarts=1; db prefer=3 exclusive; log after=db apart=ip; "
        + "job only=1,4 failback=2s; mail";
    private const string ClonesAndCapacities = "app with_copy=cache prefer=2,1 failback=always; cache copies=1,2,3 with_copy=share; "
        + "share copies=1,2,3,4 restarts=1; a needs=3/4,4,4,4 after=share; b with=a needs=1/4,4,4,4; c needs=4/4,4,4,4 exclusive";
    private const string AddressSet = "a type=ip prefer=2,1 failback=always restarts=1; b type=ip same=a; c type=ip same=a alone; "
        + "route type=route same=a restarts=0; notify type=hook same=a; web with=b; db with=a exclusive";

    [Theory]
    [InlineData(Resources)]
    [InlineData(AddressSet)]
    [InlineData(ClonesAndCapacities)]
    public void No_resource_runs_twice_after_random_events_and_all_run_at_rest(string resources)
    {
        string[] names = [.. ResourceSpecParser.Parse(resources).Select(spec => spec.Name)];
        for (var seed = 1; seed <= SeedCount.Choose(brief: 12, deep: 100); seed++)
        {
            var cluster = FailoverTestCluster.CreateFormed(4, resources);
            var random = new Random(seed);
            List<string> steps = [];
            try
            {
                for (var i = 0; i < 30; i++) ApplyRandomEvent(cluster, names, random, steps);
                BringToRest(cluster, names);
                Assert.Equal(names.Length, cluster[1].Failover.State.Resources.Count(resource => resource.State == ResourceState.Running));
            }
            catch (Exception exception)
            {
                throw new InvalidOperationException($"seed {seed}: {string.Join(", ", steps)}: {cluster.ResourceStatesText}", exception);
            }
        }
    }

    private static void ApplyRandomEvent(FailoverTestCluster cluster, string[] names, Random random, List<string> steps)
    {
        var (kind, node, name, action) =
            (random.Next(8), random.Next(1, 5), names[random.Next(names.Length)], (ResourceAction)random.Next(1, 7));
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
    private static void BringToRest(FailoverTestCluster cluster, string[] names)
    {
        foreach (var testNode in cluster.Nodes) testNode.FailingResources.Clear();
        cluster.FormViews([1, 2, 3, 4]);
        for (var node = 1; node <= 4; node++) cluster.SetStandby(node, isOn: false);
        foreach (var name in names)
        {
            foreach (var action in new[] { ResourceAction.Release, ResourceAction.Start, ResourceAction.Clear, ResourceAction.Move })
                cluster.ActOnResource(name, action);
        }

        cluster.RunForSeconds(5);
    }
}
