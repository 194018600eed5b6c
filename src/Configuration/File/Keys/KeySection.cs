namespace Membership.Configuration;

/// <summary>A map of the configuration file that has fixed keys.</summary>
/// <param name="name">The name of the map in the JSON Schema. For the keys of a resource type, the name of the type.</param>
/// <param name="entries">The keys and the derived values, in the order in which they are listed.</param>
internal sealed class KeySection(string name, IReadOnlyList<ConfigurationKey> entries)
{
    public string Name => name;

    public IReadOnlyList<ConfigurationKey> Entries => entries;

    /// <summary>The keys that the file may set.</summary>
    public IEnumerable<ConfigurationKey> Keys => entries.Where(static key => !key.IsDerived);

    /// <summary>For a resource type: what such a resource is, in Markdown.</summary>
    public string? Summary { get; init; }

    /// <summary>Valid content as JSON, which editors offer and the tests vary. A map with required keys needs one.</summary>
    public string? Example { get; init; }

    /// <summary>For a resource type: the keys of all resources that this type requires.</summary>
    public IReadOnlyList<string> AlsoRequires { get; init; } = [];

    /// <summary>Describes all keys that are not listed. Null if those are errors.</summary>
    public ConfigurationKey? OtherKeys { get; init; }

    public ConfigurationKey? Find(string key) => Keys.FirstOrDefault(each => each.Name == key);
}
