namespace Membership.Client.Replicas;

/// <summary>Finds the replicas that are far slower than the others, and decides when they may return to the list (R11).</summary>
/// <remarks>
/// A replica's score rises in a round in which it holds up the commits, and falls as much in any other. It therefore grows only while the
/// commits wait for that replica more than half of the time.
/// </remarks>
internal sealed class LagMonitor(ReplicaId self)
{
    private const int SlowScore = 16;

    /// <summary>With so many commits in a tick, some replica is the last to confirm, but none is slow.</summary>
    private const int BriskCommits = 4;
    private const int DelayRoundsMin = 20;
    private const int DelayRoundsMax = 1200;

    /// <summary>The time on the list after which a replica's delay starts over.</summary>
    private const int PardonTicks = 2400;

    /// <summary>The same for a replica that has only paused. Pauses that are further apart hold up the writers little.</summary>
    private const int PausePardonTicks = 40;

    private readonly Dictionary<ReplicaId, int> _scores = [];
    private Dictionary<ReplicaId, (Laggard Entry, bool IsListed, long Since)> _laggards = [];
    private ReplicaId[] _suspects = [];
    private long _ticks;
    private long _countAtTick;

    public void OnFollowing(ReplicaRecord record) => _laggards = record.Laggards.ToDictionary(
        static laggard => laggard.Id,
        laggard => _laggards.TryGetValue(laggard.Id, out var known) && (known.Entry, known.IsListed) == (laggard, record.Lists(laggard.Id))
            ? known
            : (laggard, record.Lists(laggard.Id), _ticks));

    /// <summary>Notes which replicas are behind. Returns whether any is, so that a round must follow.</summary>
    public bool OnTick(ReplicaLog log, bool isEstablished, long commits)
    {
        _ticks++;
        foreach (var (id, score) in _scores.ToList())
        {
            if (score > 1) _scores[id] = score - 1;
            else _scores.Remove(id);
        }
        _suspects = isEstablished ? [.. FindAwaited(log, commits).Concat(FindStillBehind(log))] : [];
        _countAtTick = log.Count;
        return _suspects.Length > 0;
    }

    /// <summary>Counts the last tick against its suspects. A stalled ring has no rounds, so it counts against nobody.</summary>
    public void OnRound()
    {
        foreach (var id in _suspects) _scores[id] = Math.Min(_scores.GetValueOrDefault(id) + 2, SlowScore + 2);
        _suspects = [];
    }

    /// <summary>Returns the slow replicas that a list can spare.</summary>
    public IEnumerable<ReplicaEntry> FindSlow(IReadOnlyList<ReplicaEntry> list) =>
        list.Where(replica => IsSlow(replica.Id)).Take(list.Count - GetNeeded(list));

    /// <summary>Whether a replica may join a list. One that lacks replicas takes any, because a slow copy is better than none.</summary>
    public bool MayReturn(ReplicaId id, IReadOnlyList<ReplicaEntry> list) =>
        !_laggards.TryGetValue(id, out var laggard) || laggard.Entry.DelayRounds == 0 || list.Count < GetNeeded(list)
        || (_ticks - laggard.Since >= laggard.Entry.DelayRounds && !_scores.ContainsKey(id));

    /// <summary>Returns the laggards of the next record. An isolated pause is only noted, and costs the replica no delay.</summary>
    public Laggard[] Update(ReplicaRecord record, IEnumerable<ReplicaEntry> dropped, ReplicaRoster roster)
    {
        var earlier = record.Laggards.Where(laggard => !HasBeenListedFor(laggard.Id, PardonTicks)).ToList();
        return
        [
            .. dropped.Select(replica => new Laggard(replica.Id, GetDelay(replica.Id))).Concat(earlier)
                .Where(laggard => roster.IsConnected(laggard.Id)).DistinctBy(static laggard => laggard.Id).Take(ReplicaRecord.LaggardsMax),
        ];

        int GetDelay(ReplicaId id) =>
            earlier.FindIndex(laggard => laggard.Id == id) is >= 0 and var index && (IsSlow(id) || !HasBeenListedFor(id, PausePardonTicks))
                ? Math.Clamp(2 * earlier[index].DelayRounds, DelayRoundsMin, DelayRoundsMax)
                : IsSlow(id) ? DelayRoundsMin : 0;
    }

    private static int GetNeeded(IReadOnlyList<ReplicaEntry> list) =>
        list.Select(static replica => replica.Minimum).Append(2).Max();

    private bool IsSlow(ReplicaId id) => _scores.GetValueOrDefault(id) >= SlowScore;

    private bool HasBeenListedFor(ReplicaId id, int ticks) =>
        _laggards.TryGetValue(id, out var laggard) && laggard.IsListed && _ticks - laggard.Since >= ticks;

    private IEnumerable<ReplicaId> FindAwaited(ReplicaLog log, long commits)
    {
        var listed = log.Record.Replicas;
        if (log.Committed == log.Count || commits >= BriskCommits || listed.Length <= GetNeeded(listed)) return [];
        long? enough = listed.Select(replica => log.GetConfirmed(replica.Id)).OrderDescending().ElementAt(GetNeeded(listed) - 1);
        return listed.Select(static replica => replica.Id).Where(id => id != self && log.GetConfirmed(id) < enough);
    }

    private IEnumerable<ReplicaId> FindStillBehind(ReplicaLog log) => log.Record.Laggards.Select(static laggard => laggard.Id)
        .Where(id => log.Record.IsTooSlow(id) && log.GetConfirmed(id) < _countAtTick);
}
