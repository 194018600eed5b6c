using System.Diagnostics;
using System.Globalization;
using System.Text.RegularExpressions;

namespace Membership.Configuration;

/// <summary>One key as the manual lists it. The texts are Markdown.</summary>
/// <param name="AppliedBy">Empty for the keys of resources, which a reload always applies.</param>
public sealed record KeyRow(string Path, string Meaning, string Default, string Range, string AppliedBy);

/// <summary>The keys of one resource type, or those that several types share.</summary>
public sealed record KeyGroup(string Title, string Summary, IReadOnlyList<KeyRow> Rows);

/// <summary>Describes the table of keys in words, for the reference page and for <c>membership.yaml(5)</c>.</summary>
public static partial class KeyReference
{
    private const string SecretsNote = " Only operators see it.";

    /// <summary>Lists all keys except those of a resource, each map followed by its own keys.</summary>
    public static IEnumerable<KeyRow> ListClusterKeys() => ListRows(ConfigurationKeys.Root.Keys, "", new(KeyScope.Reload, null));

    public static IEnumerable<KeyRow> ListCommonResourceKeys() => ListRows(ResourceKeys.Common.Keys, "", null);

    /// <summary>Lists the keys that several resource types share, and then those of each type.</summary>
    public static IEnumerable<KeyGroup> ListResourceGroups()
    {
        var shared = ResourceKeys.Types.SelectMany(static type => type.Keys).GroupBy(static key => key)
            .Where(static uses => uses.Count() > 1).Select(static uses => uses.Key).ToList();
        yield return new KeyGroup("Shared keys", "Each type below names those of these keys that it has.", [.. ListRows(shared, "", null)]);
        foreach (var type in ResourceKeys.Types)
        {
            var names = type.Keys.Intersect(shared).Select(static key => $"`{key.Name}`").ToList();
            yield return new KeyGroup(
                $"`type: {type.Name}`",
                $"The resource is {type.Summary}."
                + string.Concat(type.AlsoRequires.Select(static key => $" It requires `{key}`."))
                + (names.Count == 0 ? "" : $" Its shared keys are {NameListFormatter.Join(names)}."),
                [.. ListRows(type.Keys.Except(shared), "", null)]);
        }
    }

    /// <summary>Removes the links and the code marks from Markdown.</summary>
    public static string ToPlainText(string markdown) => RemoveLinks(markdown).Replace("`", "", StringComparison.Ordinal);

    internal static string RemoveLinks(string markdown) => LinkPattern().Replace(markdown, "$1");

    /// <summary>Formats a key's default as it is written in the file.</summary>
    internal static string FormatValue(ConfigurationKey key) => key.Default switch
    {
        TimeSpan duration => duration == TimeSpan.Zero ? "0s" : Units.Format(duration),
        bool flag => flag ? "true" : "false",
        int or long when key.Shape is ValueShape.Size => Units.Format(Convert.ToInt64(key.Default, CultureInfo.InvariantCulture)),
        var other => string.Create(CultureInfo.InvariantCulture, $"{other}"),
    };

    internal static string DescribeRange(ConfigurationKey key) => key.RangeText ?? Describe(key.Shape);

    private static IEnumerable<KeyRow> ListRows(IEnumerable<ConfigurationKey> keys, string prefix, Application? inherited) =>
        keys.SelectMany(key =>
        {
            var application = key.Scope is { } scope ? new Application(scope, key.ScopeText) : inherited;
            var row = new KeyRow(
                prefix + key.Name, key.Meaning + (key.MayHoldSecrets ? SecretsNote : ""), DescribeDefault(key), DescribeRange(key),
                key.ScopeText ?? application?.ToString() ?? "");
            if (key.Shape.FindSection() is not { } section || section == ResourceKeys.Common) return [row];

            // The health check of one server has the same keys as that of its balancer, which are listed.
            if (prefix.Length > 0 && section == HealthKeys.Server) return [row];
            var nested = section.OtherKeys is { } others ? section.Keys.Append(others) : section.Keys;
            return ListRows(nested, $"{row.Path}{(key.Shape is ValueShape.List ? "[]" : "")}.", application).Prepend(row);
        });

    private static string DescribeDefault(ConfigurationKey key) => key.DefaultText ?? key.Default switch
    {
        null => key.IsRequired ? "required" : "none",
        string or bool => $"`{FormatValue(key)}`",
        _ => FormatValue(key),
    };

    private static string Describe(ValueShape shape) => shape switch
    {
        _ when shape == ValueShapes.Command => "a list that starts with the absolute path of a program",
        _ when shape == ValueShapes.Names => "a value or a list",
        ValueShape.Text or ValueShape.Scalar => "a string",
        ValueShape.Flag => "`true`, `false`",
        ValueShape.Number number => string.Create(CultureInfo.InvariantCulture, $"{number.Min} to {number.Max}"),
        ValueShape.Duration time =>
            $"{(time.Min == TimeSpan.Zero ? "0s" : Units.FormatCoarsely(time.Min))} to {Units.FormatCoarsely(time.Max)}",
        ValueShape.Size size => $"{Units.Format(size.Min)} to {Units.Format(size.Max)}",
        ValueShape.Choice choice => string.Join(", ", choice.Words.Select(static word => $"`{word}`")),
        ValueShape.Constant constant => $"`{$"{constant.Value}".ToLowerInvariant()}`",
        ValueShape.Map or ValueShape.FreeMap => "a map",
        ValueShape.List { Max: { } max } => string.Create(CultureInfo.InvariantCulture, $"a list of up to {max}"),
        ValueShape.List => "a list",
        ValueShape.OneOf forms => string.Join(", or ", forms.Shapes.Select(Describe)),
        _ => throw new UnreachableException($"shape {shape}"),
    };

    [GeneratedRegex(@"\[([^\]]+)\]\([^)]+\)")]
    private static partial Regex LinkPattern();

    private sealed record Application(KeyScope Scope, string? Text)
    {
        public override string ToString() =>
            Text ?? Scope switch { KeyScope.Reload => "reload", KeyScope.Restart => "restart", _ => "full restart" };
    }
}
