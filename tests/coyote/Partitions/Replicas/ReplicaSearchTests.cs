using Membership.Client.Replicas;
using Membership.Tests;
using Xunit;

namespace Membership.Partitions.Replicas;

/// <summary>Searches random schedules of a <see cref="ReplicaWorld"/>, which are far cheaper than those of real nodes.</summary>
public sealed class ReplicaSearchTests
{
    [Fact]
    public void Replicas_agree_under_any_schedule_and_resume_after_healing() => SearchMany(isCache: false, brief: 250);

    [Fact]
    public void Reads_of_a_cache_are_fresh_under_any_schedule() => SearchMany(isCache: true, brief: 100);

    [Fact]
    public void Parked_founder_of_a_generation_that_has_not_begun_replaces_no_newer_copy() => Search(new Random(1694292161), isCache: true);

    private static void SearchMany(bool isCache, int brief)
    {
        var seeds = new Random(TestSeedSource.Next());
        for (var run = 1; run <= SeedCount.Choose(brief, deep: 8_000); run++)
        {
            var seed = seeds.Next();
            if (Record.Exception(() => Search(new Random(seed), isCache)) is { } bug) Assert.Fail($"Bug in run {run}, seed {seed}: {bug}");
        }
    }

    private static void Search(Random random, bool isCache)
    {
        var policy = new ReplicaPolicy
        {
            AbandonAfter = random.Next(isCache ? 2 : 4) == 0 ? TimeSpan.FromSeconds(0.5) : null,
            KeepsCopy = random.Next(4) > 0,
            HistoryBytes = random.Next(3) * random.Next(2000),
        };
        var world = new ReplicaWorld(random.Next(3, 6), policy, minimum: random.Next(3) == 0 ? 2 : 1, isCache);
        if (random.Next(4) > 0) world.Settle();
        for (var round = 0; round < 3; round++)
        {
            var steps = ListSteps(world, random).Concat(ListFaults(world, random))
                .SelectMany(static step => Enumerable.Repeat(step.Take, step.Weight)).ToArray();
            for (var left = random.Next(100, 3000); left > 0; left--) steps[random.Next(steps.Length)](random.Next(world.Nodes.Length));
            world.Settle();
        }
    }

    private static (int Weight, Action<int> Take)[] ListSteps(ReplicaWorld world, Random random)
    {
        return
        [
            (random.Next(50, 300), node => Repeat(() => world.Group.OrderNext(node))),
            (300, node => Repeat(() => world.Group.DeliverNext(node))),
            (random.Next(50, 300), Awake(replica => replica.ReadInbox(random.Next(1, 16)))),
            (random.Next(10, 200), Awake(static replica => replica.Feed(static core => core.OnTick()))),
            (random.Next(5, 60), Awake(static replica => replica.Write())),
            (random.Next(20, 200), Awake(static replica => replica.Transfer())),
            (random.Next(2, 60), world.ReportQuorum),
            (150, node => world.SendRequest(node, timesOut: random.Next(10) == 0)),
            (random.Next(10, 150), _ => Arrive()),
            (random.Next(2) * random.Next(4), _ => world.Run(random.Next(10))),
            (ForCaches(random.Next(20, 100)), node => world.Replicas[node].Reader?.Read(random.Next(ModelReader.Keys))),
            (ForCaches(20), _ => world.Stopped?.Reader?.Read(random.Next(ModelReader.Keys))),
            (ForCaches(random.Next(5, 40)), world.RenewLease),
            (ForCaches(random.Next(1, 20)), _ => world.Now += random.Next(200)),
        ];

        int ForCaches(int weight) => world.Replicas[0].Reader is null ? 0 : weight;

        Action<int> Awake(Action<ModelReplica> step) => node =>
        {
            if (!world.Frozen.Contains(node)) step(world.Replicas[node]);
        };

        void Repeat(Func<bool> step)
        {
            for (var left = random.Next(1, 16); left > 0 && step();) left--;
        }

        void Arrive()
        {
            if (world.InTransit.Count > 0) world.Arrive(random.Next(world.InTransit.Count));
        }
    }

    private static (int Weight, Action<int> Take)[] ListFaults(ReplicaWorld world, Random random)
    {
        return
        [
            (random.Next(8), _ => world.Group.Form(world.Nodes, random.Next(4))),
            (random.Next(6), node => world.Group.Form([.. world.Nodes.Where(each => each == node || random.Next(2) == 0)], random.Next(4))),
            (random.Next(3), node => Interrupt(node, world.Group.Rejoin)),
            (Rarely(), node => Interrupt(node, world.Group.RestartDaemon)),
            (random.Next(3), node => world.Replace(node)),
            (random.Next(4), world.Restart),
            (Rarely(), _ => RestartAll()),
            (2 * Rarely(), world.Suspend),
            (random.Next(3), node => world.Replicas[node].Abandon()),
            (4 * Rarely(), LoseMessage),
            (2 * Rarely(), node => world.Frozen.Add(node)),
            (8, node => world.Frozen.Remove(node)),
            (2 * Rarely(), node => world.Replicas[node].IsFlaky = true),
            (Rarely() * Rarely(), _ => world.Store(world.Record.Emptied())),
        ];

        int Rarely() => random.Next(3) == 0 ? 1 : 0;

        void Interrupt(int node, Action<int> reconnect)
        {
            world.Replicas[node].Interrupt();
            reconnect(node);
        }

        void RestartAll()
        {
            foreach (var node in world.Nodes) world.Restart(node);
        }

        // The sender learns of the loss late, so its next messages can be delivered.
        void LoseMessage(int node)
        {
            var replica = world.Replicas[node];
            if (replica.Outbox.TryDequeue(out _)) world.InTransit.Add(() => replica.Feed(static core => core.OnSendFailed()));
        }
    }
}
