namespace Membership.Simulation;

/// <summary>What of a run is asked for, and not drawn from its seed.</summary>
/// <param name="Nodes">Machines; where programs contend for locks, or keepers are slow, there may be fewer.</param>
/// <param name="Contends">Programs contend for many locks; null: as it is drawn.</param>
/// <param name="Owns">Keepers and programs are slow, freeze and die, and some resources must never run twice; null: as it is drawn.</param>
/// <param name="Fences">As those, and devices cut the power of machines, and watchdogs reset them; null: as it is drawn.</param>
public sealed record Shape(int Nodes = 5, bool? Contends = null, bool? Owns = null, bool? Fences = null)
{
    /// <summary>As the command line has it.</summary>
    public string Words => (Nodes == 5 ? "" : $" --nodes {Nodes}") + Word(Contends, "contention") + Word(Owns, "owners") + Word(Fences, "fencing");

    private static string Word(bool? isWanted, string name) => isWanted switch { true => $" --{name}", false => $" --no-{name}", null => "" };
}
