namespace Membership.Virtual;

/// <summary>What became of the power of machines in a run.</summary>
/// <param name="SwitchedOff">By devices.</param>
/// <param name="Reset">By their watchdogs.</param>
/// <param name="Stuck">Stops that did not end.</param>
public readonly record struct PowerTally(int SwitchedOff, int Reset, int Stuck)
{
    public PowerTally Plus(PowerTally other) => new(SwitchedOff + other.SwitchedOff, Reset + other.Reset, Stuck + other.Stuck);
}
