using System.Globalization;
using System.Text;
using Membership.Totem;
using Membership.Virtual;

namespace Membership.Simulation;

/// <summary>Measures the cost of a ring by its size, in virtual time.</summary>
internal static class RingCostTable
{
    private const long Second = 1_000_000_000;
    private static readonly byte[] Payload = new byte[64];

    /// <summary>
    /// Measures token rotation, formation, crash recovery and traffic for several ring sizes and network latencies, as a Markdown table.
    /// Uses the lan timing profile, no packet loss and no processor limit.
    /// </summary>
    public static string Measure()
    {
        var table = new StringBuilder("""
            | nodes | hop | rotation (busy) | formation | crash to new view | bytes/s per node idle | bytes per message and node |
            |---|---|---|---|---|---|---|

            """);
        foreach (var nodes in (int[])[2, 3, 5, 8, 16, 32, 64]) table.AppendLine(MeasureRow(nodes, latency: 100_000));
        foreach (var nodes in (int[])[16, 64])
        {
            foreach (var latency in (long[])[500_000, 2_000_000]) table.AppendLine(MeasureRow(nodes, latency));
        }

        return table.ToString();
    }

    private static string MeasureRow(int nodes, long latency)
    {
        var world = new SimulatedCluster(new SimulatedClusterOptions { NodeCount = nodes }, 1, new KeyedHashCipherSuite());
        world.Network.Options = new NetworkOptions { Latency = latency };
        foreach (var host in world.Hosts) host.Start(hasDisk: true);
        var formed = world.RunTo(60 * Second, () => world.Hosts.All(host => host.LastRegularView?.Members.Count == nodes))
            ? world.Now
            : long.MaxValue;

        world.RunTo(world.Now + (5 * Second));
        var (bytes, start) = (world.Network.SentByteCount, world.Now);
        world.RunTo(start + (10 * Second));
        var idle = (world.Network.SentByteCount - bytes) / 10.0 / nodes;

        bytes = world.Network.SentByteCount;
        const int messages = 2000;
        for (var i = 0; i < messages; i++)
        {
            world.Hosts[i % nodes].Submit(Payload, DeliveryLevel.Agreed);
            world.RunTo(world.Now + 1_000_000);
        }
        var rotation = world.Hosts[0].Node!.RingCounters.LastRotationNanoseconds / 1e6;
        var perMessage = ((world.Network.SentByteCount - bytes) - (idle * nodes * messages / 1000.0)) / messages / nodes;

        var crashed = world.Now;
        world.Hosts[nodes / 2].Crash();
        world.RunTo(
            crashed + (60 * Second), () => world.Hosts.All(host => !host.IsRunning || host.LastRegularView?.Members.Count == nodes - 1));
        return string.Create(
            CultureInfo.InvariantCulture,
            $"| {nodes} | {latency / 1e6} ms | {rotation:F2} ms | {formed / 1e6:F0} ms | {(world.Now - crashed) / 1e6:F0} ms | "
            + $"{idle:F0} | {perMessage:F0} |");
    }
}
