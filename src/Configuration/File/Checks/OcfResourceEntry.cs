using Membership.ResourceTypes;
using Membership.Settings.Agents;
using static Membership.Configuration.YamlLookup;

namespace Membership.Configuration;

/// <summary>The YAML of one <c>ocf</c> resource in a valid file, from which findings take their source locations.</summary>
/// <param name="Path">The key path, such as <c>resources[2]</c>.</param>
internal sealed record OcfResourceEntry(YamlMap Map, string Path, string Name, OcfAgentName Agent)
{
    public static List<OcfResourceEntry> ReadAll(YamlNode? file)
    {
        List<OcfResourceEntry> entries = [];
        foreach (var (index, item) in ((Find(file, "resources") as YamlList)?.Items ?? []).Index())
        {
            if (item is YamlMap map && Find(map, "type") is YamlScalar type
                && ResourceDescriptor.Named(type.Text) is ResourceDescriptor<OcfSettings> && Find(map, "name") is YamlScalar name
                && Find(map, "agent") is YamlScalar text && OcfAgentName.TryParse(text.Text, out var agent))
                entries.Add(new OcfResourceEntry(map, $"resources[{index}]", name.Text, agent));
        }
        return entries;
    }

    /// <summary>False if the operator has declared that the agent's own checks are wrong.</summary>
    public bool IsValidated => Find(Map, "validate") is not YamlScalar { Flag: false };

    public bool Has(string key) => Find(Map, key) is not null;

    public YamlNode LocationOf(string key) => Find(Map, key) ?? Map;

    /// <summary>Returns the entries of <c>parameters</c> or <c>secret_files</c>, each with its key path.</summary>
    public IEnumerable<(YamlScalar Name, YamlScalar Value, string Path)> ReadValues(string key)
    {
        foreach (var (name, value) in (Find(Map, key) as YamlMap)?.Entries ?? [])
        {
            if (value is YamlScalar scalar) yield return (name, scalar, $"{Path}.{key}.{Printable.Escape(name.Text)}");
        }
    }
}
