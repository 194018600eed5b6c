using System.Runtime.CompilerServices;
using Membership.Links;
using Membership.Quorum;
using Membership.ResourceTypes;

namespace Membership.Failover;

/// <summary>When a resource returns to a preferred node after it had to move.</summary>
public enum Failback
{
    /// <summary>The resource stays where it is, which avoids a second interruption.</summary>
    Never,

    /// <summary>The resource returns immediately.</summary>
    Always,

    /// <summary>The resource returns once a preferred node has been available for <see cref="ResourceSpec.FailbackAfter"/>.</summary>
    After,
}

/// <summary>The configuration of a resource: what it is and where it may run.</summary>
/// <param name="Name">
/// A unique name of 1 to 64 characters from a-z, A-Z, 0-9, '-', '_' and '.'. The name of a copy is <c>CLONE@NODE</c>.
/// </param>
/// <param name="Type">The resource type: the name of a <see cref="ResourceDescriptor"/>.</param>
/// <param name="Settings">The settings of that type, as a canonical JSON object on one line.</param>
public sealed record ResourceSpec(string Name, string Type, string Settings)
{
    /// <summary>The VRRP or CARP settings of a virtual IP, as JSON. Unlike <see cref="Settings"/>, a change restarts nothing.</summary>
    public string? Router { get; init; }

    /// <summary>The preferred nodes, most preferred first.</summary>
    public IReadOnlyList<NodeId> Prefer { get; init; } = [];

    /// <summary>The only nodes on which the resource may run; empty for all nodes.</summary>
    public IReadOnlyList<NodeId> Only { get; init; } = [];

    /// <summary>The node attributes from which <see cref="Only"/> was computed, such as <c>rack: a</c>. For explanations.</summary>
    public string? OnlyAttributes { get; init; }

    /// <summary>The clone of which this is one copy. <see cref="Only"/> then has exactly the copy's node.</summary>
    public string? CopyOf { get; init; }

    /// <summary>Set on the copies of a resource with roles, and on the instance that stands for their primary role.</summary>
    public ReplicationSpec? Replication { get; init; }

    /// <summary>This instance is the primary role of the clone with the same name. It runs with the copy on its node.</summary>
    public bool IsPrimaryRole => Replication is not null && CopyOf is null;

    /// <summary>The resource runs on a node on which a copy of each of these clones runs. It starts after them and stops before.</summary>
    public IReadOnlyList<string> WithCopy { get; init; } = [];

    /// <summary>One of <see cref="WithCopy"/>. The resource runs with a readable secondary of it, or else with its primary.</summary>
    public string? WithSecondary { get; init; }

    /// <summary>
    /// A database's parameters, as a JSON object. A change restarts nothing. Each node reads this from its own file; it is not replicated.
    /// </summary>
    public string? Parameters { get; init; }

    /// <summary>The amounts of a node's capacities that the resource uses.</summary>
    public IReadOnlyList<CapacityNeed> Needs { get; init; } = [];

    /// <summary>Colocation: the resource runs on the same node as this one, starts after it and stops before it.</summary>
    public string? With { get; init; }

    /// <summary><c>same_node_as</c>: the resource shares only its node with <see cref="With"/>, and does not depend on it.</summary>
    public bool IsIndependent { get; init; }

    /// <summary>Ordering: the resource starts only while these resources are running on any node. One copy of a clone is enough.</summary>
    public IReadOnlyList<string> After { get; init; } = [];

    /// <summary><c>critical: false</c>. The resource has no influence on where its group runs, so it fails alone.</summary>
    public bool FailsAlone { get; init; }

    /// <summary>Anti-colocation: the resource never shares a node with these resources.</summary>
    public IReadOnlyList<string> ApartFrom { get; init; } = [];

    public Failback Failback { get; init; }

    /// <summary>The delay of <see cref="Failover.Failback.After"/>.</summary>
    public TimeSpan FailbackAfter { get; init; }

    /// <summary>The number of restarts on one node before the resource moves to another.</summary>
    public int Restarts { get; init; } = RestartsDefault;

    /// <summary>The file sets <see cref="Restarts"/> of an address to the value of the default.</summary>
    public bool PinsDefaultRestarts { get; init; }

    /// <summary>An address is restarted for a failed health check only if the file asks for that.</summary>
    internal bool HasConfiguredRestarts => PinsDefaultRestarts || Restarts != RestartsDefault;

    /// <summary>The time that the resource has to stop before it is killed.</summary>
    public TimeSpan StopTimeout { get; init; } = StopTimeoutDefault;

    /// <summary>
    /// The file sets <see cref="StopTimeout"/> to the value of the default, so that a unit's longer limit does not apply. Each node reads
    /// this from its own file. It is not in the digest either, which must stay the same for the same file.
    /// </summary>
    public bool PinsDefaultStopTimeout { get; init; }

