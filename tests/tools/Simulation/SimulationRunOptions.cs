namespace Membership.Simulation;

/// <summary>The settings of a simulation run that the caller fixes, instead of deriving them from the seed.</summary>
/// <param name="Nodes">The number of nodes. Runs with lock contention or slow keepers may use fewer.</param>
/// <param name="LockContention">Whether clients contend for many locks. If null, the seed decides.</param>
/// <param name="KeeperFaults">
/// Whether keepers and services are slow, freeze and die, and some resources are exclusive. If null, the seed decides.
/// </param>
/// <param name="Fencing">
/// Whether the run has keeper faults and also fence devices and watchdogs that power off or reset hosts. If null, the seed decides.
/// </param>
/// <param name="Services">Whether a run with keeper faults also has <see cref="ServiceFaults"/>. If null, the seed decides.</param>
/// <param name="Readiness">Whether a run with keeper faults also has <see cref="ReadinessFaults"/>. If null, the seed decides.</param>
/// <param name="Placement">Whether a run with keeper faults also has <see cref="PlacementFaults"/>.</param>
/// <param name="Copies">Whether the run is one of <see cref="CopySimulator"/>, to which no other setting applies.</param>
/// <param name="Applies">Whether the run is one of <see cref="ApplySimulator"/>, which also ignores the other settings.</param>
/// <param name="LockRestarts">Whether the run has <see cref="LockRestartFaults"/>, in place of contention and keeper faults.</param>
/// <param name="RideThrough">Whether the run is one of <see cref="RideThrough.RideThroughSimulator"/>, which ignores the rest.</param>
/// <param name="Grace">Whether the keepers suspend resources in a run with keeper faults. If null, the seed decides.</param>
/// <param name="Hiccups">Whether the run is one of <see cref="RideThrough.HiccupSimulator"/>, which ignores the rest.</param>
/// <param name="Edits">If not null, the run is one of <see cref="Edits.EditSimulator"/>; if true, one with faults.</param>
/// <param name="ChosenLeases">Whether the run has <see cref="ChosenLeaseFaults"/> as well as lock restarts.</param>
/// <param name="Mounts">Whether the run is one of <see cref="Mounts.MountSimulator"/>, which ignores the rest.</param>
/// <param name="Checkpoints">Whether the run is one of <see cref="Checkpoints.CheckpointSimulator"/>, which ignores the rest.</param>
/// <param name="Sets">Whether a run with resources has an address set, and keepers whose events arrive in batches.</param>
public sealed record SimulationRunOptions(
    int Nodes = 5,
    bool? LockContention = null,
    bool? KeeperFaults = null,
    bool? Fencing = null,
    bool? Services = null,
    bool? Readiness = null,
    bool Placement = false,
    bool Copies = false,
    bool Applies = false,
    bool LockRestarts = false,
    bool RideThrough = false,
    bool? Grace = null,
    bool Hiccups = false,
    bool? Edits = null,
    bool ChosenLeases = false,
    bool Mounts = false,
    bool Checkpoints = false,
    bool Sets = false)
{
    /// <summary>These settings as command-line arguments.</summary>
    public string CommandLineArguments =>
        (Nodes == 5 ? "" : $" --nodes {Nodes}") + FormatToggle(LockContention, "contention") + FormatToggle(KeeperFaults, "owners")
        + FormatToggle(Fencing, "fencing") + FormatToggle(Services, "services") + FormatToggle(Readiness, "readiness")
        + (Placement ? " --placement" : "") + (Copies ? " --copies" : "") + (Applies ? " --applies" : "")
        + (LockRestarts ? " --lock-restarts" : "") + (RideThrough ? " --ride-through" : "") + FormatToggle(Grace, "grace")
        + (Hiccups ? " --hiccups" : "") + (ChosenLeases ? " --chosen-leases" : "") + (Mounts ? " --mounts" : "")
        + (Checkpoints ? " --checkpoints" : "") + (Sets ? " --sets" : "")
        + Edits switch { true => " --edits --faults", false => " --edits", null => "" };

    private static string FormatToggle(bool? isEnabled, string name) =>
        isEnabled switch { true => $" --{name}", false => $" --no-{name}", null => "" };
}
