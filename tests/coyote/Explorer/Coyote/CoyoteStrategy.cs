using Membership.Explorer.Strategies;
using Microsoft.Coyote.Random;

namespace Membership.Explorer.Coyote;

/// <summary>
/// Adapts a strategy to Coyote's random generator, which supplies the strategy's seed and all data choices. Each schedule choice also calls
/// the generator once, so that Coyote counts the step.
/// </summary>
internal sealed class CoyoteStrategy(Generator generator, ExplorationStrategy inner) : ExplorationStrategy
{
    public override void BeginIteration(ulong seed)
    {
        inner.BeginIteration((ulong)generator.NextInteger(int.MaxValue));
        IsFair = inner.IsFair;
    }

    public override int PickNextToRun(ReadOnlySpan<int> ids, ReadOnlySpan<int> locations)
    {
        generator.NextInteger(1);
        var index = inner.PickNextToRun(ids, locations);
        IsFair = inner.IsFair;
        return index;
    }

    public override void OnForcedStep(int id, bool isActor)
    {
        generator.NextInteger(1);
        inner.OnForcedStep(id, isActor);
        IsFair = inner.IsFair;
    }

    public override int ChooseInteger(int exclusiveMax) => generator.NextInteger(exclusiveMax);

    public override bool ChooseBoolean() => generator.NextBoolean();

    public override bool TrySwitchToFair() => inner.TrySwitchToFair() && base.TrySwitchToFair();

    /// <summary>Excludes thread interruption from test failures, because Coyote interrupts the thread to end an iteration.</summary>
    public override bool IsFailure(Exception thrown) => thrown.GetBaseException() is not ThreadInterruptedException;
}
