using Membership.Settings;

namespace Membership.Configuration;

/// <summary>Checks that each <c>${secret_file:FILE}</c> stands where the keeper replaces it, and names a usable file.</summary>
public static class SecretReferenceReview
{
    private const string Misspelt = "is taken literally, because a reference to a secret file has the form ${secret_file:FILE}.";
    private const string Misplaced =
        "refers to a secret file, but is taken literally. Use the key secret_file or secret_files, if this section has one.";

    /// <summary>The keys of a resource whose values become arguments, environment variables or HTTP requests.</summary>
    private static readonly string[] ExpandedKeys =
        ["environment", "command", "arguments", "check_command", "started", "stopped", "options", "http", "https"];

    /// <summary>Returns the warnings about values that look like a reference but are not replaced.</summary>
    public static IEnumerable<string> ListLiteralValues(ConfigurationResult result) =>
        result.Warnings.Where(static each => each.Text is Misspelt or Misplaced).Select(static each => $"{each.Path} {each.Text}");

    public static ConfigurationResult Review(ConfigurationResult result, string file)
    {
        if (result.Configuration is not { } configuration || configuration.FileContent.AsSpan().IndexOf("${secre"u8) < 0)
            return result;
        var errors = new ConfigurationErrorList(file);
        foreach (var (value, keys) in ListValues(YamlReader.Read(configuration.FileContent, errors), []))
        {
            var path = string.Join('.', keys);
            if (!SecretReferences.IsIn(value.Text)) errors.AddWarning(WarningKind.LiteralSecret, value, path, Misspelt);
            else if (keys is ["alerts", "url" or "headers" or "command", ..]
                || (keys is ["resources", ..] && keys.Intersect(ExpandedKeys).Any()))
                foreach (var name in SecretReferences.ListFiles(value.Text))
                    SecretFileReview.Check(errors, configuration.ResolvePath(name), value, path);
            else
                errors.AddWarning(WarningKind.LiteralSecret, value, path, Misplaced);
        }

        return new ConfigurationResult(
            errors.HasNoErrors ? configuration : null, [.. result.Errors, .. errors.Errors], [.. result.Warnings, .. errors.Warnings]);
    }

    private static IEnumerable<(YamlScalar Value, string[] Keys)> ListValues(YamlNode? node, string[] keys) => node switch
    {
        YamlMap map => map.Entries.SelectMany(entry => ListValues(entry.Value, [.. keys, entry.Key.Text])),
        YamlList list => list.Items.SelectMany(item => ListValues(item, keys)),
        YamlScalar value when SecretReferences.Resembles(value.Text) => [(value, keys)],
        _ => [],
    };
}
