using Membership.Simulation.Plans;
using Membership.Simulation.Runs;
using Membership.Totem;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>Nodes submit messages, and client sessions join, leave and send to groups. The history checker sees every delivery.</summary>
internal sealed class MessageWorkload(SimulationRun run) : Workload(run)
{
    private const int HugeMessageBytes = 2 * 1024 * 1024;

    private static readonly string[] Groups = ["a", "b", "größe", "\U0001F980"];

    private double LargeShare => Settings.Number("messages.large-share", 0.002, 0.03, plain: 0, share: 0.4);

    public override SimulatedClusterOptions Configure(SimulatedClusterOptions options) => options with
    {
        WindowFrames = new SimulatedClusterOptions().WindowFrames,
        WindowBytes = new SimulatedClusterOptions().WindowBytes,
        BytesPerTokenVisit = new SimulatedClusterOptions().BytesPerTokenVisit,
        PostTokenBytes = (int)Settings.Number("messages.post-token-bytes", 2_000, 100_000, plain: 0, share: 0.5),
        Votes = Settings.Flag("messages.ring-votes", 0.2) && Settings.Stream("ring votes") is var random
            ? [.. Run.Nodes.Select(_ => (ulong)random.Next(3))]
            : [],
    };

    public override void Prepare() => Faults.Favour(
        "partition", "three-way-split", "cut-path", "crash", "quick-restart", "crash-all", "leave", "lose-state", "pause", "flap",
        "loss-burst", "cut-at-install", "last-frames-lost", "last-frames-lost", "garbage", "pause-and-cut");

    public override void BeginFaults()
    {
        var (messageRate, groupRate) = (Settings.Number("messages.per-second", 5, 150, 20), Settings.Number("groups.per-second", 2, 40, 5));
        var seconds = Enumerable.Range(0, (int)Schedule.FaultSeconds).Select(static second => (double)second).ToList();
        Schedule.At("send", seconds, step => Spread(step, messageRate, Submit));
        Schedule.At("use-groups", seconds, step => Spread(step, groupRate, UseGroups));
        if (LargeShare > 0)
            Schedule.Every("send-huge", 100, 200, share: 0.5, step =>
                step.Host().Submit(Fill(step.Random, HugeMessageBytes), DeliveryLevel.Safe));
    }

    private static byte[] Fill(SeededRandom random, long size)
    {
        var bytes = new byte[size + sizeof(ulong)];
        for (var i = 0; i < size; i += sizeof(ulong)) BitConverter.TryWriteBytes(bytes.AsSpan(i), random.NextUInt64());
        return bytes[..(int)size];
    }

    private static DeliveryLevel ChooseLevel(SeededRandom random) => random.Chance(0.5) ? DeliveryLevel.Safe : DeliveryLevel.Agreed;

    /// <summary>Repeats an action on random hosts during the next second.</summary>
    private void Spread(Step step, double rate, Action<SimulatedHost, SeededRandom> act)
    {
        var random = new SeededRandom(step.Random.NextUInt64() + (ulong)(step.Executed.At ?? 0));
        for (var left = rate; left > 0; left--)
            Schedule.After(random.Between(0, Second - 1), () => act(Hosts[random.Next(Hosts.Count)], random));
    }

    private long ChooseSize(SeededRandom random) =>
        random.Chance(LargeShare) ? (long)random.NextLogUniform(1_500, 200_000) : random.Between(1, 400);

    private void Submit(SimulatedHost host, SeededRandom random)
    {
        var isBurst = random.Chance(0.002);
        host.Submit(Fill(random, isBurst ? 100 : ChooseSize(random)), ChooseLevel(random), isBurst ? (int)random.Between(20, 200) : 1);
    }

    private void UseGroups(SimulatedHost host, SeededRandom random)
    {
        var (session, group) = (random.Next(SimulatedHost.SessionCount), Groups[random.Next(Groups.Length)]);
        switch (random.NextDouble())
        {
            case < 0.15: host.JoinGroup(session, group); break;
            case < 0.22: host.LeaveGroup(session, group); break;
            case < 0.25: host.EndSession(session); break;
            default: host.SendToGroups(session, Fill(random, ChooseSize(random) - 1), ChooseLevel(random), session == 0); break;
        }
    }
}
