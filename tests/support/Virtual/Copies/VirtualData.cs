namespace Membership.Virtual;

/// <summary>The part of a log that one promotion began.</summary>
/// <param name="Start">The length of the log at the promotion.</param>
/// <param name="IsAfterRestart">The promoted copy had restarted, so it may have lost the end of its log.</param>
internal sealed record VirtualTimeline(ulong Id, int Start, bool IsAfterRestart);

/// <summary>The data directory of a simulated copy: its log of writes and its marker. It survives a power loss.</summary>
internal sealed class VirtualData
{
    /// <summary>The writes in the order of the log. Each has a number that is unique in the run.</summary>
    public List<long> Log { get; } = [];

    public ulong Identity { get; set; }

    /// <summary>0 while the directory is empty.</summary>
    public ulong Branch { get; set; }

    public IReadOnlyList<VirtualTimeline> Timelines { get; set; } = [];

    /// <summary>The copy has begun a timeline, and has not opened on it.</summary>
    public bool IsPromoting { get; set; }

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

    public void BeginTimeline(ulong id, bool isAfterRestart) =>
        (Timelines, IsPromoting) = ([.. Timelines.Where(each => each.Start <= Log.Count), new(id, Log.Count, isAfterRestart)], true);

    /// <summary>Returns the number of writes at the beginning of the log that the other has too.</summary>
    public int CountShared(List<long> other) => Log.Zip(other).TakeWhile(static pair => pair.First == pair.Second).Count();

    /// <summary>Returns true if the primary may have lost writes that this log has. Each write is a commit.</summary>
    public bool MayHaveWritesLostBy(VirtualData primary) =>
        CountShared(primary.Log) is var fork && fork < Log.Count
        && primary.Timelines.Except(Timelines).FirstOrDefault() is { IsAfterRestart: true };

    /// <summary>Returns true if the other log is a prefix of this one.</summary>
    public bool Includes(List<long> other) => other.Count <= Log.Count && (other.Count == 0 || Log[other.Count - 1] == other[^1]);
}
