namespace Membership.Configuration;

/// <summary>One input of a form. The texts are plain, except that backticks quote code.</summary>
/// <param name="Key">The key in the form of <c>mbr resource set</c>.</param>
/// <param name="Choices">All valid values, or none if the value is typed.</param>
/// <param name="IsList">Whether the value must be a list.</param>
public sealed record FormField(
    string Key, string Meaning, string Default, string Range, bool IsRequired, IReadOnlyList<string> Choices, bool IsList);

/// <summary>The inputs for a resource of one type, made from the table of keys.</summary>
public sealed record ResourceForm(string Type, string Summary, IReadOnlyList<FormField> Fields)
{
    /// <summary>Returns a form for each type. The keys of the type come before those that all resources have.</summary>
    public static IEnumerable<ResourceForm> ListAll() => ResourceKeys.Types.Select(static type => new ResourceForm(
        type.Name, KeyReference.RemoveLinks(type.Summary ?? ""),
        [
            .. ListKeys(type.Name).Where(static key => key.Name is not ("name" or "type"))
                .SelectMany(key => ListFields(key, "", key.IsRequired || type.AlsoRequires.Contains(key.Name))),
        ]));

    /// <summary>Lists the keys that a resource of the type may set. For an unknown type, these are the keys of all resources.</summary>
    internal static IEnumerable<ConfigurationKey> ListKeys(string type) =>
        ResourceKeys.Types.Where(each => each.Name == type).SelectMany(static each => each.Keys).Concat(ResourceKeys.Common.Keys);

    private static IEnumerable<FormField> ListFields(ConfigurationKey key, string prefix, bool isRequired) =>
        key.Shape is ValueShape.Map map
            ? map.Section.Keys.SelectMany(nested => ListFields(nested, $"{prefix}{key.Name}.", isRequired && nested.IsRequired))
            :
            [
                new FormField(
                    prefix + key.Name, KeyReference.RemoveLinks(key.Meaning),
                    KeyReference.RemoveLinks(key.DefaultText ?? KeyReference.FormatValue(key)),
                    KeyReference.RemoveLinks(KeyReference.DescribeRange(key)), isRequired,
                    key.Shape switch { ValueShape.Choice choice => choice.Words, ValueShape.Flag => ["true", "false"], _ => [] },
                    key.Shape is ValueShape.List),
            ];
}
