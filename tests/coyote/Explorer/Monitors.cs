namespace Membership.Explorer;

/// <summary>Tracks which liveness monitors are hot in the current iteration, and the fair step at which each became hot.</summary>
internal sealed class Monitors
{
    private const int NotOwed = -1;

    private string[] _names = new string[8];
    private int[] _since = new int[8];
    private int _count;

    /// <summary>The number of hot monitors.</summary>
    public int Owed { get; private set; }

    /// <summary>The fair step at which the oldest hot monitor became hot, or <see cref="int.MaxValue"/> if no monitor is hot.</summary>
    public int OldestSince { get; private set; } = int.MaxValue;

    /// <summary>A hash of the set of hot monitors.</summary>
    public ulong Fingerprint { get; private set; }

    public void Clear()
    {
        _count = 0;
        Owed = 0;
        OldestSince = int.MaxValue;
        Fingerprint = 0;
    }

    public void Hot(string name, int fairSteps)
    {
        ref var since = ref Since(name);
        if (since != NotOwed) return;
        since = fairSteps;
        Owed++;
        OldestSince = Math.Min(OldestSince, fairSteps);
        Fingerprint ^= KeyOf(name);
    }

    public void Cold(string name)
    {
        ref var since = ref Since(name);
        if (since == NotOwed) return;
        since = NotOwed;
        Owed--;
        Fingerprint ^= KeyOf(name);
        OldestSince = int.MaxValue;
        for (var i = 0; i < _count; i++)
        {
            if (_since[i] != NotOwed) OldestSince = Math.Min(OldestSince, _since[i]);
        }
    }

    /// <summary>Returns the name of the monitor that has been hot for the longest time.</summary>
    public string Oldest()
    {
        for (var i = 0; i < _count; i++)
        {
            if (_since[i] == OldestSince) return _names[i];
        }
        return "nothing";
    }

    private ref int Since(string name)
    {
        for (var i = 0; i < _count; i++)
        {
            if (ReferenceEquals(_names[i], name) || _names[i] == name) return ref _since[i];
        }
        if (_count == _names.Length)
        {
            Array.Resize(ref _names, _count * 2);
            Array.Resize(ref _since, _count * 2);
        }
        _names[_count] = name;
        _since[_count] = NotOwed;
        return ref _since[_count++];
    }

    /// <summary>Hashes a monitor's name. The hash must be the same in every process, because it affects which states are pruned.</summary>
    private static ulong KeyOf(string name)
    {
        var key = 0UL;
        foreach (var letter in name) key = SplitMix.Mix(key ^ letter);
        return key;
    }
}
