using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Membership.Bench.Failover;
using Membership.Namespaces;

namespace Membership.Bench.Disturbances;

/// <summary>One row of the table. The services run on n1, and a bystander on n2. The other machines are idle.</summary>
/// <param name="Name">The name that selects the row on the command line.</param>
/// <param name="InjectAsync">Causes the disturbance, and completes when it has ended.</param>
internal sealed record Disturbance(string Name, Func<FailoverTestBed, CancellationToken, Task> InjectAsync)
{
    private static readonly int[] Seconds = [1, 3, 6];

    public static IReadOnlyList<Disturbance> All { get; } =
    [
        .. Seconds.Select(static seconds => new Disturbance($"switch-{seconds}", (bed, token) => DropAsync(bed, ["drop"], seconds, token))),
        .. Seconds.Select(static seconds =>
            new Disturbance($"cable-{seconds}", (bed, token) => DropAsync(bed, Silence(1), seconds, token)) { HitsOwner = true }),
        .. Seconds.Select(static seconds =>
            new Disturbance($"pause-{seconds}", (bed, token) => PauseAsync(bed, seconds, token)) { HitsOwner = true, PauseSeconds = seconds }),
        new("stop", static (_, _) => Task.CompletedTask) { HitsOwner = true, StopsOwner = true },
        new("cable-2.5", static (bed, token) => DropAsync(bed, Silence(1), 2.5, token)) { HitsOwner = true, IsForPairs = true },
        new("power-off", PowerOffAsync) { HitsOwner = true, IsForPairs = true },
        new("congested", CongestAsync),
        new("two-failures", FailTwiceAsync) { Machines = 5 },
        new("one-way", static (bed, token) => DropAsync(bed, ["iifname \"v1l0\" oifname \"v2l0\" drop"], 10, token)) { Links = 2 },
    ];

    public int Machines { get; init; } = 3;

    public int Links { get; init; } = 1;

    /// <summary>The owner alone is disturbed, so its address and its ordinary service may rightly fail over.</summary>
    public bool HitsOwner { get; init; }

    /// <summary>The owner's cluster software is stopped in order, so all its services move.</summary>
    public bool StopsOwner { get; init; }

    /// <summary>The row compares a pair with its import, and does not apply to the other systems.</summary>
    public bool IsForPairs { get; init; }

    /// <summary>The time for which the disturbance itself keeps the owner's processes from running.</summary>
    public int PauseSeconds { get; init; }

    private static string[] Silence(int host) => [$"iifname \"v{host}l0\" drop", $"oifname \"v{host}l0\" drop"];

    private static async Task DropAsync(FailoverTestBed bed, string[] rules, double seconds, CancellationToken cancellationToken)
    {
        AddRules(bed, rules);
        await Task.Delay(TimeSpan.FromSeconds(seconds), cancellationToken);
        bed.HealPartition();
    }

    private static void AddRules(FailoverTestBed bed, string[] rules) => bed.RunNftOnSwitch(
        "add table bridge faults; add chain bridge faults cut { type filter hook forward priority 0; }; "
        + string.Join("; ", rules.Select(static rule => $"add rule bridge faults cut ether type ip {rule}")));

    private static Task PowerOffAsync(FailoverTestBed bed, CancellationToken cancellationToken)
    {
        bed.Machines[0].PowerOff();
        return Task.CompletedTask;
    }

    /// <summary>A paused machine does not answer ARP or pings, so its port drops those too.</summary>
    private static async Task PauseAsync(FailoverTestBed bed, int seconds, CancellationToken cancellationToken)
    {
        var processes = bed.Machines[0].ListProcesses();
        AddRules(bed, ["iifname \"v1l0\" ip protocol icmp drop"]);
        bed.RunNftOnSwitch("add rule bridge faults cut iifname \"v1l0\" arp operation reply drop");
        foreach (var process in processes) LinuxSystemCalls.Signal(process, LinuxSystemCalls.SignalStop);
        await Task.Delay(TimeSpan.FromSeconds(seconds), cancellationToken);
        foreach (var process in processes) LinuxSystemCalls.Signal(process, LinuxSystemCalls.SignalContinue);
        bed.HealPartition();
    }

    /// <summary>The cables of two idle machines fall silent half a second apart.</summary>
    private static async Task FailTwiceAsync(FailoverTestBed bed, CancellationToken cancellationToken)
    {
        AddRules(bed, Silence(5));
        await Task.Delay(TimeSpan.FromSeconds(0.5), cancellationToken);
        await DropAsync(bed, Silence(3), 6, cancellationToken);
    }

    /// <summary>Keeps 450 ms of data in the queue of an idle machine's switch port for 20 s, as a bulk transfer does.</summary>
    private static async Task CongestAsync(FailoverTestBed bed, CancellationToken cancellationToken)
    {
        const int BytesPerSecond = 1_000_000, QueueBytes = 450_000, FrameBytes = 1442, PayloadBytes = 1400, DiscardPort = 9;
        string[] queue = ["netns", "exec", bed.Network.BridgeNamespace, "tc", "qdisc"];
        ExternalCommand.Run("ip", [.. queue, "add", "dev", "v3l0", "root", "tbf", "rate", "8mbit", "burst", "16kb", "limit", "8mb"]);
        using var sender = bed.Network.OpenSocket(FailoverTestBed.ClientHost, SocketType.Dgram, ProtocolType.Udp);
        using var receiver = bed.Network.OpenSocket(3, SocketType.Dgram, ProtocolType.Udp);
        var (target, payload) = (new IPEndPoint(VirtualNetwork.Address(3), DiscardPort), new byte[PayloadBytes]);
        receiver.Bind(target);
        sender.SendBufferSize = 4 * QueueBytes;
        var (sent, received, started) = (0, 0, Stopwatch.GetTimestamp());
        while (Stopwatch.GetElapsedTime(started).TotalSeconds is < 20 and var elapsed)
        {
            for (; receiver.Available > 0; received++) receiver.Receive(payload);
            // The second term replaces what the receiver's buffer dropped, but never faster than the queue drains.
            var due = Math.Max(received + (QueueBytes / FrameBytes), (int)(elapsed * BytesPerSecond / FrameBytes));
            for (; sent < due; sent++) await sender.SendToAsync(payload, target, cancellationToken);
            await Task.Delay(TimeSpan.FromMilliseconds(10), cancellationToken);
        }

        ExternalCommand.Run("ip", [.. queue, "del", "dev", "v3l0", "root"]);
    }
}
