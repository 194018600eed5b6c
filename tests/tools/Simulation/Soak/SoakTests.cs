using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Membership.Virtual;
using Xunit;
using Xunit.Abstractions;

namespace Membership.Simulation.Soak;

/// <summary>Tests the soak mode with short runs, and tests its monitors.</summary>
public sealed class SoakTests(ITestOutputHelper output)
{
    private const long Second = 1_000_000_000;
    private const long Budget = 400_000;

    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void An_hour_with_lasting_faults_breaks_nothing(ulong seed)
    {
        var run = new SoakRun(SoakSettings.Draw(seed, Hour, Budget), output.WriteLine);

        Assert.Empty(run.Run());
        Assert.True(run.Segments > 0, "the history was never truncated");
    }

    [Fact]
    public void A_service_that_fails_everywhere_is_retried_for_an_hour_while_the_others_keep_running()
    {
        var run = new SoakRun(ThreeNodes(), output.WriteLine);

        Assert.Empty(run.Run());
        Assert.InRange(run.Retries, 45, 60);   // enough retries to detect an overflow of the backoff in round 39
    }

    [Fact]
    public void Resources_fail_over_although_the_state_exchange_is_larger_than_message_max()
    {
        var settings = ThreeNodes(new LastingFault(LastingFaultKind.NodeDown, 400 * Second, 0, 0));

        Assert.Empty(new SoakRun(settings with { World = settings.World with { MessageBytesMax = 1024 } }, output.WriteLine).Run());
    }

    [Fact]
    public void Nothing_piles_up_behind_a_disk_that_hangs()
    {
        var settings = ThreeNodes(new LastingFault(LastingFaultKind.FailingDisk, 200 * Second, 0, 0),
            new(LastingFaultKind.NodeDown, 250 * Second, 2, 0));

        Assert.Empty(new SoakRun(settings, output.WriteLine).Run());
    }

    [Fact]
    public void The_drawn_settings_reach_both_ends_of_their_documented_ranges()
    {
        var worlds = Enumerable.Range(1, 500).Select(seed => SoakSettings.Draw((ulong)seed, Hour, long.MaxValue).World).ToList();

        Assert.Equal((1, NodeTable.Max), Ends(static world => world.Nodes));
        Assert.Equal((1, LinkId.Max), Ends(static world => world.Links));
        Assert.Equal((50, 60_000), Ends(static world => world.Token.TotalMilliseconds));
        Assert.Equal((60, 120_000), Ends(static world => world.Consensus.TotalMilliseconds));
        Assert.Equal((30, 45_000), Ends(static world => world.LinkDown.TotalMilliseconds));
        Assert.Equal((0, 1000), Ends(static world => world.Resources[0].Restarts));
        Assert.Equal((1, 600), Ends(static world => world.Power?.OffWithin.TotalSeconds ?? 10));

        (double, double) Ends(Func<WorldOptions, double> value) => (worlds.Min(value), worlds.Max(value));
    }

    [Fact]
    public void A_collection_that_keeps_growing_is_found_and_named()
    {
        var (monitor, leaky) = (new GrowthMonitor(), new Leaky());

        var found = Assert.Throws<PromiseBrokenException>(() =>
        {
            for (var check = 0; check < 12; check++)
            {
                leaky.Items.AddRange(Enumerable.Range(0, 30));
                monitor.Check([(0, 1, leaky)]);
            }
        });

        Assert.Contains(nameof(Leaky.Items), found.Message, StringComparison.Ordinal);
    }

    /// <summary>Creates settings for one hour on three nodes with the wan timing profile, a resource that fails on every node, and the given faults.</summary>
    private static SoakSettings ThreeNodes(params LastingFault[] faults)
    {
        NodeId[] nodes = [new(1), new(2), new(3)];
        var world = new WorldOptions
        {
            Nodes = nodes.Length,
            Token = TimeSpan.FromSeconds(5),
            Consensus = TimeSpan.FromSeconds(6),
            LinkDown = TimeSpan.FromSeconds(3),
            Quorum = new QuorumOptions { Self = nodes[0], Voters = [.. nodes.Select(static node => new Voter(node, 1))] },
            Keepers = new KeeperHabits { AnswerMax = Second / 10, StartMax = Second / 10, StopMax = Second / 10 },
            Resources =
            [
                new(SoakSettings.Address, "ip", "{}") { Prefer = nodes },
                new(SoakSettings.Database, "process", "{}") { Exclusive = true, Prefer = [nodes[2]] },
                new(SoakSettings.Broken, "process", "{}") { Restarts = 1, Prefer = [nodes[2], nodes[1], nodes[0]] },
                .. Enumerable.Range(0, 8).Select(static number => new ResourceSpec($"worker-{number}", "process", "{}")),
            ],
        };
        return new SoakSettings(1, Hour, world, new NetworkOptions(),
            [new(LastingFaultKind.FailsEverywhere, 300 * Second, 0, Second), .. faults]);
    }

    private sealed class Leaky
    {
        public List<int> Items { get; } = [];
    }
}
