using System.Text;
using Membership.Tests;
using Membership.Totem;
using Xunit;
using Xunit.Abstractions;

namespace Membership.Cpg.Tests;

/// <summary>
/// Runs random multi-node histories with every behaviour that extended virtual synchrony allows, and checks the invariants I33 to I40.
/// </summary>
public sealed class ModelTests(ITestOutputHelper output)
{
    private const int RunCount = 300;
    private const int StepsPerRun = 1000;

    private static readonly string[] GroupNames = ["a", "b", "größe", "\U0001F980", "a b"];

    [Fact]
    public void Random_histories_violate_no_invariant()
    {
        var first = TestSeedSource.Next();
        output.WriteLine($"seeds {first} to {first + RunCount - 1}");
        var total = new RunStatistics();
        for (var seed = first; seed < first + RunCount; seed++) total = total.Plus(Run(seed));
        output.WriteLine(total.ToString());

        Assert.True(
            total.Deliveries > 50 * RunCount && total.Changes > 100 * RunCount,
            $"the runs produced too few deliveries or group changes: {total}");
        Assert.True(
            total.Synchronisations > RunCount && total.AbortedSynchronisations > RunCount,
            $"the runs produced too few started or aborted join list exchanges: {total}");
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Histories_from_fixed_seeds_violate_no_invariant(int seed) => Run(seed);

    private static RunStatistics Run(int seed)
    {
        var random = new Random(seed);
        var count = random.Next(2, 6);
        var channel = new OrderedChannel(count, seed + 1);
        var all = Enumerable.Range(0, count).ToArray();
        var deliveryBurstProbability = random.NextDouble();
        var viewChangeProbability = random.NextDouble() * random.NextDouble() * 0.05;
        channel.FormViews(all);
        for (var step = 0; step < StepsPerRun; step++)
        {
            if (random.NextDouble() < viewChangeProbability) ChangeViews(channel, random);
            else RunRandomAction(channel.Nodes[random.Next(count)], random, deliveryBurstProbability);
        }

        foreach (var position in all)
        {
            if (channel.Nodes[position].Ring is null) channel.FormViews([position]);
        }

        channel.FormViews(all);
        channel.Settle();
        channel.History.RunFinalChecks(new Invariants.HistoryEnding { IsQuiesced = true });
        Assert.True(channel.History.Violations.Count == 0, $"seed {seed}: {string.Join('\n', channel.History.Violations)}");
        var counters = channel.Nodes.Select(node => node.Core.Counters).ToList();
        foreach (var error in Enum.GetValues<GroupError>().Except([GroupError.StaleJoinList, GroupError.NotSynchronised]))
            Assert.True(counters.TrueForAll(one => one.GetDroppedCount(error) == 0), $"seed {seed}: {error}");
        Assert.True(counters.TrueForAll(one => one.UnconfirmedMembershipCount == 0), $"seed {seed}: unconfirmed memberships were found");
        return new RunStatistics(
            channel.History.GroupDeliveryCount, channel.History.GroupChangeCount, counters.Sum(one => one.JoinListExchangeCount),
            counters.Sum(one => one.AbortedJoinListExchangeCount),
            counters.Sum(one => one.GetDroppedCount(GroupError.NotSynchronised)),
            counters.Sum(one => one.GetDroppedCount(GroupError.StaleJoinList)));
    }

    private static void RunRandomAction(ChannelNode node, Random random, double deliveryBurstProbability)
    {
        var slot = node.GetRecentSlot(random.Next(6));
        switch (random.Next(20))
        {
            case 0: node.Join(node.GetSession(random.Next(3)), GroupNames[random.Next(GroupNames.Length)]); break;
            case 1: node.Leave(slot); break;
            case 2 when random.Next(6) == 0: node.EndSession(node.GetSession(random.Next(3))); break;
            case < 8:
                node.Send(
                    slot, Encoding.UTF8.GetBytes($"{random.Next()}"), random.Next(2) == 0 ? DeliveryLevel.Safe : DeliveryLevel.Agreed);
                break;
            case < 13: node.OrderNext(); break;
            default:
                node.DeliverNext();
                while (random.NextDouble() < deliveryBurstProbability && node.DeliverNext())
                {
                }

                break;
        }
    }

    private static void ChangeViews(OrderedChannel channel, Random random)
    {
        while (random.Next(4) == 0) channel.Restart(random.Next(channel.Nodes.Count));
        var partitionCount = random.Next(1, 4);
        var components = Enumerable.Range(0, channel.Nodes.Count)
            .GroupBy(_ => random.Next(partitionCount))
            .Select(partition => partition.ToArray())
            .ToList();
        if (random.Next(4) == 0)
        {
            // Only some members install their view before the next view forms.
            foreach (var component in components) channel.FormViewOnSomeMembers(component, [.. component.Where(_ => random.Next(2) == 0)]);
            var nextPartitionCount = random.Next(1, 4);
            components =
            [
                .. Enumerable.Range(0, channel.Nodes.Count)
                    .GroupBy(_ => random.Next(nextPartitionCount))
                    .Select(partition => partition.ToArray()),
            ];
        }

        foreach (var component in components) channel.FormViews(component);
    }

    private readonly record struct RunStatistics(
        long Deliveries, long Changes, long Synchronisations, long AbortedSynchronisations, long NotSynchronised, long Stale)
    {
        public RunStatistics Plus(RunStatistics other) => new(
            Deliveries + other.Deliveries, Changes + other.Changes, Synchronisations + other.Synchronisations,
            AbortedSynchronisations + other.AbortedSynchronisations,
            NotSynchronised + other.NotSynchronised, Stale + other.Stale);
    }
}
