namespace Membership.Virtual;

/// <summary>The data directory of a simulated copy: its log of writes and its marker. It survives a power loss.</summary>
internal sealed class VirtualData
{
    /// <summary>The writes in the order of the log. Each has a number that is unique in the run.</summary>
    public List<long> Log { get; } = [];

    public ulong Identity { get; set; }

    /// <summary>0 while the directory is empty.</summary>
    public ulong Branch { get; set; }

    /// <summary>The length at which the next replay ends, or null if the log is intact.</summary>
    public int? DamagedAt { get; set; }

    /// <summary>Replays the log, as a start and a promotion do. Returns false if it has come back shorter.</summary>
    public bool Replay()
    {
        var lost = Math.Max(0, Log.Count - (DamagedAt ?? Log.Count));
        Log.RemoveRange(Log.Count - lost, lost);
        DamagedAt = null;
        return lost == 0;
    }

    /// <summary>Returns true if the other log is a prefix of this one.</summary>
    public bool Includes(List<long> other) => other.Count <= Log.Count && (other.Count == 0 || Log[other.Count - 1] == other[^1]);
}
