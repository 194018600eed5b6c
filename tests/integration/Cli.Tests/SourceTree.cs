namespace Membership.Cli.Tests;

/// <summary>The repository these tests were built from.</summary>
internal static class SourceTree
{
    /// <summary>Its top folder.</summary>
    public static string Root { get; } = Find();

    /// <summary>Starts the daemon as its users have it: compiled ahead of time, and built first where the sources are newer.</summary>
    public static string Daemon { get; } = Path.Combine(Root, "membershipd");

    /// <summary>Starts the command in the same way.</summary>
    public static string Mbr { get; } = Path.Combine(Root, "mbr");

    private static string Find()
    {
        for (var at = new DirectoryInfo(AppContext.BaseDirectory); at is not null; at = at.Parent)
            if (File.Exists(Path.Combine(at.FullName, "Membership.sln")))
                return at.FullName;
        throw new InvalidOperationException($"no Membership.sln above {AppContext.BaseDirectory}");
    }
}
