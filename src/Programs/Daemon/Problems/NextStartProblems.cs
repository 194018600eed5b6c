namespace Membership.Daemon.Problems;

/// <summary>Detects files with which this node's daemon could not start or rejoin.</summary>
internal static class NextStartProblems
{
    public static IEnumerable<Problem> Detect(ProblemFacts facts)
    {
        var (self, next) = (facts.Self.Name, facts.NextStart);
        if (next.StartError is { } error)
            yield return new Problem(
                ProblemKind.ConfigurationFileError, $"{self}:start", $"The daemon of {self} could not start again: {error}",
                "Correct this before the daemon restarts or the host reboots.")
            { IsObservedLocally = true };
        if ((facts.KeyFileError is { } refused ? $"{refused.File} {refused.Text}" : next.KeyFileFault) is not { } fault) yield break;
        yield return new Problem(
            ProblemKind.ConfigurationFileError, $"{self}:keys",
            facts.ConfigurationState.StartsFromCopy
                ? $"The key file of {self} is unusable, although its daemon would start with the committed keys: {fault}"
                : $"The daemon of {self} could not start or rejoin with its key file: {fault}",
            facts.IsManaged
                ? "Make sure that no tool writes this file. A rotation replaces it, and also a key that others could read."
                : "Repair the file or copy it from another node before the daemon restarts.")
        { SuggestedCommand = facts.IsManaged ? "mbr key rotate" : "", IsObservedLocally = true };
    }
}
