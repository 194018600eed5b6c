using Membership.Keeper.Addresses;
using Membership.Keeper.Copies;
using Membership.Keeper.Hooks;
using Membership.Keeper.Ocf;
using Membership.Keeper.Output;
using Membership.Keeper.Processes;
using Membership.Keeper.Readiness;
using Membership.Keeper.Routers;
using Membership.Keeper.Scans;
using Membership.Keeper.Systemd;
using Membership.KeeperContract;

namespace Membership.Keeper.Resources;

/// <summary>The parts of the keeper that the resource types share. There is one instance per process.</summary>
/// <param name="Directory">The keeper's runtime directory.</param>
internal sealed record KeeperServices(string Directory, LeasePage LeasePage, LeaseMonitor Lease, KeeperLog Log, TimeProvider Time)
{
    public required ChildProcesses Children { get; init; }

    public required InterfaceMonitor Interfaces { get; init; }

    public required VirtualRouters Routers { get; init; }

    /// <summary>The copies of the resources with roles that run on this node.</summary>
    public CopyRegistry Copies { get; } = new();

    /// <summary>The state of the cluster as the daemon has reported it, and the attributes that agents set.</summary>
    public OcfNodeState Node { get; } = new(Directory, Log);

    public ManagedUnits Units { get; } = new();

    public UnitScanner UnitScanner => LazyInitializer.EnsureInitialized(ref field, () => new UnitScanner(Directory, Children, Log, Time));

    public UnitPermits UnitPermits { get; } = new(Directory, Lease, Log, Time);

    public UnitGates UnitGates => LazyInitializer.EnsureInitialized(ref field, () => new(Directory, UnitPermits, Children, Log, Time));

    public ProbeWarnings ProbeWarnings { get; } = new(Log);

    public WatchedAddresses Addresses { get; } = new(Log, Time);

    public HookFailures HookFailures { get; } = new(Time);

    public HookNotifier Hooks => LazyInitializer.EnsureInitialized(ref field, () => new HookNotifier(this));

    public FailedRunOutputs FailedOutputs { get; } = new();
}
