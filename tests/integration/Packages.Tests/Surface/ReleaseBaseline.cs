using Xunit;

namespace Membership.Packages.Tests.Surface;

/// <summary>
/// Compares the current product with the recorded lists of facts about earlier releases, one fact per line. The product may add facts but
/// must not lose any, unless Data/retired.txt lists them. A retired name must not return.
/// </summary>
internal static class ReleaseBaseline
{
    /// <summary>
    /// The environment variable that names a folder in which the tests record a new baseline instead of comparing. See Data/README.md.
    /// </summary>
    private const string RecordVariable = "MEMBERSHIP_RECORD_SURFACE";

    /// <summary>The releases that have a folder of baselines, oldest first. Only the last has all of the lists.</summary>
    public static IReadOnlyList<string> Releases { get; } = ["cafea3b", "f49aff1", "4b542a6b", "e68b6136", "96492a37"];

    /// <summary>Returns the names that Data/retired.txt exempts from a list.</summary>
    public static List<string> ListRetired(string name) =>
    [
        .. File.ReadLines(ProgramsUnderTest.GetDataPath("retired.txt")).Select(line => line.Split(' '))
            .Where(fields => fields[0] == name).Select(fields => fields[1]),
    ];

    /// <summary>Fails the test and lists every line of a baseline that is missing from <paramref name="current"/>.</summary>
    public static void AssertNothingRemoved(string name, IEnumerable<string> current) =>
        AssertNothingRemoved(name, current, Enumerable.Except);

    /// <summary>Fails the test if <paramref name="findMissing"/>, given the released and the current lines, returns any line.</summary>
    public static void AssertNothingRemoved(
        string name, IEnumerable<string> current, Func<string[], string[], IEnumerable<string>> findMissing) =>
        CompareOrRecord([.. Releases.SkipWhile(release => !File.Exists(GetPath(release, name)))], name, [.. current], findMissing);

    /// <summary>Compares with one release only, for facts that depend on the state that this release recorded.</summary>
    public static void AssertNothingRemovedFrom(string release, string name, IEnumerable<string> current) =>
        CompareOrRecord([release], name, [.. current], Enumerable.Except);

    private static void CompareOrRecord(
        string[] releases, string name, string[] current, Func<string[], string[], IEnumerable<string>> findMissing)
    {
        if (Environment.GetEnvironmentVariable(RecordVariable) is { Length: > 0 } folder)
        {
            if (releases is [] || releases.Contains(Releases[^1]))
                File.WriteAllLines(Path.Combine(folder, $"{name}.txt"), current.Distinct().Order(StringComparer.Ordinal));
            return;
        }

        var retired = ListRetired(name);
        var reused = string.Join('\n', current.Where(IsRetired));
        Assert.True(reused.Length == 0, $"These {name} are retired, and must not be used again:\n{reused}");
        Assert.NotEmpty(releases);
        foreach (var release in releases)
        {
            var released = File.ReadAllLines(GetPath(release, name));
            var missing = string.Join('\n', findMissing([.. released.Where(fact => !IsRetired(fact))], current));

            Assert.NotEmpty(released);
            Assert.True(missing.Length == 0, $"Release {release} had these {name}, and users depend on them:\n{missing}");
        }

        bool IsRetired(string fact) => retired.Contains(fact.Split(' ')[0]);
    }

    private static string GetPath(string release, string name) => ProgramsUnderTest.GetDataPath($"{release}/{name}.txt");
}
