using System.Text.RegularExpressions;
using Xunit;

namespace Membership.Repo.Tests;

/// <summary>Checks source code conventions that the compiler does not enforce.</summary>
public partial class SourceTests
{
    /// <summary>Type names that may occur in several projects, because each program has its own type for the same purpose.</summary>
    private static readonly string[] PerProgramTypeNames = ["CommandLine", "ExitCode", "Program", "StartException"];

    /// <summary>Maps each range of log event ids (the id divided by 1000) to the components that own it. A range is never reused.</summary>
    private static readonly Dictionary<int, string> EventRanges = new()
    {
        [1] = "Totem and Links",
        [2] = "Quorum",
        [3] = "Cpg",
        [4] = "Dlm and Replication",
        [5] = "Failover and Agents",
        [6] = "Daemon",
        [7] = "Grpc",
        [8] = "Client",
        [9] = "Cli",
    };

    private static IEnumerable<string> Sources => Repository.Files("src", ".cs");

    [Fact]
    public void Every_public_type_has_a_doc_comment()
    {
        var documented = new Dictionary<string, bool>();
        foreach (var path in Sources)
        {
            var lines = Repository.ReadLines(path);
            var @namespace = lines.FirstOrDefault(line => line.StartsWith("namespace ", StringComparison.Ordinal)) ?? path;
            var isOuterPublic = false;
            for (var at = 0; at < lines.Length; at++)
            {
                if (OuterType().IsMatch(lines[at])) isOuterPublic = lines[at].StartsWith("public ", StringComparison.Ordinal);
                var found = PublicType().Match(lines[at]);
                if (!found.Success || !isOuterPublic) continue;
                var type = $"{@namespace.TrimEnd(';')}.{found.Groups["name"].Value}";
                documented[type] = documented.GetValueOrDefault(type) || HasDocComment(lines, at);
            }
        }

        Assert.Empty(documented.Where(type => !type.Value).Select(type => type.Key));
        Assert.NotEmpty(documented);
    }

    [Fact]
    public void Event_ids_are_unique_and_in_a_known_range()
    {
        var seen = new Dictionary<int, string>();
        var violations = new List<string>();
        foreach (var path in Sources)
        {
            foreach (Match found in EventId().Matches(Repository.Read(path)))
            {
                var id = int.Parse(found.Groups["id"].Value, System.Globalization.CultureInfo.InvariantCulture);
                if (!seen.TryAdd(id, path)) violations.Add($"event id {id} is used twice: {seen[id]} and {path}");
                if (!EventRanges.ContainsKey(id / 1000))
                    violations.Add($"event id {id} in {path} is outside the ranges assigned to components");
            }
        }

        Assert.Empty(violations);
    }

    [Fact]
    public void Every_daemon_log_event_is_documented()
    {
        var page = Repository.Read("docs/reference/log-events.md");
        var logged = Sources.Where(static path => path.StartsWith("src/Programs/Daemon/", StringComparison.Ordinal))
            .SelectMany(path => EventId().Matches(Repository.Read(path)))
            .Select(static found => found.Groups["id"].Value)
            .ToList();

        Assert.NotEmpty(logged);
        Assert.All(logged, id => Assert.Contains($"<a id=\"{id}\">", page, StringComparison.Ordinal));
    }

    [Fact]
    public void Every_invariant_that_the_code_checks_is_documented()
    {
        var listed = Repository.Read("docs/internals/protocol/invariants.md");
        var checkedIds = Sources.Concat(Repository.Files("tests", ".cs"))
            .SelectMany(path => InvariantId().Matches(Repository.Read(path)))
            .Select(static found => found.Groups["id"].Value)
            .ToHashSet();

        Assert.Contains("TOTEM-4", checkedIds);
        Assert.Empty(checkedIds.Where(id => !Regex.IsMatch(listed, $@"(?<![\w-]){Regex.Escape(id)}(?![\w-])")).Order());
    }

    [Fact]
    public void Protocol_version_is_compared_only_with_named_features() =>
        Assert.Empty(
            from path in Sources
            from Match found in BareVersionCheck().Matches(CSharpText.BlankCommentsAndLiterals(Repository.Read(path)))
            select $"{path}: {found.Value}");

    [Fact]
    public void Type_names_are_unique_across_the_product_projects()
    {
        var types =
            from path in Sources
            from Match found in OuterTypeName().Matches(Repository.Read(path))
            group Repository.GetSourceProject(path) by found.Groups["name"].Value;

        Assert.Empty(
            from type in types
            where type.Distinct().Count() > 1 && !PerProgramTypeNames.Contains(type.Key)
            select $"{type.Key} is declared in {string.Join(" and ", type.Distinct())}; give the types distinct names");
    }

    [Fact]
    public void Sources_contain_no_TODO_markers_or_unimplemented_members()
    {
        var markers =
            from path in Sources
            from line in Repository.ReadLines(path).Select((text, index) => (text, number: index + 1))
            where UnfinishedWorkMarker().IsMatch(line.text)
            select $"{path}:{line.number}: {line.text.Trim()}";

        Assert.Empty(markers);
    }

    private static bool HasDocComment(string[] lines, int at)
    {
        var above = at - 1;
        while (above >= 0 && (lines[above].TrimStart().StartsWith('[') || lines[above].TrimEnd().EndsWith(")]", StringComparison.Ordinal)))
            above--;
        return above >= 0 && lines[above].TrimStart().StartsWith("///", StringComparison.Ordinal);
    }

    [GeneratedRegex(
        @"^\s*public\s+(?:(?:static|sealed|abstract|partial|readonly|ref|unsafe)\s+)*(?:class|interface|enum|delegate\s+\S+|record(?:\s+(?:class|struct))?|struct)\s+(?<name>\w+)")]
    private static partial Regex PublicType();

    [GeneratedRegex(@"^(?:public|internal|file)\s.*\b(?:class|interface|enum|record|struct|delegate)\b")]
    private static partial Regex OuterType();

    [GeneratedRegex(@"\[LoggerMessage\(\s*(?:EventId\s*=\s*)?(?<id>\d+)")]
    private static partial Regex EventId();

    [GeneratedRegex(
        @"^(?:public|internal) (?:(?:static|sealed|abstract|partial|readonly|ref|unsafe) )*(?:class|interface|enum|record(?: (?:class|struct))?|struct) (?<name>\w+)",
        RegexOptions.Multiline)]
    internal static partial Regex OuterTypeName();

    [GeneratedRegex(@"Invariant\.Holds\([^;]*?,\s*""(?<id>[A-Z]+-?\d+)""\s*[,)]")]
    private static partial Regex InvariantId();

    [GeneratedRegex(@"[pP]rotocolVersion(?::| is)? *(?:[<>]=?|[=!]=) *(?:\d|ProtocolVersions\.V)")]
    private static partial Regex BareVersionCheck();

    [GeneratedRegex(@"\b(TODO|FIXME|HACK|XXX|NotImplementedException)\b")]
    private static partial Regex UnfinishedWorkMarker();
}
