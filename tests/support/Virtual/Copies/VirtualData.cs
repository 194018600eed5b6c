namespace Membership.Virtual;

/// <summary>The part of a log that one promotion began.</summary>
/// <param name="Start">The length of the log at the promotion.</param>
/// <param name="IsOfFormerPrimary">The promoted copy had written the timeline before.</param>
internal sealed record VirtualTimeline(ulong Id, int Start, bool IsOfFormerPrimary);

/// <summary>The data directory of a simulated copy: its log of writes and its marker. It survives a power loss.</summary>
internal sealed class VirtualData
{
    /// <summary>The writes in the order of the log. Each has a number that is unique in the run.</summary>
    public List<long> Log { get; } = [];

    public ulong Identity { get; set; }

    /// <summary>0 while the directory is empty.</summary>
    public ulong Branch { get; set; }

    public IReadOnlyList<VirtualTimeline> Timelines { get; set; } = [];

    /// <summary>The id of the last timeline on which the copy was an open primary.</summary>
    public ulong WrittenTimeline { get; set; }

    /// <summary>The copy has begun a timeline, and has not opened on it.</summary>
    public bool IsPromoting { get; set; }

    /// <summary>The length that the log notes as confirmed by a whole wait set.</summary>
    public int Confirmed { get; set; }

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

    public void BeginTimeline(ulong id)
    {
        List<VirtualTimeline> earlier = [.. Timelines.Where(each => each.Start <= Log.Count)];
        Timelines = [.. earlier, new(id, Log.Count, earlier.LastOrDefault()?.Id == WrittenTimeline)];
        (IsPromoting, Confirmed) = (true, Math.Min(Confirmed, Log.Count));
    }

    /// <summary>Returns the number of writes at the beginning of the log that the other has too.</summary>
    public int CountShared(List<long> other) => Log.Zip(other).TakeWhile(static pair => pair.First == pair.Second).Count();

    /// <summary>Returns true if the primary has lost the end of its log, as far as the two logs can show that.</summary>
    public bool MayHaveWritesLostBy(VirtualData primary) =>
        CountShared(primary.Log) is var fork && fork < Log.Count
        && (Confirmed > fork
            || (primary.Timelines.Any(each => each.Start == fork && each.IsOfFormerPrimary) && Timelines.All(each => each.Start != fork)));

    /// <summary>Returns true if the other log is a prefix of this one.</summary>
    public bool Includes(List<long> other) => other.Count <= Log.Count && (other.Count == 0 || Log[other.Count - 1] == other[^1]);
}
