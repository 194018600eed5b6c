namespace Membership.Configuration;

/// <summary>Checks a file and prints the result, for <c>mbr config check</c> and <c>membershipd --check-config</c>.</summary>
/// <param name="File">The path as the operator gave it.</param>
/// <param name="Node">The node that the file must contain, or null.</param>
public sealed record ConfigurationCheckPrinter(string File, string? Node)
{
    /// <summary>True to print every effective value of a valid file.</summary>
    public bool ShowsEffectiveValues { get; init; }

    /// <summary>True to print one JSON object, which includes the errors, to the standard output.</summary>
    public bool IsJson { get; init; }

    /// <summary>Returns true if the file is valid.</summary>
    public async Task<bool> RunAsync(TextWriter output, TextWriter errors)
    {
        var result = await ConfigurationCheck.CheckFileAsync(File, Node);
        if (!ShowsEffectiveValues) result = RefuseUnsafe(result);
        if (IsJson && !result.IsUnreadable)
            output.WriteLine(EffectiveConfiguration.FormatCheckResultJson(
                File, result, Node ?? LocalNodeDetector.Detect(result.Configuration?.Nodes ?? [])?.Name, ShowsEffectiveValues));
        else PrintText(result, output, errors);
        return result.Errors.Count == 0;
    }

    // A daemon starts with such a file, so that an upgrade or a restart stops no service. No new cluster should be built from it.
    private static ConfigurationResult RefuseUnsafe(ConfigurationResult result)
    {
        var isRefused = result.Warnings.ToLookup(static each => each.Kind.Harm.Origin == HarmOrigin.Refused);
        return isRefused.Contains(true) ? new(null, [.. result.Errors, .. isRefused[true]], [.. isRefused[false]]) : result;
    }

    private void PrintText(ConfigurationResult result, TextWriter output, TextWriter errors)
    {
        foreach (var error in result.Errors) errors.WriteLine(error);
        foreach (var warning in result.Warnings) errors.WriteLine($"{warning} (warning)");
        if (result.Configuration is not { } valid) return;
        if (ShowsEffectiveValues) output.Write(EffectiveConfiguration.Format(valid));
        else
            output.WriteLine(
                $"{File}: valid: cluster {valid.ClusterName}, {Plural.Format(valid.Nodes.Count, "node")}, timing {valid.Timing.Profile}");
        if (!ShowsEffectiveValues && ShortOutageNote.Create(valid, static _ => true) is { } note) output.WriteLine($"note: {note}");
    }
}
