using System.Runtime.CompilerServices;

namespace Membership.Tests;

/// <summary>
/// Compares output with a golden file next to the tests, which holds an older version's messages and records, one per line. REWRITE=1
/// regenerates the file.
/// </summary>
internal static class GoldenFile
{
    public static void AssertMatches(IReadOnlyList<string> actual, string name = "Recorded.txt", [CallerFilePath] string testFile = "")
    {
        var file = Path.Combine(Path.GetDirectoryName(testFile)!, name);   // a source file path always has a directory
        if (Environment.GetEnvironmentVariable("REWRITE") == "1") File.WriteAllLines(file, actual);
        Assert.Equal(File.ReadAllLines(file), actual);
    }
}
