using Membership.V1;

namespace Membership.Client;

/// <summary>Names the locks of sharded work, and computes an instance's share from their holders.</summary>
/// <remarks>
/// Each instance holds a lock of its own, whose fencing token gives its age. Older instances get the remainder of an uneven division, so a
/// join never enlarges another instance's share and a departure never reduces it. Only the shards' locks provide mutual exclusion within
/// one count. An instance runs shards only if all older ones have its count, which keeps counts apart.
/// </remarks>
internal sealed class ShardLayout(string name, int count)
{
    public const string LockPrefix = "@shard/";

    public string Name => name;

    public int Count => count;

    /// <summary>The common beginning of all lock names.</summary>
    public string Prefix { get; } = $"{LockPrefix}{name}/";

    public string InstancePrefix => $"{Prefix}instance-of-";

    public static bool IsCurrent(ListLocksResponse list) => list is { Quorate: true, Recovering: false, UnlistedLeases: 0 };

    public static bool HasAnnounced(LockStatus instance, string state) =>
        ServiceNames.DecodeValue(instance.Holders[0].Token, instance.Value.Span) == state;

    /// <summary>The name includes the count, because a checkpoint from another count describes other keys.</summary>
    public string GetShardLock(int index) => $"{Prefix}{index}-of-{count}";

    public string GetInstanceLock(string id) => $"{InstancePrefix}{count}/{id}";

    public IEnumerable<LockStatus> ListInstancesOfOtherCounts(ListLocksResponse list) =>
        ListInstances(list).Where(instance => !HasSameCount(instance));

    /// <summary>Returns whether an older instance has another shard count, so that its shards overlap with this instance's.</summary>
    public bool HasCountConflict(ListLocksResponse list, string instanceLock) =>
        IsCurrent(list) && ListInstances(list).SkipWhile(HasSameCount).Any(instance => instance.Name == instanceLock);

    /// <summary>Returns the shards that an instance should run, or null if the list is not current or lacks the instance.</summary>
    public HashSet<int>? Assign(ListLocksResponse list, string instanceLock)
    {
        if (!IsCurrent(list)) return null;
        var instances = ListInstances(list).TakeWhile(HasSameCount).Where(IsLive).DistinctBy(GetHolder).ToList();
        if (!instances.Exists(instance => instance.Name == instanceLock)) return null;
        if (!instances.TrueForAll(IsFailing)) instances.RemoveAll(IsFailing);
        var own = instances.FindIndex(instance => instance.Name == instanceLock);
        if (own < 0) return [];

        var holders = list.Locks.ToDictionary(static status => status.Name, GetHolder);
        var held = Enumerable.Range(0, count).ToLookup(shard => holders.GetValueOrDefault(GetShardLock(shard)));
        var sizes = instances.Select((_, age) => (count / instances.Count) + (age < count % instances.Count ? 1 : 0)).ToList();
        var kept = instances.Select((instance, age) => held[GetHolder(instance)].Take(sizes[age]).ToList()).ToList();
        var free = Enumerable.Range(0, count).Except(kept.SelectMany(static shards => shards));
        var takenByOlder = Enumerable.Range(0, own).Sum(age => sizes[age] - kept[age].Count);
        return [.. kept[own].Concat(free.Skip(takenByOlder)).Take(sizes[own])];
    }

    private static bool IsLive(LockStatus instance) => instance.Holders is [{ Lost: false } or { Reserved: true }]
        && !HasAnnounced(instance, ShardAvailability.Leaving);

    private static bool IsFailing(LockStatus instance) => HasAnnounced(instance, ShardAvailability.Failing);

    /// <summary>A restarted daemon can give the number of a lost session to another.</summary>
    private static (uint Node, uint Session, bool Lost)? GetHolder(LockStatus status) =>
        status.Holders is [var one] ? (one.Node, one.Session, one.Lost) : null;

    private bool HasSameCount(LockStatus instance) => instance.Name.StartsWith(GetInstanceLock(""), StringComparison.Ordinal);

    /// <summary>A shared holder is a <see cref="ShardCountGate"/> that reads the last value of an instance.</summary>
    private IOrderedEnumerable<LockStatus> ListInstances(ListLocksResponse list) => list.Locks
        .Where(status => status.Holders is [{ Mode: LockMode.Exclusive }])
        .Where(status => status.Name.StartsWith(InstancePrefix, StringComparison.Ordinal))
        .OrderBy(static status => status.Holders[0].Token);
}
