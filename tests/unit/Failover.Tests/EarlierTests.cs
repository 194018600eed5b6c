using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Tests;

/// <summary>
/// Compares the resource table with the one from the first release that had resources (folder Earlier). Both run in one cluster during a rolling upgrade, so they must produce the same owners, reasons, obstacles and bytes.
/// </summary>
public sealed class EarlierTests
{
    private const int Nodes = 6;

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Every_daemon_of_a_cluster_decides_the_same(int seed)
    {
        var random = new Random(seed);
        for (var history = 0; history < 60; history++)
        {
            var (now, earlier) = (new ResourceTable(), new Earlier.ResourceTable());
            ResourceSpec[][] sections = [Section(random), Section(random)];
            foreach (var section in sections)
            {
                now.Know(SpecText.Digest(section), section);
                earlier.Know(SpecText.Digest(section), section);
            }

            Begin(random, sections, now, earlier, era: 1);
            for (var step = 2u; step < 60; step++)
            {
                var what = Happens(random, sections, now, earlier, step);
                Assert.True(Text(now.Write).SequenceEqual(Text(earlier.Write)), $"history {history}, step {step}: {what}");
                Assert.Equal(earlier.Placements.Select(Told), now.Placements.Select(Told));
            }
        }
    }

    private static string Happens(Random random, ResourceSpec[][] sections, ResourceTable now, Earlier.ResourceTable earlier, uint step)
    {
        switch (random.Next(12))
        {
            case 0: return Begin(random, sections, now, earlier, step);
            case 1:
                now.Cleared();
                earlier.Cleared();
                return "clear";
            case 2:
                now.Parted();
                earlier.Parted();
                return "parted";
            default:
                // Keepers usually complete their commands, because the interesting cases arise when many resources are running.
                var told = random.Next(3) > 0 ? now.Entries.FirstOrDefault(static entry => entry.Phase is Phase.Starting or Phase.Stopping) : null;
                var entry = told ?? (now.Entries.Count == 0 ? new ResourceEntry(sections[0][0]) : now.Entries[random.Next(now.Entries.Count)]);
                var sender = (told is not null || random.Next(4) > 0) && entry.Owner is { } owner ? owner : Node(random);
                Operation operation = told is null ? Draw(random, entry, sections, now.ProbeNews) : told.Phase == Phase.Starting ? new Operation.Runs(told.Spec.Name, told.StartNumber) : new Operation.Ended(told.Spec.Name, told.StartNumber, false, false, "");
                now.Apply(sender, operation);
                earlier.Apply(sender, operation);
                return $"node {sender} submits {operation}";
        }
    }

    private static Operation Draw(Random random, ResourceEntry entry, ResourceSpec[][] sections, uint news)
    {
        var name = entry.Spec.Name;
        return random.Next(16) switch
        {
            < 5 => new Operation.Runs(name, entry.StartNumber),
            < 8 => new Operation.Ended(name, entry.StartNumber, random.Next(2) == 0, random.Next(8) == 0, "broken"),
            8 => new Operation.KeeperChanged(random.Next(3) > 0),
            9 => random.Next(4) == 0 ? new Operation.Leaving() : new Operation.Forgive(name, entry.StartNumber),
            10 => new Operation.SectionRead(SpecText.Digest(sections[random.Next(2)])),
            11 => new Operation.Probed([.. new[] { "a", "b" }.Where(_ => random.Next(2) == 0)]),
            12 => new Operation.WeighProbes(news),
            13 => new Operation.Standby(Node(random), random.Next(2) == 0),
            14 => random.Next(2) == 0 ? new Operation.ConfirmDown(Node(random)) : new Operation.FailbackDue(name, entry.StartNumber),
            _ => new Operation.Act(name, (ResourceAction)random.Next(8), random.Next(3) == 0 ? default : Node(random)),
        };
    }

