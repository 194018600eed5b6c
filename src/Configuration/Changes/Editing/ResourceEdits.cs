using Membership.Configuration;

namespace Membership.Changes.Editing;

/// <summary>Adds, changes and removes the resources of a configuration file.</summary>
public static class ResourceEdits
{
    private const string Key = "resources";

    /// <summary>Appends a resource, unless the file has an equal one.</summary>
    public static YamlEditor WithResource(this YamlEditor editor, MappingSpan resource) =>
        editor.Find([Key, resource.GetScalarText("name") ?? ""]) is { } present
        && YamlEditor.Describe(present) == YamlEditor.Describe(resource)
            ? editor
            : editor.WithItem(Key, resource);

    /// <summary>Removes and then sets keys of a resource.</summary>
    public static YamlEditor WithSettings(
        this YamlEditor editor, string name, IEnumerable<ResourceDefinition.Setting> changed, IEnumerable<string> removed)
    {
        _ = FindIndex(editor, name);
        foreach (var key in removed)
        {
            string[] path = [Key, name, .. key.Split('.')];
            if (editor.Find(path) is null) throw new ChangeException(ChangeError.BadArgument, $"{name} does not set {key}");
            editor = editor.With(path, null);
        }

        return changed.Aggregate(editor, (each, setting) => each.With([Key, name, .. setting.Path], setting.Value));
    }

    /// <summary>Removes a resource. Only the comments on its own lines are removed with it.</summary>
    public static YamlEditor WithoutResource(this YamlEditor editor, string name) => editor.WithoutItem(Key, FindIndex(editor, name));

    private static int FindIndex(YamlEditor editor, string name) => editor.ListNames(Key) is var names && names.Contains(name)
        ? names.IndexOf(name)
        : throw new ChangeException(ChangeError.NoSuchResource, string.Join(", ", names.DefaultIfEmpty("none")), name);
}
