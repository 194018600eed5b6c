namespace Membership.Explorer.Strategies;

/// <summary>A fair strategy that makes every choice uniformly at random.</summary>
internal sealed class RandomWalk : ExplorationStrategy
{
    private SplitMixRandom _random;

    public override void BeginIteration(ulong seed)
    {
        _random = new SplitMixRandom(seed);
        IsFair = true;
    }

    public override int PickNextToRun(ReadOnlySpan<int> ids, ReadOnlySpan<int> locations) => _random.NextBelow(ids.Length);

    public override int ChooseInteger(int exclusiveMax) => _random.NextBelow(exclusiveMax);
}
