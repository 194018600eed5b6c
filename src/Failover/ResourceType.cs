namespace Membership.Failover;

/// <summary>The capabilities of a resource type. The resource table decides by them, never by the name of a type.</summary>
/// <remarks>All members must agree on them, so changing the capabilities of a type needs a new protocol version.</remarks>
public sealed record ResourceType
{
    private static readonly ResourceType Unit = new() { CanProbe = true, IsProbeCheap = true, CanAdopt = true, CanFreeze = true };
    private static readonly ResourceType Script = new() { CanProbe = true, CanAdopt = true };
    private static readonly ResourceType Address = new() { CanProbe = true, IsProbeCheap = true, IsSilencedByKernel = true };
    private static readonly ResourceType Consumer = new() { RunsInClient = true };
    private static readonly ResourceType Process = new() { CanFreeze = true };
    private static readonly ResourceType Plain = new();
    private static readonly ResourceType Mount = Unit with { AwaitsStopAfterFailure = true, CanFreeze = false };
    private static readonly ResourceType Agent = Script with { AwaitsStopAfterFailure = true };
    private static readonly ResourceType Container = Script with { CanFreeze = true };
    private static readonly ResourceType Device = new() { KeepsInSyncSet = true, AwaitsStopAfterFailure = true };
    private static readonly ResourceType Database = new() { KeepsInSyncSet = true, MarksBranch = true };
    private static readonly ResourceType Balancer = new() { IsSilencedByKernel = true };

    /// <summary>The names of the types that this release runs.</summary>
    public static IReadOnlyList<string> Names { get; } =
        ["systemd", "script", "process", "ip", "hook", "consumer", "mount", "ocf", "container", "postgresql", "drbd", "route", "balancer"];

    /// <summary>The keeper can find a copy that it did not start. Otherwise its list of what it holds is the only evidence.</summary>
    public bool CanProbe { get; private init; }

    /// <summary>A probe costs so little that it is always repeated at the shortest interval.</summary>
    public bool IsProbeCheap { get; private init; }

    /// <summary>A copy that is already running is placed where it runs, and taken over without a restart.</summary>
    public bool CanAdopt { get; private init; }

    /// <summary>
    /// A client program runs the resource instead of the keeper. The watchdog does not cover it, and its name alone identifies it.
    /// </summary>
    public bool RunsInClient { get; private init; }

    /// <summary>
    /// The keeper reports a failure and waits for the stop command, because the stop would fail while followers still use the resource.
    /// </summary>
    public bool AwaitsStopAfterFailure { get; private init; }

    /// <summary>The copies replicate data synchronously, and only a member of the in-sync set may be promoted.</summary>
    public bool KeepsInSyncSet { get; private init; }

    /// <summary>Each copy stores the branch of its data. Otherwise the replication software itself refuses diverged data.</summary>
    public bool MarksBranch { get; private init; }

    /// <summary>The kernel blocks its traffic when the lease expires, so it need not be stopped then.</summary>
    public bool IsSilencedByKernel { get; private init; }

    /// <summary>All its work is done by processes that the keeper may be able to freeze.</summary>
    public bool CanFreeze { get; private init; }

    /// <summary>Returns the capabilities of a type. An unknown type has none.</summary>
    public static ResourceType Named(string type) => type switch
    {
        "systemd" => Unit,
        "script" => Script,
        "mount" => Mount,
        "ocf" => Agent,
        "container" => Container,
        "postgresql" => Database,
        "drbd" => Device,
        "balancer" => Balancer,
        "ip" => Address,
        "process" => Process,
        "consumer" => Consumer,
        _ => Plain,
    };
}