    /// <summary>The configured time for a start, or the default.</summary>
    internal TimeSpan StartTimeout => TimeSpan.FromMilliseconds(
        CommonSettings.GetValue(this, static spec => SettingsJson.TryRead<ResourceCommonSettings>(spec.Settings) ?? new()).StartTimeoutMs);

    /// <summary>The value of <c>stop_timeout</c>, or null if the file omits that key.</summary>
    public TimeSpan? ConfiguredStopTimeout => PinsDefaultStopTimeout || StopTimeout != StopTimeoutDefault ? StopTimeout : null;

    /// <summary>The resource must never run on two nodes at once, even if one of them only appears to be down.</summary>
    public bool Exclusive { get; init; }

    /// <summary>
    /// The file does not set <c>exclusive</c> for this service, and each of its nodes can be proved to be off. It is then exclusive, unless
    /// it <see cref="AwaitsProtection"/>.
    /// </summary>
    public bool IsProtectedByDefault { get; init; }

    /// <summary>The table keeps an existing service ordinary until no surplus copy of it runs. Never true in a file.</summary>
    public bool AwaitsProtection => IsProtectedByDefault && !Exclusive;

    /// <summary>The service is protected by default, and the file sets <c>on_stop_failure</c>. This is not replicated.</summary>
    public bool PinsStopFailurePolicy { get; init; }

    /// <summary>A node that cannot stop the resource is fenced. Each node reads this from its own file; it is not replicated.</summary>
    public bool FencesOnStopFailure { get; init; }

    /// <summary>The resource is stopped instead of frozen when the lease expires. Each node reads this from its own file.</summary>
    public bool MustNotFreeze { get; init; }

    /// <summary>How long the resource keeps running without a lease, if it has its own grace. Each node reads this from its file.</summary>
    public TimeSpan? Grace { get; init; }

    /// <summary>False if <see cref="Grace"/> does not apply, because the resource has other rules for an expired lease.</summary>
    public bool CanHaveGrace =>
        this is { Exclusive: false, CopyOf: null, Replication: null, Capabilities: { RunsInClient: false, IsSilencedByKernel: false } };

    /// <summary>Both nodes of a partitioned pair may run the resource. When they merge, one of them stops it.</summary>
    public bool ServesBothPartitions { get; init; }

    /// <summary>Connectivity probes: commands that every node runs periodically. The resource runs where the fewest fail.</summary>
    public IReadOnlyList<string> Probes { get; init; } = [];

    /// <summary>Those of <see cref="Probes"/> that exclude a node while they fail there.</summary>
    public IEnumerable<string> RequiredProbes => Probes.Where(ResourceProbe.IsRequired);

    /// <summary>Those of <see cref="Probes"/> that only rank the nodes.</summary>
    public IEnumerable<string> WeightedProbes => Probes.Where(static probe => !ResourceProbe.IsRequired(probe));

    /// <summary>The capabilities of <see cref="Type"/>.</summary>
    public ResourceDescriptor Capabilities => ResourceDescriptor.Named(Type);

    /// <summary>The keeper can find this instance although it did not start it. A primary role exists only through its grant.</summary>
    public bool CanProbe => Capabilities.CanProbe && !IsPrimaryRole;

    /// <summary>The other nodes wait for the grace before they take over this instance and its group.</summary>
    public bool FailsOverAfterGrace => (Exclusive && !Capabilities.RunsInClient) || (IsPrimaryRole && Capabilities.KeepsInSyncSet);

    /// <summary>This is a copy of a cluster file system, whose lock manager waits until the copy of a lost node has stopped.</summary>
    public bool SharesLocks => CopyOf is not null && Capabilities.SharesLocks(Settings);

    /// <summary>The resource only reports the start and the stop of others, and takes no time to do so.</summary>
    public bool IsNotification => Capabilities.IsNotification(Settings);

    /// <summary>The name in the configuration file, which all copies of a clone share.</summary>
    public string ConfiguredName => CopyOf ?? Name;

    /// <summary>A running instance can continue under another name, or without the cluster.</summary>
    public bool CanOutliveName => !Capabilities.IsTiedToName && Replication is null && Router is null;

    /// <summary>An instance that was left running without the cluster cannot run twice if the resource is added again.</summary>
    public bool CanBeForgotten => Capabilities.CanBeForgotten(Settings);

    /// <summary>The time after which a new follower has passed its first recurring check, and a wrong health check has failed it.</summary>
    internal TimeSpan ProvenAfter
    {
        get
        {
            var health = SettingsJson.TryRead<ResourceCommonSettings>(Settings)?.Health;
            var verdictMs = health is null ? 0 : (double)health.Fall * Math.Max(health.EveryMs, health.TimeoutMs);
            return TimeSpan.FromMilliseconds(Math.Max(verdictMs, Capabilities.GetCheckInterval(Settings).TotalMilliseconds) + 1000);
        }
    }

