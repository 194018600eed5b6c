using Membership.Keeper.Readiness;
using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper.Replicas;

/// <summary>
/// A resource type with synchronously replicated data. A hold named <c>NAME@NODE</c> is a copy, and <c>NAME</c> its primary role.
/// </summary>
/// <param name="createData">Creates the driver for a copy. Throws <see cref="ResourceException"/> if the settings are invalid.</param>
internal sealed class ReplicatedType(string name, CopyRegistry copies, Func<HoldContext, IReplicatedData> createData) : IResourceType
{
    public string Name => name;

    public IResource Create(HoldContext hold) =>
        CopyRegistry.IsCopy(hold.Record.Name) ? new ReplicatedCopy(hold, createData(hold), copies) : new RoleHold(hold, copies);

    /// <summary>Nothing is scanned: a copy's start makes whatever runs on its data a secondary.</summary>
    public Task<IReadOnlyDictionary<string, ScannedState>> ScanAsync(IReadOnlyList<KeeperCommand.AddScanTarget> targets) =>
        Task.FromResult<IReadOnlyDictionary<string, ScannedState>>(new Dictionary<string, ScannedState>());

    /// <summary>Every copy runs all the time, so a missing program shows as its failure.</summary>
    public PrerequisiteCheck? CreateReadinessCheck(KeeperCommand.AddReadinessTarget target) => null;
}
