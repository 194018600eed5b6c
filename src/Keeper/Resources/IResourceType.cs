using Membership.Keeper.Readiness;
using Membership.KeeperContract;

namespace Membership.Keeper.Resources;

/// <summary>The keeper's implementation of one resource type: it creates the resources, scans for them and checks readiness.</summary>
internal interface IResourceType
{
    /// <summary>The value of <c>type</c> in the configuration.</summary>
    string Name { get; }

    /// <summary>Creates the resource object for a hold, without changing anything on the node.</summary>
    /// <exception cref="ResourceException">The settings are invalid.</exception>
    IResource Create(HoldContext hold);

    /// <summary>
    /// Finds out which of these resources run on this node. The keeper holds none of them, and runs one scan at a time. A resource without
    /// a definite answer may be omitted.
    /// </summary>
    Task<IReadOnlyDictionary<string, ScannedState>> ScanAsync(IReadOnlyList<KeeperCommand.AddScanTarget> targets);

    /// <summary>Returns the check whether the resource could start here, or null if nothing can be checked without a start.</summary>
    /// <exception cref="ResourceException">The settings are invalid.</exception>
    PrerequisiteCheck? CreateReadinessCheck(KeeperCommand.AddReadinessTarget target);
}
