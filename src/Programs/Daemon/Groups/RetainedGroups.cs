using Membership.Daemon.Ring;

namespace Membership.Daemon.Groups;

/// <summary>
/// Keeps recording a group for a while after a client was disconnected from it, so that the client can read the missed events when it
/// reconnects.
/// </summary>
/// <remarks>
/// Use only on the ring thread, except for <see cref="Any"/>. If more than <see cref="RetainedGroupsMax"/> groups are retained, the oldest
/// is released first.
/// </remarks>
internal sealed class RetainedGroups(GroupEventRouter router, TimeProvider time)
{
    /// <summary>How long a group stays recorded after a client was disconnected from it.</summary>
    public static readonly TimeSpan RetentionPeriod = TimeSpan.FromSeconds(30);

    /// <summary>The interval between checks for groups whose retention period has expired.</summary>
    public static readonly TimeSpan ExpiryCheckInterval = TimeSpan.FromSeconds(1);

    /// <summary>The maximum number of groups that are retained at the same time.</summary>
    public const int RetainedGroupsMax = 256;

    private readonly List<(string Group, long Since)> _retained = [];   // Oldest first.
    private int _count;

    /// <summary>True while at least one group is retained. Can be read on any thread.</summary>
    public bool Any => Volatile.Read(ref _count) > 0;

    /// <summary>Starts or restarts the retention period of a group. Call it while the disconnected client is still subscribed.</summary>
    public void Retain(RingLoop loop, string group)
    {
        if (!router.TryRetainRecording(group)) return;
        var at = _retained.FindIndex(retained => retained.Group == group);
        if (at >= 0) _retained.RemoveAt(at);
        else loop.Node.WatchGroup(group);
        _retained.Add((group, time.GetTimestamp()));
        if (_retained.Count > RetainedGroupsMax) ReleaseOldest(loop, 1);
        Volatile.Write(ref _count, _retained.Count);
    }

    /// <summary>Stops recording the groups whose retention period has expired.</summary>
    public void ReleaseExpired(RingLoop loop)
    {
        var due = _retained.FindIndex(retained => time.GetElapsedTime(retained.Since) < RetentionPeriod);
        ReleaseOldest(loop, due < 0 ? _retained.Count : due);
        Volatile.Write(ref _count, _retained.Count);
    }

    private void ReleaseOldest(RingLoop loop, int count)
    {
        foreach (var (group, _) in _retained[..count])
        {
            loop.Node.UnwatchGroup(group);
            router.ReleaseRecording(group);
        }
        _retained.RemoveRange(0, count);
    }
}
