namespace Membership.ResourceTypes;

/// <summary>The facts about a resource type that the rest of the product decides by. No other code tests the name of a type.</summary>
/// <remarks>All members must agree on these facts, so changing one for an existing type needs a new protocol version.</remarks>
/// <param name="name">The value of <c>type</c> in the configuration.</param>
public abstract class ResourceDescriptor(string name)
{
    private static readonly ResourceDescriptor Unknown = new UnknownDescriptor();

    /// <summary>The types that this release runs, in the order of <c>Registry.targets</c>.</summary>
    public static IReadOnlyList<ResourceDescriptor> All { get; } = RegisteredDescriptors.Create();

    private static readonly Dictionary<string, ResourceDescriptor> ByName = All.ToDictionary(static each => each.Name);

    public string Name => name;

    /// <summary>The keeper can find an instance that it did not start. Otherwise its own records are the only evidence.</summary>
    public virtual bool CanProbe => false;

    /// <summary>A probe costs so little that it is always repeated at the shortest interval.</summary>
    public virtual bool IsProbeCheap => false;

    /// <summary>A copy that is already running is placed where it runs, and taken over without a restart.</summary>
    public virtual bool CanAdopt => false;

    /// <summary>
    /// A client program runs the resource instead of the keeper. The watchdog does not cover it, and its name alone identifies it.
    /// </summary>
    public virtual bool RunsInClient => false;

    /// <summary>
    /// The keeper reports a failure and waits for the stop command, because the stop would fail while followers still use the resource.
    /// </summary>
    public virtual bool AwaitsStopAfterFailure => false;

    /// <summary>The copies replicate data synchronously, and only a member of the in-sync set may be promoted.</summary>
    public virtual bool KeepsInSyncSet => false;

    /// <summary>Each copy stores the branch of its data. Otherwise the replication software itself refuses diverged data.</summary>
    public virtual bool MarksBranch => false;

    /// <summary>The kernel blocks its traffic when the lease expires, so it need not be stopped then.</summary>
    public virtual bool IsSilencedByKernel => false;

    /// <summary>All its work is done by processes that the keeper may be able to freeze.</summary>
    public virtual bool CanFreeze => false;

    /// <summary>The host prevents a start of an exclusive resource of this type outside the cluster.</summary>
    public virtual bool HasGate => false;

    /// <summary>The resource usually holds data that two nodes must not use at once, and that an early kill can damage.</summary>
    public virtual bool IsExclusiveByDefault => false;

    /// <summary>The resource is an operator's program, which may or may not hold data. It is exclusive if that needs no operator.</summary>
    public virtual bool IsService => false;

    /// <summary>The resource is a virtual IP. It provides no files or devices to the resources that start after it.</summary>
    public virtual bool IsAddress => false;

    /// <summary>One of the copies can be promoted to primary.</summary>
    public virtual bool CanHaveRoles => false;

    /// <summary>The resource has exactly two copies.</summary>
    public virtual bool IsMirroredPair => false;

    /// <summary>The secondaries answer queries, so other resources can follow them with <c>with_secondary</c>.</summary>
    public virtual bool HasReadableSecondaries => false;

    /// <summary>The keeper needs the state of the whole cluster to run the resource, even if the resource has no roles.</summary>
    public virtual bool ReadsClusterState => false;

    /// <summary>The keeper knows the resource only by its configured name, so a running one can be neither renamed nor forgotten.</summary>
    public virtual bool IsTiedToName => false;

    /// <summary>The resource only supports others, as an address or a file system does. Moving it alone interrupts no service.</summary>
    public virtual bool ServesNothingAlone => false;

    /// <summary>A stop runs the operator's own program, which maintenance may have replaced or removed.</summary>
    public virtual bool StopsByProgram => false;

    /// <summary>The keeper can show the recent output of a run. No replicated decision reads this.</summary>
    public virtual bool HasOutput => false;

    /// <summary>Returns the descriptor of a type. An unknown type has no capabilities and no name.</summary>
    public static ResourceDescriptor Named(string type) => ByName.GetValueOrDefault(type, Unknown);

    /// <summary>Returns the descriptor of the type that has these settings.</summary>
    public static ResourceDescriptor For<TSettings>()
        where TSettings : class => ResourceDescriptor<TSettings>.Registered;

