using System.Diagnostics;
using System.Globalization;
using Membership.Links;
using Membership.Totem;
using Membership.Virtual;

namespace Membership.Simulation;

/// <summary>
/// The benchmark of the simulator's own speed: five nodes, 100 messages/s, 2 ms per hop, one core, and every event checked.
/// </summary>
internal static class SpeedBenchmark
{
    private const int NodeCount = 5;
    private const int RunCount = 10;
    private const int SecondsPerRun = 60;
    private const long MessageInterval = 10_000_000;
    private const long Second = 1_000_000_000;
    private static readonly byte[] Payload = new byte[100];

    /// <summary>Measures nine runs with the keyed-hash cipher and one with AES-GCM, and returns a one-line summary.</summary>
    public static string Measure()
    {
        Run(new KeyedHashCipherSuite());   // warm up the JIT compiler
        var started = Stopwatch.GetTimestamp();
        var delivered = 0L;
        for (var i = 0; i < RunCount; i++) delivered += Run(i == RunCount - 1 ? new AesGcmSuite() : new KeyedHashCipherSuite());
        var elapsedSeconds = Stopwatch.GetElapsedTime(started).TotalSeconds;
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{NodeCount} nodes, 100 messages/s, hop 2 ms: {RunCount * SecondsPerRun} s simulated in {elapsedSeconds:F2} s on one core "
            + $"({RunCount * SecondsPerRun / elapsedSeconds:F0} x real time), {delivered} deliveries");
    }

    private static long Run(ICipherSuite ciphers)
    {
        var world = new SimulatedCluster(new SimulatedClusterOptions { NodeCount = NodeCount }, 1, ciphers);
        world.Network.Options = new NetworkOptions { Latency = 2_000_000 };
        var delivered = 0L;
        world.MessageDelivered = (_, _, _) => delivered++;
        foreach (var host in world.Hosts) host.Start(hasDisk: true);
        world.RunTo(60 * Second, () => world.Hosts.All(host => host.LastRegularView?.Members.Count == NodeCount));
        var start = world.Now;
        for (var i = 0; i < SecondsPerRun * Second / MessageInterval; i++)
        {
            world.Hosts[i % NodeCount].Submit(Payload, DeliveryLevel.Agreed);
            world.RunTo(start + ((i + 1) * MessageInterval));
        }

        return delivered;
    }
}
