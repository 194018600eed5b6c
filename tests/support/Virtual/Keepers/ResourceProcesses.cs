using Membership.Failover;

namespace Membership.Virtual;

/// <summary>
/// The resource processes that really run on a simulated host, whatever its keeper believes or reports. Only the host and the invariant
/// checks read this.
/// </summary>
internal sealed class ResourceProcesses
{
    private readonly SortedDictionary<ulong, ResourceProcess> _processes = [];

    /// <summary>One run of a resource, from the start of its first process to the exit of its last.</summary>
    /// <param name="Spec">The resource that was started.</param>
    /// <param name="StartNumber">The start number, which identifies this run of the resource.</param>
    public sealed record ResourceProcess(ResourceSpec Spec, ulong StartNumber);

    public IEnumerable<ResourceProcess> All => _processes.Values;

    public bool Contains(ulong startNumber) => _processes.ContainsKey(startNumber);

    /// <summary>Returns a running process of the named resource, or null if there is none.</summary>
    public ResourceProcess? Find(string name)
    {
        foreach (var process in _processes.Values)
        {
            if (process.Spec.Name == name) return process;
        }

        return null;
    }

    public void Add(ResourceProcess process) => _processes[process.StartNumber] = process;

    public void Remove(ulong startNumber) => _processes.Remove(startNumber);

    /// <summary>Kills all processes, for example when the host loses power.</summary>
    public void KillAll() => _processes.Clear();
}
