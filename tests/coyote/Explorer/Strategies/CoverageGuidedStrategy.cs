namespace Membership.Explorer.Strategies;

/// <summary>
/// Stores prefixes of earlier runs for coverage-guided search. Each prefix ends at the last new state that its run reached. Each thread has
/// its own corpus.
/// </summary>
internal sealed class TracePrefixCorpus
{
    /// <summary>The maximum number of stored prefixes. In a full corpus, a new prefix replaces a random one.</summary>
    public const int PrefixesMax = 256;

    /// <summary>The number of prefixes that are sampled at random for each selection. The least used of them is selected.</summary>
    private const int SampleSize = 3;

    private readonly List<RecordedChoice[]> _prefixes = [];
    private readonly int[] _useCounts = new int[PrefixesMax];
    private SplitMixRandom _random = new(0);

    public int Count => _prefixes.Count;

    public void Add(ReadOnlySpan<RecordedChoice> run)
    {
        if (run.IsEmpty) return;
        var at = _prefixes.Count < PrefixesMax ? _prefixes.Count : _random.NextBelow(PrefixesMax);
        if (at == _prefixes.Count) _prefixes.Add(run.ToArray());
        else _prefixes[at] = run.ToArray();
        _useCounts[at] = 0;
    }

    public ReadOnlySpan<RecordedChoice> SelectPrefix(ref SplitMixRandom random)
    {
        var leastUsed = random.NextBelow(_prefixes.Count);
        for (var i = 1; i < SampleSize; i++)
        {
            var other = random.NextBelow(_prefixes.Count);
            if (_useCounts[other] < _useCounts[leastUsed]) leastUsed = other;
        }
        _useCounts[leastUsed]++;
        return _prefixes[leastUsed];
    }
}

/// <summary>
/// Replays a prefix of an earlier run that reached new states, and then continues at random. Sometimes the prefix is mutated first, by
/// truncating it, splicing it with another, swapping two adjacent choices or changing one choice.
/// </summary>
internal sealed class CoverageGuidedStrategy(TracePrefixCorpus corpus) : ExplorationStrategy
{
    /// <summary>
    /// One in this many iterations is a plain random walk, to reach behaviour that no mutation of an earlier run would find.
    /// </summary>
    private const int RandomWalkOneIn = 8;

    /// <summary>One in this many prefixes is mutated before it is replayed.</summary>
    private const int MutationOneIn = 4;

    private readonly TracePlayer _player = new();
    private RecordedChoice[] _prefix = new RecordedChoice[256];
    private int _length;

    public override void BeginIteration(ulong seed)
    {
        var random = new SplitMixRandom(SplitMixRandom.Mix(seed));
        _length = 0;
        if (corpus.Count > 0 && random.NextBelow(RandomWalkOneIn) > 0)
        {
            Copy(corpus.SelectPrefix(ref random), 0);
            _length = random.NextBelow(_length + 1);
            if (_length > 0 && random.NextBelow(MutationOneIn) == 0) MutatePrefix(ref random);
        }
        _player.Load(_prefix.AsSpan(0, _length), isLoose: true, endsFair: true);
        _player.BeginIteration(seed);
        IsFair = _player.IsFair;
    }

    public override int PickNextToRun(ReadOnlySpan<int> ids, ReadOnlySpan<int> locations)
    {
        var index = _player.PickNextToRun(ids, locations);
        IsFair = _player.IsFair;
        return index;
    }

    public override void OnForcedStep(int id, bool isActor)
    {
        _player.OnForcedStep(id, isActor);
        IsFair = _player.IsFair;
    }

    public override int ChooseInteger(int exclusiveMax) => _player.ChooseInteger(exclusiveMax);

    public override bool ChooseBoolean() => _player.ChooseBoolean();

    public override bool TrySwitchToFair() => _player.TrySwitchToFair() && base.TrySwitchToFair();

    private void MutatePrefix(ref SplitMixRandom random)
    {
        var at = random.NextBelow(_length);
        switch (random.NextBelow(4))
        {
            case 0:
                _length = at;
                break;
            case 1:
                var other = corpus.SelectPrefix(ref random);
                Copy(other[random.NextBelow(other.Length)..], at);
                break;
            case 2 when at > 0:
                (_prefix[at], _prefix[at - 1]) = (_prefix[at - 1], _prefix[at]);
                break;
            default:
                if (_prefix[at].OptionCount > 0) _prefix[at] = _prefix[at].WithValue(random.NextBelow(_prefix[at].OptionCount));
                break;
        }
    }

    private void Copy(ReadOnlySpan<RecordedChoice> run, int to)
    {
        run = run[..Math.Min(run.Length, ScheduleTrace.DecisionsMax - to)];
        if (_prefix.Length < to + run.Length) Array.Resize(ref _prefix, (to + run.Length) * 2);
        run.CopyTo(_prefix.AsSpan(to));
        _length = to + run.Length;
    }
}
