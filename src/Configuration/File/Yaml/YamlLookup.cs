namespace Membership.Configuration;

/// <summary>Finds source locations in a file that has already been validated.</summary>
public static class YamlLookup
{
    /// <summary>Returns the value of a key, or null if the node is not a map or lacks the key.</summary>
    public static YamlNode? Find(YamlNode? map, string key) =>
        (map as YamlMap)?.Entries.FirstOrDefault(each => each.Key.Text == key)?.Value;
}
