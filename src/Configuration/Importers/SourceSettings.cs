namespace Membership.Import;

/// <summary>A named setting in an imported file.</summary>
/// <param name="Origin">The source line, with the value omitted because it may be a secret.</param>
internal sealed record SourceSetting(ImportSourceLine Origin, string Name, string Value);

/// <summary>
/// A set of imported settings in which reading a setting consumes it, so that <see cref="Unused"/> lists exactly what the import ignored.
/// </summary>
internal sealed class SourceSettings(IEnumerable<SourceSetting> settings)
{
    private readonly List<SourceSetting> _unused = [.. settings];
    private readonly List<string> _conflicts = [];

    /// <summary>The settings that have not been consumed.</summary>
    public IReadOnlyList<SourceSetting> Unused => _unused;

    /// <summary>The names of the settings for which <see cref="Consume"/> found conflicting values.</summary>
    public IReadOnlyList<string> Conflicts => _conflicts;

    /// <summary>Consumes a setting that may appear under several names. Returns its value, or null if it is absent or empty.</summary>
    public string? Consume(params string[] names)
    {
        var found = ConsumeAll(setting => names.Contains(setting.Name));
        if (found.Exists(setting => setting.Value != found[0].Value))
            _conflicts.Add(string.Join(" and ", found.Select(static setting => setting.Name).Distinct()));
        return found.Count == 0 ? null : found[0].Value;
    }

    /// <summary>Consumes and returns all matching settings that have a value, in file order.</summary>
    public List<SourceSetting> ConsumeAll(Func<SourceSetting, bool> matches)
    {
        bool IsTaken(SourceSetting setting) => setting.Value.Length > 0 && matches(setting);
        var found = _unused.FindAll(IsTaken);
        _unused.RemoveAll(IsTaken);
        return found;
    }
}
