namespace Membership.Explorer.Strategies;

/// <summary>
/// Partial order sampling (POS): the pending event with the lowest random rank runs next, and the other events at its location then get new
/// ranks. Steps of different actors are treated as independent.
/// </summary>
internal sealed class PartialOrderSampling : ExplorationStrategy
{
    private readonly EventIdValueMap _ranks = new();
    private SplitMixRandom _random;

    public override void BeginIteration(ulong seed)
    {
        _random = new SplitMixRandom(seed);
        _ranks.Clear();
        IsFair = false;
    }

    public override int PickNextToRun(ReadOnlySpan<int> ids, ReadOnlySpan<int> locations)
    {
        if (IsFair) return _random.NextBelow(ids.Length);
        var first = 0;
        var lowest = ulong.MaxValue;
        for (var i = 0; i < ids.Length; i++)
        {
            ref var rank = ref _ranks.GetOrAddValue(ids[i], out var isNew);
            if (isNew) rank = _random.Next();
            if (rank >= lowest) continue;
            lowest = rank;
            first = i;
        }
        _ranks.GetOrAddValue(ids[first], out _) = _random.Next();
        if (locations.IsEmpty) return first;
        for (var i = 0; i < ids.Length; i++)
        {
            if (i != first && locations[i] == locations[first]) _ranks.GetOrAddValue(ids[i], out _) = _random.Next();
        }
        return first;
    }

    public override void OnForcedStep(int id, bool isActor) => _ranks.GetOrAddValue(id, out _) = _random.Next();

    public override int ChooseInteger(int exclusiveMax) => _random.NextBelow(exclusiveMax);
}
