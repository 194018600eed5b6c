namespace Membership.Explorer.Strategies;

/// <summary>
/// Runs the enabled id with the lowest rank. At a few change points, chosen at random in advance, that id is first demoted behind all
/// others. PCT and delay bounding differ in their initial ranks.
/// </summary>
internal abstract class RankStrategy : ExplorationStrategy
{
    /// <summary>The start of the range of ranks that is reserved for demoted ids.</summary>
    private const ulong DemotedRankBase = 1UL << 63;

    private readonly int[] _changePoints;
    private readonly int _expectedChoices;
    private readonly EventIdValueMap _ranks = new();
    private SplitMixRandom _random;
    private int _choices;
    private int _nextChange;
    private ulong _lastDemotedRank;

    /// <param name="changePointCount">The number of change points, each of which demotes one id.</param>
    /// <param name="expectedChoices">The expected number of schedule choices. All change points lie below this number.</param>
    protected RankStrategy(int changePointCount, int expectedChoices)
    {
        _changePoints = new int[changePointCount];
        _expectedChoices = Math.Max(1, expectedChoices);
    }

    public override void BeginIteration(ulong seed)
    {
        _random = new SplitMixRandom(seed);
        _ranks.Clear();
        _choices = 0;
        _nextChange = 0;
        _lastDemotedRank = DemotedRankBase;
        IsFair = false;
        for (var i = 0; i < _changePoints.Length; i++) _changePoints[i] = _random.NextBelow(_expectedChoices);
        Array.Sort(_changePoints);
    }

    public override int PickNextToRun(ReadOnlySpan<int> ids, ReadOnlySpan<int> locations)
    {
        if (IsFair) return _random.NextBelow(ids.Length);
        var first = FindLowestRank(ids);
        for (; _nextChange < _changePoints.Length && _changePoints[_nextChange] == _choices; _nextChange++)
        {
            _ranks.GetOrAddValue(ids[first], out _) = ++_lastDemotedRank;
            first = FindLowestRank(ids);
        }
        _choices++;
        return first;
    }

    public override int ChooseInteger(int exclusiveMax) => _random.NextBelow(exclusiveMax);

    protected abstract ulong GetInitialRank(ref SplitMixRandom random);

    private int FindLowestRank(ReadOnlySpan<int> ids)
    {
        var first = 0;
        var lowest = ulong.MaxValue;
        for (var i = 0; i < ids.Length; i++)
        {
            ref var rank = ref _ranks.GetOrAddValue(ids[i], out var isNew);
            if (isNew) rank = GetInitialRank(ref _random) & ~DemotedRankBase;
            if (rank >= lowest) continue;
            lowest = rank;
            first = i;
        }
        return first;
    }
}

/// <summary>Probabilistic concurrency testing (PCT): random initial ranks, and depth - 1 change points.</summary>
internal sealed class PctStrategy(int depth, int expectedChoices) : RankStrategy(Math.Max(0, depth - 1), expectedChoices)
{
    protected override ulong GetInitialRank(ref SplitMixRandom random) => random.Next();
}

/// <summary>Delay bounding: all initial ranks are equal, so the first enabled id runs. Each delay is one change point.</summary>
internal sealed class DelayStrategy(int delays, int expectedChoices) : RankStrategy(delays, expectedChoices)
{
    protected override ulong GetInitialRank(ref SplitMixRandom random) => 0;
}