    /// <summary>The resource is a mount, or an OCF resource that may be one. Its start can hide the files of a running service.</summary>
    public bool MayBeMount => CanProbe && Capabilities.AwaitsStopAfterFailure;

    /// <summary>The resources that this one runs with.</summary>
    internal IEnumerable<string> Supports => With is null ? WithCopy : WithCopy.Prepend(With);

    /// <summary>The claims that an anonymized log has recorded, because it no longer has the settings.</summary>
    internal IReadOnlyList<ResourceClaim>? RecordedClaims { get; init; }

    /// <summary>The result of <see cref="GetServiceKey"/> that an anonymized log has recorded.</summary>
    internal string? RecordedServiceKey { get; init; }

    /// <summary>A digest of the type and the settings without the checks and timeouts, whose change needs no restart.</summary>
    public string GetServiceKey() =>
        RecordedServiceKey ?? ResourceClaim.Of(ClaimKind.Definition, Type, Capabilities.TakeChecks(Settings, null)).ToString();

    internal bool HasVersion4Settings =>
        CopyOf is not null || OnlyAttributes is not null || Replication is not null || Router is not null
        || WithCopy.Count + Needs.Count > 0;

    /// <summary>Parses <see cref="Settings"/>. Returns null if the resource is of a type with other settings.</summary>
    public TSettings? FindSettings<TSettings>()
        where TSettings : class => Capabilities is ResourceDescriptor<TSettings> ? SettingsJson.TryRead<TSettings>(Settings) : null;

    /// <summary>Returns the resource as it would be if its nodes had neither fence devices nor watchdogs.</summary>
    public ResourceSpec WithoutDefaultProtection() => IsProtectedByDefault
        ? this with
        {
            Exclusive = false,
            IsProtectedByDefault = false,
            FencesOnStopFailure = FencesOnStopFailure && PinsStopFailurePolicy,
            PinsStopFailurePolicy = false,
        }
        : this;

    /// <summary>Returns the resources of a file as the members understand them at a protocol version.</summary>
    public static IReadOnlyList<ResourceSpec> ForVersion(IReadOnlyList<ResourceSpec> resources, uint protocolVersion) =>
        protocolVersion < ProtocolFeatures.ProtectedServices
        && resources.Any(static spec => spec.IsProtectedByDefault || spec.PinsDefaultRestarts)
            ? [.. resources.Select(static spec => spec.WithoutDefaultProtection() with { PinsDefaultRestarts = false })]
            : resources;

    internal ResourceSpec WithoutHealthCheck() => this with { Settings = Capabilities.RemoveHealthCheck(Settings) };

    /// <summary>Returns what the resource occupies, as far as its settings tell.</summary>
    public IReadOnlyList<ResourceClaim> ListClaims() =>
        RecordedClaims ?? DerivedClaims.GetValue(this, static spec => spec.Capabilities.ListClaims(spec.ConfiguredName, spec.Settings));

    /// <summary>Returns true if the other is this service under another name, so that a running instance keeps running.</summary>
    public bool IsRenamedAs(ResourceSpec other) =>
        (Type, Settings) == (other.Type, other.Settings) && CanOutliveName && other.CanOutliveName && other.ListClaims().Count > 0
        && (CopyOf is null ? other.CopyOf is null : other.CopyOf is not null && Only.SequenceEqual(other.Only));

    /// <summary>Returns true if <see cref="Only"/> admits the node.</summary>
    public bool MayRunOn(NodeId node) => Only.Count == 0 || Only.Contains(node);

    public const int RestartsDefault = 3;

    /// <summary>The settings are parsed once. A field would take part in the record's equality and copies.</summary>
    private static readonly ConditionalWeakTable<ResourceSpec, IReadOnlyList<ResourceClaim>> DerivedClaims = [];

    /// <inheritdoc cref="DerivedClaims"/>
    private static readonly ConditionalWeakTable<ResourceSpec, ResourceCommonSettings> CommonSettings = [];

    /// <summary>
    /// How long probe results must be stable before they count, because nodes notice the same failure at different times.
    /// </summary>
    public static readonly TimeSpan ConnectivitySettleTime = TimeSpan.FromSeconds(5);

    /// <summary>A resource that has run for this long has recovered, and its failures are cleared.</summary>
    public static readonly TimeSpan SteadyAfter = TimeSpan.FromMinutes(10);

    /// <summary>The longest delay between retries of a resource that has failed on every eligible node.</summary>
    public static readonly TimeSpan RetryAfterMax = TimeSpan.FromMinutes(1);

    public static readonly TimeSpan StopTimeoutDefault = TimeSpan.FromMilliseconds(ResourceDefaults.StopTimeoutMs);
}
