using Membership.Failover;

namespace Membership.Virtual;

/// <summary>What runs on a simulated machine, whatever its keeper believes or says. Only the machine itself and who judges it look here.</summary>
internal sealed class Programs
{
    private readonly SortedDictionary<ulong, Program> _programs = [];

    /// <summary>One start of a resource, from its first process to its last.</summary>
    /// <param name="Spec">What was started.</param>
    /// <param name="Hold">Number of the start.</param>
    /// <param name="Rules">Number of the rules by which the cluster gave it to this machine.</param>
    public sealed record Program(ResourceSpec Spec, ulong Hold, uint Rules);

    public IEnumerable<Program> All => _programs.Values;

    public bool Has(ulong hold) => _programs.ContainsKey(hold);

    /// <summary>Something of a resource is there.</summary>
    public Program? Find(string name)
    {
        foreach (var program in _programs.Values)
        {
            if (program.Spec.Name == name) return program;
        }

        return null;
    }

    public void Begin(Program program) => _programs[program.Hold] = program;

    public void End(ulong hold) => _programs.Remove(hold);

    /// <summary>The machine has no power.</summary>
    public void EndAll() => _programs.Clear();
}
