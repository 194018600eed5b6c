namespace Membership.Explorer.Strategies;

/// <summary>A fair strategy that makes every choice uniformly at random.</summary>
internal sealed class RandomWalk : Strategy
{
    private SplitMix _random;

    public override void Begin(ulong seed)
    {
        _random = new SplitMix(seed);
        IsFair = true;
    }

    public override int Pick(ReadOnlySpan<int> ids, ReadOnlySpan<int> locations) => _random.NextBelow(ids.Length);

    public override int ChooseInteger(int exclusiveMax) => _random.NextBelow(exclusiveMax);
}