    private static string Begin(Random random, ResourceSpec[][] sections, ResourceTable now, Earlier.ResourceTable earlier, uint era)
    {
        SortedDictionary<NodeId, MemberFacts> members = [];
        var digest = SpecText.Digest(sections[random.Next(2)]);
        foreach (var id in Enumerable.Range(1, Nodes).Where(id => id == 1 + (era % Nodes) || random.Next(3) > 0))
        {
            var facts = new MemberFacts((ulong)random.Next(1, 3), (KeeperState)(random.Next(6) == 0 ? random.Next(3) : 2), random.Next(12) == 0, random.Next(12) == 0 ? SpecText.Digest(sections[0]) : digest);
            members[new NodeId((ushort)id)] = facts with { FailedProbes = random.Next(2) == 0 ? ["a"] : [] };
        }

        List<HeldResource> held = [.. now.Entries.Where(entry => entry.Owner is { } owner && members.ContainsKey(owner) && random.Next(8) > 0).Select(entry => new HeldResource(entry.Owner!.Value, entry.Spec.Name, entry.StartNumber, random.Next(3) > 0))];
        foreach (var entry in now.Entries.Where(_ => random.Next(5) == 0)) held.Add(new HeldResource(members.Keys.ElementAt(random.Next(members.Count)), entry.Spec.Name, entry.StartNumber + (ulong)random.Next(3), random.Next(2) == 0));
        var isClear = random.Next(2) == 0;
        now.BeginView(new LogPosition(era, 0), members, held, isClear);
        earlier.BeginView(new LogPosition(era, 0), members, held, isClear);
        return $"a view of {string.Join(',', members.Keys)}";
    }

    /// <summary>Generates a random resources section: either resources with all kinds of constraints on earlier ones, or a short colocation chain without other constraints.</summary>
    private static ResourceSpec[] Section(Random random)
    {
        if (random.Next(2) == 0)
        {
            ResourceSpec[] chain = [.. Enumerable.Range(0, random.Next(3, 6)).Select(static i => new ResourceSpec($"r{i}", "process", "{}") { With = i > 0 ? $"r{i - 1}" : null })];
            random.Shuffle(chain);
            return chain;
        }

        var specs = new ResourceSpec[random.Next(1, 14)];
        for (var i = 0; i < specs.Length; i++)
        {
            string[] others = [.. specs[..i].Where(_ => random.Next(6) == 0).Select(static spec => spec.Name)];
            specs[i] = new ResourceSpec($"r{i}", "process", random.Next(2) == 0 ? "{}" : "{\"a\":1}")
            {
                Prefer = NodesOf(random, 3),
                Only = NodesOf(random, 5) is { Count: > 1 } only ? only : [],
                With = i > 0 && random.Next(2) == 0 ? $"r{random.Next(i)}" : null,
                After = random.Next(3) == 0 ? others : [],
                ApartFrom = random.Next(2) == 0 ? others : [],
                Failback = (Failback)random.Next(3),
                Restarts = random.Next(3),
                Exclusive = random.Next(4) == 0,
                ServesBothSides = random.Next(4) == 0,
                Probes = random.Next(3) == 0 ? ["a", "b"] : [],
            };
        }

        random.Shuffle(specs);   // a resource may be listed before the one that it is colocated with
        return specs;
    }

    private static List<NodeId> NodesOf(Random random, int oneIn) => [.. Enumerable.Range(1, Nodes).Where(_ => random.Next(oneIn) == 0).OrderBy(_ => random.Next()).Select(static id => new NodeId((ushort)id))];

    private static NodeId Node(Random random) => new((ushort)random.Next(1, Nodes + 1));

    private static byte[] Text(Action<StateWriter> write)
    {
        var writer = new StateWriter();
        write(writer);
        return writer.ToArray();
    }

    private static string Told(KeyValuePair<string, Placement> placed) =>
        Told(placed.Key, placed.Value.Target, placed.Value.Reason, placed.Value.HasFailed, placed.Value.Obstacles.Select(static obstacle => KeyValuePair.Create(obstacle.Node, obstacle.Reason)));

    private static string Told(KeyValuePair<string, Earlier.Placement> placed) => Told(placed.Key, placed.Value.Target, placed.Value.Reason, placed.Value.HasFailed, placed.Value.Obstacles);

    private static string Told(string name, NodeId? target, string reason, bool hasFailed, IEnumerable<KeyValuePair<NodeId, string>> obstacles) =>
        $"{name} at {target}: {reason}; {hasFailed}; {string.Join(';', obstacles)}";
}
