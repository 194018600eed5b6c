using Xunit;

namespace Membership.Packages.Tests.Surface;

/// <summary>A list of facts about release cafea3b, one per line. Today's product may add facts but must not lose one.</summary>
internal static class Baseline
{
    /// <summary>A folder into which the tests write their facts instead of comparing them; see Data/README.md.</summary>
    private const string RecordVariable = "MEMBERSHIP_RECORD_SURFACE";

    /// <summary>Fails with every line of the baseline that <paramref name="current"/> lacks.</summary>
    public static void AssertKept(string name, IEnumerable<string> current) => AssertKept(name, current, Enumerable.Except);

    /// <summary>Fails with whatever <paramref name="findMissing"/> returns for the released and the current lines.</summary>
    public static void AssertKept(string name, IEnumerable<string> current, Func<string[], string[], IEnumerable<string>> findMissing)
    {
        string[] lines = [.. current];
        if (Environment.GetEnvironmentVariable(RecordVariable) is { Length: > 0 } folder)
        {
            File.WriteAllLines(Path.Combine(folder, $"{name}.txt"), lines.Distinct().Order(StringComparer.Ordinal));
            return;
        }

        var released = File.ReadAllLines(Product.Data($"cafea3b/{name}.txt"));
        string[] missing = [.. findMissing(released, lines)];

        Assert.NotEmpty(released);
        Assert.True(missing.Length == 0, $"Release cafea3b had these {name}, and users depend on them:\n{string.Join('\n', missing)}");
    }
}
