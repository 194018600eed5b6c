using Membership.Failover.Legacy;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Tests;

/// <summary>
/// Compares the resource table with the one from the first release that had resources (folder Earlier). Both run in one cluster during a
/// rolling upgrade, so they must produce the same owners, reasons, obstacles and bytes.
/// </summary>
public sealed class EarlierReleaseCompatibilityTests
{
    private const int NodeCount = 6;

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Current_and_earlier_release_make_identical_decisions(int seed)
    {
        var random = new Random(seed);
        for (var history = 0; history < 60; history++)
        {
            var (current, earlier) = (new LegacyResourceTable(), new Earlier.ResourceTable());
            ResourceSpec[][] sections = [RandomResourcesSection(random), RandomResourcesSection(random)];
            foreach (var section in sections)
            {
                current.Know(ResourceSpecCodec.Digest(section), section);
                earlier.Know(ResourceSpecCodec.Digest(section), section);
            }

            BeginRandomView(random, sections, current, earlier, era: 1);
            for (var step = 2u; step < 60; step++)
            {
                var description = ApplyRandomEvent(random, sections, current, earlier, step);
                Assert.True(
                    Serialize(current.Write).SequenceEqual(Serialize(earlier.Write)), $"history {history}, step {step}: {description}");
                Assert.Equal(earlier.Placements.Select(FormatPlacement), current.Placements.Select(FormatPlacement));
            }
        }
    }

    private static string ApplyRandomEvent(
        Random random, ResourceSpec[][] sections, LegacyResourceTable current, Earlier.ResourceTable earlier, uint step)
    {
        switch (random.Next(12))
        {
            case 0: return BeginRandomView(random, sections, current, earlier, step);
            case 1:
                current.Cleared();
                earlier.Cleared();
                return "clear";
            case 2:
                current.Parted();
                earlier.Parted();
                return "parted";
            default:
                // Keepers usually complete their commands, because the interesting cases arise when many resources are running.
                var pending = random.Next(3) > 0
                    ? current.Entries.FirstOrDefault(static entry => entry.LegacyPhase is LegacyPhase.Starting or LegacyPhase.Stopping)
                    : null;
                var entry = pending
                    ?? (current.Entries.Count == 0
                        ? new LegacyResourceEntry(sections[0][0])
                        : current.Entries[random.Next(current.Entries.Count)]);
                var sender = (pending is not null || random.Next(4) > 0) && entry.Owner is { } owner ? owner : RandomNode(random);
                Operation operation = pending is null ? RandomOperation(random, entry, sections, current.ProbeNews)
                    : pending.LegacyPhase == LegacyPhase.Starting ? new Operation.Runs(pending.Spec.Name, pending.StartNumber)
                    : new Operation.Ended(pending.Spec.Name, pending.StartNumber, false, false, "");
                current.Apply(sender, operation);
                earlier.Apply(sender, operation);
                return $"node {sender} submits {operation}";
        }
    }

    private static Operation RandomOperation(Random random, LegacyResourceEntry entry, ResourceSpec[][] sections, uint probeReportCount)
    {
        var name = entry.Spec.Name;
        return random.Next(16) switch
        {
            < 5 => new Operation.Runs(name, entry.StartNumber),
            < 8 => new Operation.Ended(name, entry.StartNumber, random.Next(2) == 0, random.Next(8) == 0, "broken"),
            8 => new Operation.KeeperChanged(random.Next(3) > 0),
            9 => random.Next(4) == 0 ? new Operation.Leaving() : new Operation.ResetFailures(name, entry.StartNumber),
            10 => new Operation.ConfigurationRead(ResourceSpecCodec.Digest(sections[random.Next(2)])),
            11 => new Operation.ConnectivityReport([.. new[] { "a", "b" }.Where(_ => random.Next(2) == 0)]),
            12 => new Operation.ApplyConnectivity(probeReportCount),
            13 => new Operation.Standby(RandomNode(random), random.Next(2) == 0),
            14 => random.Next(2) == 0 ? new Operation.ConfirmDown(RandomNode(random)) : new Operation.FailbackDue(name, entry.StartNumber),
            _ => new Operation.ResourceCommand(name, (ResourceAction)random.Next(8), random.Next(3) == 0 ? default : RandomNode(random)),
        };
    }

