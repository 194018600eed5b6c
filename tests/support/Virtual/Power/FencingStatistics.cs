namespace Membership.Virtual;

/// <summary>Counters of fencing activity in one run.</summary>
/// <param name="SwitchedOff">How many times fence devices powered a host off.</param>
/// <param name="Reset">How many times a watchdog reset a host.</param>
/// <param name="Stuck">How many resource stops hung.</param>
public readonly record struct FencingStatistics(int SwitchedOff, int Reset, int Stuck)
{
    public FencingStatistics Plus(FencingStatistics other) => new(SwitchedOff + other.SwitchedOff, Reset + other.Reset, Stuck + other.Stuck);
}
