using Membership.Links;

namespace Membership.Failover;

/// <summary>When a resource goes back to a node it prefers, after it had to move.</summary>
public enum Failback
{
    /// <summary>It stays where it is: no second interruption.</summary>
    Never,

    /// <summary>At once.</summary>
    Always,

    /// <summary>When a preferred node has been there for <see cref="ResourceSpec.FailbackAfter"/>.</summary>
    After,
}

/// <summary>One resource as the configuration describes it: what it is, and where it may run.</summary>
/// <param name="Name">Unique; 1 to 64 of a-z, A-Z, 0-9, '-', '_', '.'.</param>
/// <param name="Type">Which class of the keeper acts: <c>systemd</c>, <c>script</c>, <c>process</c>, <c>ip</c>.</param>
/// <param name="Settings">For that class alone: a JSON object in one line, the same bytes for the same settings.</param>
public sealed record ResourceSpec(string Name, string Type, string Settings)
{
    /// <summary>Nodes it would rather run on, the dearest first.</summary>
    public IReadOnlyList<NodeId> Prefer { get; init; } = [];

    /// <summary>The only nodes it may run on; empty: all.</summary>
    public IReadOnlyList<NodeId> Only { get; init; } = [];

    /// <summary>Runs on the node of this resource, starts after it and stops before it; null: of none.</summary>
    public string? With { get; init; }

    /// <summary>Starts only while these run, wherever they do.</summary>
    public IReadOnlyList<string> After { get; init; } = [];

    /// <summary>Never runs on a node of these.</summary>
    public IReadOnlyList<string> ApartFrom { get; init; } = [];

    public Failback Failback { get; init; }

    /// <summary>Of <see cref="Failover.Failback.After"/>.</summary>
    public TimeSpan FailbackAfter { get; init; }

    /// <summary>Failures on one node after which it moves on.</summary>
    public int Restarts { get; init; } = RestartsDefault;

    /// <summary>How long it may take to stop before it is killed.</summary>
    public TimeSpan StopTimeout { get; init; } = StopTimeoutDefault;

    /// <summary>Must never run twice at any instant, not even beside a machine that only seems to be dead.</summary>
    public bool Exclusive { get; init; }

    /// <summary>Where it cannot be ended its machine is switched off, so that it can run elsewhere. Of the file of that machine: no part of what all members have in their tables.</summary>
    public bool FencesOnStopFailure { get; init; }

    /// <summary>Of two nodes that do not see each other both may run it; when they meet again one goes on.</summary>
    public bool ServesBothPartitions { get; init; }

    /// <summary>Commands that each node runs all the time: it runs where most of them succeed.</summary>
    public IReadOnlyList<string> Probes { get; init; } = [];

    /// <summary>The capabilities of <see cref="Type"/>.</summary>
    public ResourceType Capabilities => ResourceType.Named(Type);

    public const int RestartsDefault = 3;

    /// <summary>What probes say counts when it has stood for so long: nodes notice the same failure at different times.</summary>
    public static readonly TimeSpan ConnectivitySettleTime = TimeSpan.FromSeconds(5);

    /// <summary>Whoever has run for so long has recovered: its failures are forgotten.</summary>
    public static readonly TimeSpan SteadyAfter = TimeSpan.FromMinutes(10);

    /// <summary>What failed too often wherever it may run is tried again, after pauses that grow up to this one.</summary>
    public static readonly TimeSpan RetryAfterMax = TimeSpan.FromMinutes(1);

    public static readonly TimeSpan StopTimeoutDefault = TimeSpan.FromSeconds(60);
}
