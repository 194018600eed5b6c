namespace Membership.Explorer;

/// <summary>Tracks which liveness monitors are hot in the current iteration, and the fair step at which each became hot.</summary>
internal sealed class LivenessMonitors
{
    private const int NotHot = -1;

    private string[] _names = new string[8];
    private int[] _hotSince = new int[8];
    private int _count;

    /// <summary>The number of hot monitors.</summary>
    public int HotCount { get; private set; }

    /// <summary>The fair step at which the oldest hot monitor became hot, or <see cref="int.MaxValue"/> if no monitor is hot.</summary>
    public int OldestHotSince { get; private set; } = int.MaxValue;

    /// <summary>A hash of the set of hot monitors.</summary>
    public ulong HotMonitorsHash { get; private set; }

    public void Clear()
    {
        _count = 0;
        HotCount = 0;
        OldestHotSince = int.MaxValue;
        HotMonitorsHash = 0;
    }

    public void MarkHot(string name, int fairSteps)
    {
        ref var since = ref GetHotSince(name);
        if (since != NotHot) return;
        since = fairSteps;
        HotCount++;
        OldestHotSince = Math.Min(OldestHotSince, fairSteps);
        HotMonitorsHash ^= HashName(name);
    }

    public void MarkCold(string name)
    {
        ref var since = ref GetHotSince(name);
        if (since == NotHot) return;
        since = NotHot;
        HotCount--;
        HotMonitorsHash ^= HashName(name);
        OldestHotSince = int.MaxValue;
        for (var i = 0; i < _count; i++)
        {
            if (_hotSince[i] != NotHot) OldestHotSince = Math.Min(OldestHotSince, _hotSince[i]);
        }
    }

    /// <summary>Returns the name of the monitor that has been hot for the longest time.</summary>
    public string FindOldestHot()
    {
        for (var i = 0; i < _count; i++)
        {
            if (_hotSince[i] == OldestHotSince) return _names[i];
        }
        return "nothing";
    }

    private ref int GetHotSince(string name)
    {
        for (var i = 0; i < _count; i++)
        {
            if (ReferenceEquals(_names[i], name) || _names[i] == name) return ref _hotSince[i];
        }
        if (_count == _names.Length)
        {
            Array.Resize(ref _names, _count * 2);
            Array.Resize(ref _hotSince, _count * 2);
        }
        _names[_count] = name;
        _hotSince[_count] = NotHot;
        return ref _hotSince[_count++];
    }

    /// <summary>Hashes a monitor's name. The hash must be the same in every process, because it affects which states are pruned.</summary>
    private static ulong HashName(string name)
    {
        var key = 0UL;
        foreach (var letter in name) key = SplitMixRandom.Mix(key ^ letter);
        return key;
    }
}
