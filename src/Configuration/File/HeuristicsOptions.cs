namespace Membership.Configuration;

/// <summary>The health check commands (heuristics) that a node runs to determine whether its partition should keep running.</summary>
/// <param name="Commands">
/// The commands, each a program with its arguments, run without a shell. All must exit with 0 for the node to count as well connected.
/// </param>
/// <param name="Timeout">The time limit per command. A command that exceeds it is killed and counts as failed.</param>
public sealed record HeuristicsOptions(IReadOnlyList<IReadOnlyList<string>> Commands, TimeSpan Timeout)
{
    /// <summary>Returns true if both options have the same commands and the same timeout.</summary>
    public bool IsSame(HeuristicsOptions other) =>
        Timeout == other.Timeout && Commands.Count == other.Commands.Count
        && Commands.Zip(other.Commands).All(pair => pair.First.SequenceEqual(pair.Second));
}
