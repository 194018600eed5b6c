using Membership.Failover;

namespace Membership.Virtual;

/// <summary>What cuts the power of the machines of a run, and what resets them. Lists are by position; times are in nanoseconds where they have no type.</summary>
public sealed record PowerHabits
{
    /// <summary>How many supplies each machine has, each with an outlet that can be switched; 0: nobody can switch it off.</summary>
    public required IReadOnlyList<int> Supplies { get; init; }

    /// <summary>What the devices say of a machine that has lost its power by itself.</summary>
    public required PowerAnswer OfLost { get; init; }

    /// <summary>Whoever switches a machine off, and asks after it, is ended after so long.</summary>
    public required TimeSpan OffWithin { get; init; }

    /// <summary>Of a pair that is cut: how long the one that ran less waits.</summary>
    public required TimeSpan Delay { get; init; }

    /// <summary>Most devices need a moment; the slowest ones so long.</summary>
    public required long SwitchMax { get; init; }

    /// <summary>Share of orders that a device calls done without doing anything.</summary>
    public required double Lies { get; init; }

    /// <summary>A machine is reset so long after the last feed of its watchdog; 0: it has none.</summary>
    public required IReadOnlyList<long> Watchdogs { get; init; }

    /// <summary>Until a machine that has power again has a daemon.</summary>
    public required long BootMax { get; init; }

    /// <summary>Share of stops that do not come to an end, of resources whose machine is switched off for that.</summary>
    public required double Sticks { get; init; }
}
