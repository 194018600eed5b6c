using Membership.Keeper.Readiness;
using Membership.Keeper.Scans;
using Membership.KeeperContract;

namespace Membership.Keeper.Resources;

/// <summary>The keeper's implementation of one resource type: it creates the resources, scans for them and checks readiness.</summary>
/// <remarks>The constructor takes the <see cref="KeeperServices"/>. Methods get only the resources of their own type.</remarks>
internal interface IResourceType
{
    ResourceDescriptor Descriptor { get; }

    /// <summary>True if a scan must also cover the resources that the keeper holds, to find warnings about them.</summary>
    bool ScansHeldResources => false;

    /// <summary>The warnings as of the last scan.</summary>
    IReadOnlyList<ScanWarning> ScanWarnings => [];

    /// <summary>Creates the resource object for a run, without changing anything on the node.</summary>
    /// <exception cref="ResourceException">The settings are invalid.</exception>
    IResource Create(RunContext run);

    /// <summary>
    /// Finds out which of these resources run on this node. The keeper runs one scan at a time. A resource without a definite answer may
    /// be omitted. A type whose descriptor has <c>CanProbe</c> must implement this.
    /// </summary>
    Task<IReadOnlyDictionary<string, ScannedState>> ScanAsync(IReadOnlyList<KeeperCommand.AddScanTarget> targets) =>
        Task.FromResult<IReadOnlyDictionary<string, ScannedState>>(new Dictionary<string, ScannedState>());

    /// <summary>Like <see cref="ScanAsync"/> for one resource, but answers only from evidence on the host.</summary>
    async Task<ScannedState> ProbeAsync(KeeperCommand.AddScanTarget target) =>
        Descriptor.CanProbe ? (await ScanAsync([target])).GetValueOrDefault(target.Name) : ScannedState.Unknown;

    /// <summary>Returns the check whether the resource could start here, or null if nothing can be checked without a start.</summary>
    /// <exception cref="ResourceException">The settings are invalid.</exception>
    PrerequisiteCheck? CreateReadinessCheck(KeeperCommand.AddReadinessTarget target) => null;

    /// <summary>Prepares the node for the previous keeper's runs, after they have been created and before they are supervised.</summary>
    Task PrepareAdoptionAsync(IReadOnlyList<StoredRun> records) => Task.CompletedTask;

    /// <summary>Adapts the host to the resources that are configured for this node or run on it. Called after each scan.</summary>
    Task UpdateHostAsync(IReadOnlyList<KeeperCommand.AddScanTarget> resources) => Task.CompletedTask;

    /// <summary>Undoes <see cref="UpdateHostAsync"/> when the keeper shuts down permanently.</summary>
    Task RestoreHostAsync() => Task.CompletedTask;
}
