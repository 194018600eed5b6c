using System.Text.RegularExpressions;
using Xunit;

namespace Membership.Repo.Tests;

/// <summary>Checks that only descriptors and importers know a resource type by its name, and that settings are read as records.</summary>
public partial class ResourceTypeTests
{
    private static readonly string Names = string.Join('|',
        from path in Repository.Files("src/Failover/ResourceTypes", "Descriptor.cs")
        from Match found in DescriptorName().Matches(Repository.Read(path))
        select found.Groups[1].Value);

    /// <summary>
    /// Comparisons of the same words in another meaning: the parameter ip of a fence agent, and systemd as a log format and as a process.
    /// </summary>
    private static readonly string[] Homonyms =
    [
        "src/Configuration/File/Parsing/SharedFenceDevices.cs", "src/Programs/Daemon/Infrastructure/CommandLine.cs",
        "src/Failover/Keeper/Processes/ProcessFamily.cs",
    ];

    private static readonly Regex NameComparison = new(
        $$"""(?:[=!]=|\b(?:is|not|or|case)|Type:|Equals\(|Named\()\s*"(?:{{Names}})"|"(?:{{Names}})"\s*(?:[=!]=|=>|\b(?:when|or)\b)""");

    private static IEnumerable<string> Sources => Repository.Files("src", ".cs").Where(static path =>
        !path.StartsWith("src/Configuration/Importers/", StringComparison.Ordinal)
        && !path.EndsWith("Descriptor.cs", StringComparison.Ordinal));

    [Fact]
    public void No_code_compares_the_name_of_a_type() => Assert.Empty(Find(Sources.Except(Homonyms), NameComparison));

    [Fact]
    public void No_code_indexes_settings_by_a_string() => Assert.Empty(Find(Sources, UntypedSettings()));

    [Theory]
    [InlineData("spec.Type == \"ip\"")]
    [InlineData("type is \"mount\" or \"drbd\"")]
    [InlineData("{ Type: \"postgresql\" }")]
    [InlineData("\"hook\" => ReadHook(),")]
    public void Comparison_of_a_name_is_detected(string code) => Assert.Matches(NameComparison, code);

    [Theory]
    [InlineData("settings[\"unit\"] = unit;")]
    [InlineData("JsonNode.Parse(spec.Settings)?[key]")]
    [InlineData("JsonElement.Parse(settings).GetProperty(key)")]
    [InlineData("Settings.Contains(\"gfs2\")")]
    public void Untyped_access_is_detected(string code) => Assert.Matches(UntypedSettings(), code);

    private static IEnumerable<string> Find(IEnumerable<string> files, Regex pattern) =>
        from path in files
        from line in Repository.ReadLines(path).Index()
        where !line.Item.TrimStart().StartsWith("//", StringComparison.Ordinal) && pattern.IsMatch(line.Item)
        select $"{path}:{line.Index + 1}: {line.Item.Trim()}";

    [GeneratedRegex(@"ResourceDescriptor<\w+>\(""(\w+)""\)")]
    private static partial Regex DescriptorName();

    // A parsed document may only be passed on whole, as the effective configuration does.
    [GeneratedRegex(
        @"\b[sS]ettings\)*[?!]?\[(?!\d)|Json\w+\.Parse\([\w.]*[sS]ettings\)(?!,)|\bSettings\.Contains\("
        + @"|IsMatch\([\w.]*\.Settings\)")]
    private static partial Regex UntypedSettings();
}
