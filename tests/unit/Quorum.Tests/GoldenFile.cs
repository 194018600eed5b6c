using System.Runtime.CompilerServices;

namespace Membership.Tests;

/// <summary>
/// Compares output with Recorded.txt, a golden file next to the tests that holds an older version's messages and records, one per line.
/// REWRITE=1 regenerates the file.
/// </summary>
internal static class GoldenFile
{
    public static void AssertMatches(IReadOnlyList<string> actual, [CallerFilePath] string testFile = "")
    {
        var file = Path.Combine(Path.GetDirectoryName(testFile)!, "Recorded.txt");   // a source file path always has a directory
        if (Environment.GetEnvironmentVariable("REWRITE") == "1") File.WriteAllLines(file, actual);
        Assert.Equal(File.ReadAllLines(file), actual);
    }
}
