namespace Membership.Configuration;

/// <summary>Finds the reader for each resource of one file, and reports the keys that belong to other types.</summary>
internal sealed class ResourceTypeSelector
{
    private readonly ResourceReader[] _readers = RegisteredReaders.Create();

    /// <summary>The keys that at least one type has.</summary>
    public static IReadOnlyList<string> AllKeys { get; } =
        [.. ResourceKeys.Types.SelectMany(static type => type.Keys).Select(static key => key.Name).Distinct()];

    /// <summary>Returns the reader for the resource's type, and adds that type's keys to the map. Null after an error.</summary>
    public ResourceReader? Select(YamlMapBinder map)
    {
        if (map.Find("type") is null)
            map.Require("type", $"Set type to {YamlMapBinder.JoinWithOr(_readers.Select(static each => each.Keys.Name))}.");
        var type = map.ReadWord("type");
        if (Array.Find(_readers, each => each.Keys.Name == type) is not { } reader) return null;
        map.Sections.Add(reader.Keys);
        foreach (var key in AllKeys.Where(key => map.Find(key) is not null && reader.Keys.Find(key) is null))
        {
            var others = YamlMapBinder.JoinWithOr(from each in _readers where each.Keys.Find(key) is not null select each.Keys.Name);
            var remedy = reader.AdviseOn(key) ?? $"Delete it, or set type: {others}.";
            map.AddError(key, $"is valid only for type {others}, not for {type}. {remedy}");
        }

        return reader;
    }

    /// <inheritdoc cref="ResourceReader.Complete"/>
    public void Complete(ResourceList resources)
    {
        foreach (var reader in _readers) reader.Complete(resources);
    }
}
