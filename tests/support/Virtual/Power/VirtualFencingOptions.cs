using Membership.KeeperContract;

namespace Membership.Virtual;

/// <summary>The fence devices and watchdogs of a run. Lists are indexed by host position; plain numeric times are in nanoseconds.</summary>
public sealed record VirtualFencingOptions
{
    /// <summary>The number of power supplies of each host, each with a switched outlet. A host with 0 cannot be fenced.</summary>
    public required IReadOnlyList<int> PowerSupplyCounts { get; init; }

    /// <summary>The status that the devices report for a host that has lost mains power.</summary>
    public required PowerStatus StatusAfterPowerLoss { get; init; }

    /// <summary>The timeout for powering a host off and verifying its status.</summary>
    public required TimeSpan PowerOffTimeout { get; init; }

    /// <summary>In a partitioned two-node cluster, how long the node that ran fewer resources waits before it fences.</summary>
    public required TimeSpan TwoNodeFencingDelay { get; init; }

    /// <summary>The maximum delay of a slow fence device. Most operations are much faster.</summary>
    public required long MaxSwitchTime { get; init; }

    /// <summary>The fraction of commands for which a device reports success without acting.</summary>
    public required double FalseSuccessRate { get; init; }

    /// <summary>The watchdog timeout of each host, or 0 if the host has no watchdog.</summary>
    public required IReadOnlyList<long> WatchdogTimeouts { get; init; }

    /// <summary>The maximum time from power-on until the host's daemon starts.</summary>
    public required long MaxBootTime { get; init; }

    /// <summary>The fraction of stops that hang, among resources whose node is fenced on a stop failure.</summary>
    public required double HungStopRate { get; init; }

    /// <summary>The number of fencing levels. They are tried in order, and share <see cref="PowerOffTimeout"/> equally.</summary>
    public int LevelCount { get; init; } = 1;

    /// <summary>The fraction of attempts in which a level other than the last one times out.</summary>
    public double LevelFailureRate { get; init; }

    /// <summary>If true, a fenced host stays off until an operator powers it on (<c>after: off</c>).</summary>
    public bool StaysOff { get; init; }

    /// <summary>If true, a host is also fenced for a lock that a client has waited for (<c>for_locks</c>).</summary>
    public bool ForLocks { get; init; }

    /// <summary>If not 0, devices execute some commands up to this long after accepting them, although their agent was killed.</summary>
    public long MaxLateSwitchDelay { get; init; }
}
