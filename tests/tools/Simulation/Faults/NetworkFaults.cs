using Membership.Totem;
using Membership.Virtual;

namespace Membership.Simulation.Faults;

/// <summary>The faults of the network.</summary>
internal static class NetworkFaults
{
    private const int GarbageBytesMax = 1500;

    public static readonly FaultKind[] All =
    [
        new("partition", static fault => fault.Partition(fault.Step.Hosts("side"))) { Exclusions = 1 },
        new("three-way-split", SplitThreeWays) { Exclusions = 2 },
        new("isolate", static fault => fault.Partition([fault.Victim])) { Exclusions = 1 },
        new("isolate-fully", IsolateFully) { Exclusions = 1 },
        new("silence", static fault => fault.Block(static (_, _) => true)) { Exclusions = 1 },
        new("deaf", static fault => fault.Block((_, to) => to == fault.Victim)) { Exclusions = 1 },
        new("mute", static fault => fault.Block((from, _) => from == fault.Victim)) { Exclusions = 1 },
        new("cut-path", CutPath) { Exclusions = 1 },
        new("link-down", LoseLink) { Exclusions = 1 },
        new("congestion", Congest) { Exclusions = 3 },
        new("flap", Flap) { Exclusions = 3 },
        new("loss-burst", LoseMore) { Exclusions = 1 },
        new("path-shrinks", ShrinkPath) { Exclusions = 1 },
        new("cut-at-install", CutAtInstall) { Exclusions = 3 },
        new("last-frames-lost", LoseLastFrames) { Exclusions = 3 },
        new("garbage", InjectGarbage),
        new("wrong-key", static fault => new Intruder(fault.Run.World, fault.Victim.NodeIndex).SendFor(fault.Duration)),
        new("replay-burst", static fault => fault.Run.World.Network.ReplayRecorded(fault.Run.World, fault.Step.Count("datagrams", 1, 200))),
    ];

    /// <summary>Cuts the victim off from its peers and from the witness.</summary>
    public static void IsolateFully(Fault fault)
    {
        fault.Partition([fault.Victim]);
        CutWitness(fault);
    }

    public static void CutWitness(Fault fault) =>
        fault.During(change => fault.Run.Witness?.SetReachable(fault.Victim.NodeIndex, change < 0));

    private static void SplitThreeWays(Fault fault)
    {
        fault.Partition(fault.Step.Hosts("side"));
        fault.Partition(fault.Step.Hosts("other-side"));
    }

    private static void CutPath(Fault fault)
    {
        var (path, isOneWay) = ((fault.Victim, fault.Step.Host("peer")), fault.Step.Flag("one-way", 0.5));
        fault.Block((from, to) => (from, to) == path || (!isOneWay && (to, from) == path));
    }

    private static void LoseLink(Fault fault) => fault.Block(
        (from, to) => from == fault.Victim || to == fault.Victim, link: fault.Step.Count("link", 0, fault.Run.Options.LinkCount - 1));

    private static void Congest(Fault fault)
    {
        var (delay, isOutgoing) = (fault.Step.Time("delay", 0.1, 1.5), fault.Step.Flag("outgoing", 0.5));
        foreach (var (from, to) in fault.ListPaths().Where(path => (isOutgoing ? path.From : path.To) == fault.Victim))
            fault.During(change => fault.Run.World.Network.ChangeQueueDelay(from.NodeIndex, to.NodeIndex, change * delay));
    }

    private static void Flap(Fault fault)
    {
        var count = fault.Step.Count("times", 2, 8);
        var (victim, half) = (fault.Victim, fault.Run.Schedule.Limit(fault.Step.Time("for", 1, 16)) / (2 * count));
        for (var i = 0; i < count; i++) fault.Run.Schedule.After(2 * i * half, () => fault.Partition([victim], half));
    }

    private static void LoseMore(Fault fault)
    {
        var (network, loss) = (fault.Run.World.Network, fault.Step.Number("loss", 0.05, 0.6));
        fault.During(
            change => network.ExtraLossProbability = Math.Round(network.ExtraLossProbability + (change * loss), 6),
            fault.Step.Time("for", 0.05, 4));
    }

    private static void ShrinkPath(Fault fault) =>
        fault.During(change => fault.Run.World.Network.ReducedPathMtuBytes = change > 0 ? fault.Step.Count("bytes", 1260, 1472) : 0);

    /// <summary>Partitions the network whenever the first member of a ring installs its view, just before the others do.</summary>
    private static void CutAtInstall(Fault fault)
    {
        var (side, token) = (fault.Step.Hosts("side"), fault.Run.Options.TokenTimeout.TotalSeconds);
        var cut = fault.Step.Time("cut", 0.001, 2 * token, plain: 4 * token, share: 0.4);
        HashSet<RingId> seen = [];
        fault.Run.World.ViewInstalled += OnInstalled;
        fault.Until(() => fault.Run.World.ViewInstalled -= OnInstalled, fault.Step.Time("for", 1, 15));

        void OnInstalled(SimulatedHost host, View view)
        {
            if (!view.IsTransitional && view.Members.Count > 1 && seen.Add(view.Id.Ring)) fault.Partition(side, cut);
        }
    }

    /// <summary>The victim's data frames are lost while its tokens get through, and it is then partitioned. This leaves gaps.</summary>
    private static void LoseLastFrames(Fault fault)
    {
        var (loss, duration) = (fault.Step.Time("loss", 0.01, 0.2), fault.Step.Time("for", 1, 15));
        fault.During(change => fault.Run.World.Network.ChangeFrameLossFaultCount(fault.Victim.NodeIndex, change), loss);
        fault.Until(() => fault.Partition([fault.Victim], duration), loss);
        if (fault.Step.Flag("cuts-at-install", 0.5)) CutAtInstall(fault);
    }

    private static void InjectGarbage(Fault fault)
    {
        var (world, random) = (fault.Run.World, fault.Step.Random);
        for (var left = random.Between(1, 200); left > 0; left--)
        {
            byte[] bytes = [.. Enumerable.Range(0, random.Next(GarbageBytesMax + 1)).Select(_ => (byte)random.Next(256))];
            if (bytes.Length > 0 && random.Chance(0.5)) bytes[0] = 1;
            var claimedSender = random.Chance(0.5) ? random.Next(world.Hosts.Count) : -1;
            world.Network.Inject(world, claimedSender, (byte)random.Next(fault.Run.Options.LinkCount), fault.Victim.NodeIndex, bytes);
        }
    }
}
