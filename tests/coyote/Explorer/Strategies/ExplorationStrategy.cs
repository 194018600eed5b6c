namespace Membership.Explorer.Strategies;

/// <summary>Makes the choices for a sequence of iterations. Each thread has its own instance.</summary>
internal abstract class ExplorationStrategy
{
    /// <summary>
    /// Whether scheduling is now fair, so that every enabled actor is eventually chosen. Only fair steps count towards the liveness bound.
    /// </summary>
    public bool IsFair { get; protected set; }

    /// <summary>Starts an iteration. Its choices depend only on the seed and on what this instance learned in earlier iterations.</summary>
    public abstract void BeginIteration(ulong seed);

    /// <summary>
    /// Chooses which of at least two ids runs next. <paramref name="locations"/> is empty if <paramref name="ids"/> are actors, and
    /// otherwise holds each event's location.
    /// </summary>
    public abstract int PickNextToRun(ReadOnlySpan<int> ids, ReadOnlySpan<int> locations);

    /// <summary>Notifies the strategy of a step in which only one actor or event was enabled.</summary>
    public virtual void OnForcedStep(int id, bool isActor)
    {
    }

    /// <summary>Chooses a non-negative integer less than <paramref name="exclusiveMax"/>, which is at least 2.</summary>
    public abstract int ChooseInteger(int exclusiveMax);

    /// <summary>Chooses a boolean value.</summary>
    public virtual bool ChooseBoolean() => ChooseInteger(2) == 1;

    /// <summary>Switches to fair scheduling for the rest of the iteration.</summary>
    /// <returns>False if this strategy cannot schedule fairly.</returns>
    public virtual bool TrySwitchToFair()
    {
        IsFair = true;
        return true;
    }

    /// <summary>
    /// Receives a state that the test reported. Returns false to end the iteration, if everything reachable from that state has been
    /// explored.
    /// </summary>
    public virtual bool ShouldContinueFrom(ulong state, int stepsLeft) => true;

    /// <summary>Notifies the strategy that the iteration has ended.</summary>
    public virtual void EndIteration(IterationOutcome outcome)
    {
    }

    /// <summary>Describes how this iteration showed that the test is not deterministic, or null if it did not.</summary>
    public virtual string? NondeterminismEvidence => null;
}