    private static string BeginRandomView(
        Random random, ResourceSpec[][] sections, LegacyResourceTable current, Earlier.ResourceTable earlier, uint era)
    {
        SortedDictionary<NodeId, MemberFacts> members = [];
        var digest = ResourceSpecCodec.Digest(sections[random.Next(2)]);
        foreach (var id in Enumerable.Range(1, NodeCount).Where(id => id == 1 + (era % NodeCount) || random.Next(3) > 0))
        {
            var facts = new MemberFacts(
                (ulong)random.Next(1, 3), (KeeperState)(random.Next(6) == 0 ? random.Next(3) : 2), random.Next(12) == 0,
                random.Next(12) == 0 ? ResourceSpecCodec.Digest(sections[0]) : digest);
            members[new NodeId((ushort)id)] = facts with { FailedProbes = random.Next(2) == 0 ? ["a"] : [] };
        }

        List<HeldResource> held =
        [
            .. current.Entries.Where(entry => entry.Owner is { } owner && members.ContainsKey(owner) && random.Next(8) > 0)
                .Select(entry => new HeldResource(entry.Owner!.Value, entry.Spec.Name, entry.StartNumber, random.Next(3) > 0)),
        ];
        foreach (var entry in current.Entries.Where(_ => random.Next(5) == 0))
            held.Add(new HeldResource(
                members.Keys.ElementAt(random.Next(members.Count)), entry.Spec.Name, entry.StartNumber + (ulong)random.Next(3),
                random.Next(2) == 0));
        var isClear = random.Next(2) == 0;
        current.BeginView(new LogPosition(era, 0), members, held, isClear);
        earlier.BeginView(new LogPosition(era, 0), members, held, isClear);
        return $"a view of {string.Join(',', members.Keys)}";
    }

    /// <summary>
    /// Generates a random resources section: either resources with all kinds of constraints on earlier ones, or a short colocation chain
    /// without other constraints.
    /// </summary>
    private static ResourceSpec[] RandomResourcesSection(Random random)
    {
        if (random.Next(2) == 0)
        {
            ResourceSpec[] chain =
            [
                .. Enumerable.Range(0, random.Next(3, 6))
                    .Select(static i => new ResourceSpec($"r{i}", "process", "{}") { With = i > 0 ? $"r{i - 1}" : null }),
            ];
            random.Shuffle(chain);
            return chain;
        }

        var specs = new ResourceSpec[random.Next(1, 14)];
        for (var i = 0; i < specs.Length; i++)
        {
            string[] others = [.. specs[..i].Where(_ => random.Next(6) == 0).Select(static spec => spec.Name)];
            specs[i] = new ResourceSpec($"r{i}", "process", random.Next(2) == 0 ? "{}" : "{\"a\":1}")
            {
                Prefer = RandomNodes(random, 3),
                Only = RandomNodes(random, 5) is { Count: > 1 } only ? only : [],
                With = i > 0 && random.Next(2) == 0 ? $"r{random.Next(i)}" : null,
                After = random.Next(3) == 0 ? others : [],
                ApartFrom = random.Next(2) == 0 ? others : [],
                Failback = (Failback)random.Next(3),
                Restarts = random.Next(3),
                Exclusive = random.Next(4) == 0,
                ServesBothPartitions = random.Next(4) == 0,
                Probes = random.Next(3) == 0 ? ["a", "b"] : [],
            };
        }

        random.Shuffle(specs);   // a resource may be listed before the one that it is colocated with
        return specs;
    }

    private static List<NodeId> RandomNodes(Random random, int oneIn) =>
    [
        .. Enumerable.Range(1, NodeCount)
            .Where(_ => random.Next(oneIn) == 0)
            .OrderBy(_ => random.Next())
            .Select(static id => new NodeId((ushort)id)),
    ];

    private static NodeId RandomNode(Random random) => new((ushort)random.Next(1, NodeCount + 1));

    private static byte[] Serialize(Action<StateWriter> write)
    {
        var writer = new StateWriter();
        write(writer);
        return writer.ToArray();
    }

    private static string FormatPlacement(KeyValuePair<string, LegacyPlacement> placed) =>
        FormatPlacement(
            placed.Key, placed.Value.Target, placed.Value.Reason, placed.Value.HasFailed,
            placed.Value.Obstacles.Select(static obstacle => KeyValuePair.Create(obstacle.Node, obstacle.Reason)));

    private static string FormatPlacement(KeyValuePair<string, Earlier.Placement> placed) =>
        FormatPlacement(placed.Key, placed.Value.Target, placed.Value.Reason, placed.Value.HasFailed, placed.Value.Obstacles);

    private static string FormatPlacement(
        string name, NodeId? target, string reason, bool hasFailed, IEnumerable<KeyValuePair<NodeId, string>> obstacles) =>
        $"{name} at {target}: {reason}; {hasFailed}; {string.Join(';', obstacles)}";
}
