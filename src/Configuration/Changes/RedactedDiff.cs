using Membership.Configuration;
using Membership.Settings;

namespace Membership.Changes;

/// <summary>Compares two configuration files for display.</summary>
public static class RedactedDiff
{
    /// <summary>Returns the changed lines without their secrets. A line in which only a secret changed is still listed.</summary>
    /// <remarks>Lines must end with LF. The version stamp is left out.</remarks>
    public static IReadOnlyList<LineChange> Compare(string before, string after) =>
        HideSecrets(LineChange.DiffMinimal(before, after).Where(static line => VersionStamp.Parse(line.Text) is null), before, after);

    /// <summary>Replaces the text of the changed lines by that of the redacted files.</summary>
    public static IReadOnlyList<LineChange> HideSecrets(IEnumerable<LineChange> changes, string before, string after)
    {
        var (oldLines, newLines) = (RedactLines(before), RedactLines(after));
        return [.. changes.Select(line => line with { Text = (line.IsAdded ? newLines : oldLines)[line.Number - 1].TrimEnd('\r') })];
    }

    private static string[] RedactLines(string file) => (SecretRedactor.RedactFile(file) ?? SecretRedactor.HideLines(file)).Split('\n');
}
