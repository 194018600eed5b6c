namespace Membership.Simulation;

/// <summary>The settings of a simulation run that the caller fixes, instead of deriving them from the seed.</summary>
/// <param name="Nodes">The number of nodes. Runs with lock contention or slow keepers may use fewer.</param>
/// <param name="Contends">Whether clients contend for many locks. If null, the seed decides.</param>
/// <param name="Owns">Whether keepers and services are slow, freeze and die, and some resources are exclusive. If null, the seed decides.</param>
/// <param name="Fences">Whether the run has keeper faults and also fence devices and watchdogs that power off or reset hosts. If null, the seed decides.</param>
public sealed record Shape(int Nodes = 5, bool? Contends = null, bool? Owns = null, bool? Fences = null)
{
    /// <summary>These settings as command-line arguments.</summary>
    public string Words => (Nodes == 5 ? "" : $" --nodes {Nodes}") + Word(Contends, "contention") + Word(Owns, "owners") + Word(Fences, "fencing");

    private static string Word(bool? isWanted, string name) => isWanted switch { true => $" --{name}", false => $" --no-{name}", null => "" };
}
