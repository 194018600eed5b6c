namespace Membership.Cli.Import;

/// <summary>One named value of an imported file.</summary>
/// <param name="Origin">Its line, without the value: that may be a secret.</param>
internal sealed record ForeignSetting(OriginalLine Origin, string Name, string Value);

/// <summary>
/// Settings that can be read only by taking them out, so that <see cref="Unused"/> lists exactly what an import has ignored.
/// </summary>
internal sealed class ForeignSettings(IEnumerable<ForeignSetting> settings)
{
    private readonly List<ForeignSetting> _unused = [.. settings];
    private readonly List<string> _conflicts = [];

    /// <summary>The settings that nobody has taken.</summary>
    public IReadOnlyList<ForeignSetting> Unused => _unused;

    /// <summary>Names for which <see cref="Take"/> found different values.</summary>
    public IReadOnlyList<string> Conflicts => _conflicts;

    /// <summary>Takes one setting that may be written under several names. Null: it is absent or empty.</summary>
    public string? Take(params string[] names)
    {
        var found = TakeAll(setting => names.Contains(setting.Name));
        if (found.Exists(setting => setting.Value != found[0].Value))
            _conflicts.Add(string.Join(" and ", found.Select(static setting => setting.Name).Distinct()));
        return found.Count == 0 ? null : found[0].Value;
    }

    /// <summary>Takes all matching settings that have a value, in the order of the file.</summary>
    public List<ForeignSetting> TakeAll(Func<ForeignSetting, bool> matches)
    {
        bool IsTaken(ForeignSetting setting) => setting.Value.Length > 0 && matches(setting);
        var found = _unused.FindAll(IsTaken);
        _unused.RemoveAll(IsTaken);
        return found;
    }
}
