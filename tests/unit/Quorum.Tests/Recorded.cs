using System.Runtime.CompilerServices;

namespace Membership.Tests;

/// <summary>Bytes that another version wrote, a line each, beside the tests.</summary>
internal static class Recorded
{
    public static void AreEqual(IReadOnlyList<string> said, [CallerFilePath] string test = "")
    {
        var file = Path.Combine(Path.GetDirectoryName(test)!, "Recorded.txt");   // of a file
        if (Environment.GetEnvironmentVariable("REWRITE") == "1") File.WriteAllLines(file, said);
        Assert.Equal(File.ReadAllLines(file), said);
    }
}