    /// <summary>Returns true if the copies of such a resource share a lock manager, which waits for the copy of a lost node.</summary>
    public virtual bool SharesLocks(string settings) => false;

    /// <summary>Returns true if a probe would find a copy that was left running, or if a second copy does no harm.</summary>
    public virtual bool CanBeForgotten(string settings) => CanProbe;

    /// <summary>Returns true if such a resource only reports the starts and stops of others. No replicated decision reads this.</summary>
    public virtual bool IsNotification(string settings) => false;

    /// <summary>Returns true if such a resource fails when the daemon exits, so that it must stop before the daemon restarts.</summary>
    public virtual bool EndsWithDaemon(string settings) => false;

    /// <summary>Returns the settings for one node's keeper, or the same string if the type needs no facts about the node.</summary>
    public virtual string AddLocalFacts(string settings, LocalFacts facts) => settings;

    /// <summary>Returns the settings for adopting a copy only to stop it. Each type that <see cref="CanAdopt"/> overrides this.</summary>
    public virtual string RemoveHealthCheck(string settings) => settings;

    /// <summary>
    /// Returns the settings with the checks and timeouts of others, which a running resource can take over without a restart. Returns the
    /// same string if that changes nothing.
    /// </summary>
    /// <param name="settings">The present settings.</param>
    /// <param name="source">Null removes the checks and timeouts, so that what remains can be compared.</param>
    public virtual string TakeChecks(string settings, string? source) => settings;

    /// <summary>
    /// Returns what a resource occupies, as far as its settings tell. The first claim is its definition. Malformed settings claim nothing.
    /// </summary>
    /// <param name="resource">The name in the configuration file.</param>
    /// <param name="settings">The settings, without facts about a node.</param>
    public virtual IReadOnlyList<ResourceClaim> ListClaims(string resource, string settings) => [];

    /// <summary>Returns the interval at which the keeper checks a running resource, as far as its settings tell.</summary>
    public virtual TimeSpan GetCheckInterval(string settings) => TimeSpan.FromMilliseconds(ResourceDefaults.CheckIntervalMs);

    private sealed class UnknownDescriptor() : ResourceDescriptor("");
}

/// <summary>The descriptor of a type, tied to the record of its settings.</summary>
public abstract class ResourceDescriptor<TSettings>(string name) : ResourceDescriptor(name)
    where TSettings : class
{
    internal static ResourceDescriptor Registered => field ??= All.OfType<ResourceDescriptor<TSettings>>().Single();

    /// <inheritdoc/>
    public sealed override IReadOnlyList<ResourceClaim> ListClaims(string resource, string settings) =>
        !RunsInClient && SettingsJson.TryRead<TSettings>(settings) is { } parsed
            ? [ResourceClaim.Of(ClaimKind.Definition, Name, settings), .. ListOwnClaims(resource, parsed)]
            : [];

    /// <inheritdoc/>
    public sealed override TimeSpan GetCheckInterval(string settings) =>
        SettingsJson.TryRead<TSettings>(settings) is IServiceTimeouts timeouts
            ? TimeSpan.FromMilliseconds(timeouts.CheckIntervalMs)
            : base.GetCheckInterval(settings);

    /// <inheritdoc/>
    public sealed override string TakeChecks(string settings, string? source)
    {
        var other = source is null ? null : SettingsJson.TryRead<TSettings>(source);
        if (SettingsJson.TryRead<TSettings>(settings) is not { } own || (source is not null && other is null)) return settings;
        var changed = SettingsJson.Write(WithChecksOf(own, other));
        return source is not null && changed == SettingsJson.Write(own) ? settings : changed;
    }

    /// <summary>Copies the keys that the keeper's resource of this type can change while it runs, or clears them.</summary>
    protected virtual TSettings WithChecksOf(TSettings settings, TSettings? source) => settings;

    /// <summary>Returns the claims that follow from the settings. The keeper resolves those that depend on the host.</summary>
    protected virtual IEnumerable<ResourceClaim> ListOwnClaims(string resource, TSettings settings) => [];

    /// <summary>Returns the changed settings. Malformed ones are returned as they are, for the keeper to report.</summary>
    protected static string Change(string settings, Func<TSettings, TSettings> change) =>
        SettingsJson.TryRead<TSettings>(settings) is { } parsed ? SettingsJson.Write(change(parsed)) : settings;
}
