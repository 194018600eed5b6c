using System.Globalization;
using System.Text.RegularExpressions;

namespace Membership.Configuration;

/// <summary>Finds the warnings of <c>config check</c> that a change adds.</summary>
public static partial class AddedWarnings
{
    /// <summary>Checks the previous content as the same file, and returns the warnings that only the proposed one has.</summary>
    public static async Task<IReadOnlyList<ConfigurationWarning>> ListAsync(byte[] previous, ConfigurationResult proposed) =>
        proposed is { Configuration: { } file, Warnings.Count: > 0 }
            ? List(await ConfigurationCheck.CheckAsync(file.FilePath, previous, null), proposed)
            : [];

    /// <summary>Returns the warnings that only the second result has. A warning that has merely moved in the file is not new.</summary>
    public static IReadOnlyList<ConfigurationWarning> List(ConfigurationResult before, ConfigurationResult after)
    {
        var known = Identify(before).Select(static each => each.Identity).ToList();
        return [.. Identify(after).Where(each => !known.Remove(each.Identity)).Select(static each => each.Warning)];
    }

    /// <summary>The index of a list item is replaced by the item's name, or dropped if it has none.</summary>
    private static IEnumerable<(ConfigurationWarning Warning, string Identity)> Identify(ConfigurationResult result)
    {
        var root = result is { Configuration: { } file, Warnings.Count: > 0 }
            ? YamlReader.Read(file.FileContent, new ConfigurationErrorList(file.FilePath))
            : null;
        return result.Warnings.Select(each => (each, ListItem().Replace($"{each.File}: {each.Path} {each.Text}", NameItem)));

        string NameItem(Match match)
        {
            var (list, index) = (match.Groups[1].Value, int.Parse(match.Groups[2].Value, CultureInfo.InvariantCulture));
            var item = (YamlLookup.Find(root, list) as YamlList)?.Items.ElementAtOrDefault(index);
            return $"{list}[{(YamlLookup.Find(item, "name") as YamlScalar)?.Text}]";
        }
    }

    [GeneratedRegex(@"([a-z_]*)\[([0-9]{1,9})\]")]
    private static partial Regex ListItem();
}
