using Membership.Failover;

namespace Membership.Virtual;

/// <summary>The resource processes that really run on a simulated host, whatever its keeper believes or reports. Only the host and the invariant checks read this.</summary>
internal sealed class Programs
{
    private readonly SortedDictionary<ulong, Program> _programs = [];

    /// <summary>One run of a resource, from the start of its first process to the exit of its last.</summary>
    /// <param name="Spec">The resource that was started.</param>
    /// <param name="Hold">The start number, which identifies this run of the resource.</param>
    /// <param name="Rules">The protocol version under which the cluster assigned the resource to this host.</param>
    public sealed record Program(ResourceSpec Spec, ulong Hold, uint Rules);

    public IEnumerable<Program> All => _programs.Values;

    public bool Has(ulong hold) => _programs.ContainsKey(hold);

    /// <summary>Returns a running process of the named resource, or null if there is none.</summary>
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

    /// <summary>Kills all processes, for example when the host loses power.</summary>
    public void EndAll() => _programs.Clear();
}
