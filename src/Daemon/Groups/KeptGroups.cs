using Membership.Daemon.Ring;

namespace Membership.Daemon.Groups;

/// <summary>Keeps recording a group for a while after a client was disconnected from it, so that the client can read the missed events when it reconnects.</summary>
/// <remarks>Use only on the ring thread, except for <see cref="Any"/>. If more than <see cref="Max"/> groups are retained, the oldest is released first.</remarks>
internal sealed class KeptGroups(GroupHub hub, TimeProvider time)
{
    /// <summary>How long a group stays recorded after a client was disconnected from it.</summary>
    public static readonly TimeSpan KeepFor = TimeSpan.FromSeconds(30);

    /// <summary>The interval between checks for groups whose retention period has expired.</summary>
    public static readonly TimeSpan ReleasePace = TimeSpan.FromSeconds(1);

    /// <summary>The maximum number of groups that are retained at the same time.</summary>
    public const int Max = 256;

    private readonly List<(string Group, long Since)> _kept = [];   // Oldest first.
    private int _count;

    /// <summary>True while at least one group is retained. Can be read on any thread.</summary>
    public bool Any => Volatile.Read(ref _count) > 0;

    /// <summary>Starts or restarts the retention period of a group. Call it while the disconnected client is still subscribed.</summary>
    public void Keep(RingLoop loop, string group)
    {
        if (!hub.Keep(group)) return;
        var at = _kept.FindIndex(kept => kept.Group == group);
        if (at >= 0) _kept.RemoveAt(at);
        else loop.Node.WatchGroup(group);
        _kept.Add((group, time.GetTimestamp()));
        if (_kept.Count > Max) Release(loop, 1);
        Volatile.Write(ref _count, _kept.Count);
    }

    /// <summary>Stops recording the groups whose retention period has expired.</summary>
    public void ReleaseDue(RingLoop loop)
    {
        var due = _kept.FindIndex(kept => time.GetElapsedTime(kept.Since) < KeepFor);
        Release(loop, due < 0 ? _kept.Count : due);
        Volatile.Write(ref _count, _kept.Count);
    }

    private void Release(RingLoop loop, int count)
    {
        foreach (var (group, _) in _kept[..count])
        {
            loop.Node.UnwatchGroup(group);
            hub.Release(group);
        }
        _kept.RemoveRange(0, count);
    }
}
