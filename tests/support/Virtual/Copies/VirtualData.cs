namespace Membership.Virtual;

/// <summary>The data directory of a simulated copy: its log of writes and its marker. It survives a power loss.</summary>
internal sealed class VirtualData
{
    /// <summary>The writes in the order of the log. Each has a number that is unique in the run.</summary>
    public List<long> Log { get; } = [];

    public ulong Identity { get; set; }

    /// <summary>0 while the directory is empty.</summary>
    public ulong Branch { get; set; }

    /// <summary>Returns true if the other log is a prefix of this one.</summary>
    public bool Includes(List<long> other) => other.Count <= Log.Count && (other.Count == 0 || Log[other.Count - 1] == other[^1]);
}
