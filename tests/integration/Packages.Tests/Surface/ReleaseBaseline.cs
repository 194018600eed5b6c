using Xunit;

namespace Membership.Packages.Tests.Surface;

/// <summary>
/// Compares the current product with a recorded list of facts about release cafea3b, one per line. The product may add facts but must not
/// lose any.
/// </summary>
internal static class ReleaseBaseline
{
    /// <summary>
    /// The environment variable that names a folder in which the tests record a new baseline instead of comparing. See Data/README.md.
    /// </summary>
    private const string RecordVariable = "MEMBERSHIP_RECORD_SURFACE";

    /// <summary>Fails the test and lists every line of the baseline that is missing from <paramref name="current"/>.</summary>
    public static void AssertNothingRemoved(string name, IEnumerable<string> current) =>
        AssertNothingRemoved(name, current, Enumerable.Except);

    /// <summary>Fails the test if <paramref name="findMissing"/>, given the released and the current lines, returns any line.</summary>
    public static void AssertNothingRemoved(
        string name, IEnumerable<string> current, Func<string[], string[], IEnumerable<string>> findMissing)
    {
        string[] lines = [.. current];
        if (Environment.GetEnvironmentVariable(RecordVariable) is { Length: > 0 } folder)
        {
            File.WriteAllLines(Path.Combine(folder, $"{name}.txt"), lines.Distinct().Order(StringComparer.Ordinal));
            return;
        }

        var released = File.ReadAllLines(ProgramsUnderTest.GetDataPath($"cafea3b/{name}.txt"));
        string[] missing = [.. findMissing(released, lines)];

        Assert.NotEmpty(released);
        Assert.True(missing.Length == 0, $"Release cafea3b had these {name}, and users depend on them:\n{string.Join('\n', missing)}");
    }
}
