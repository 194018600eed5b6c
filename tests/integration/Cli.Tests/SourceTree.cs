namespace Membership.Cli.Tests;

/// <summary>Paths in the repository from which these tests were built.</summary>
internal static class SourceTree
{
    /// <summary>The repository's root directory.</summary>
    public static string Root { get; } = FindRoot();

    /// <summary>
    /// The launcher of the ahead-of-time compiled <c>mbr</c>. It rebuilds <c>mbr</c> first if the sources are newer. The environment
    /// variable MBR overrides it.
    /// </summary>
    public static string MbrLauncher { get; } = Environment.GetEnvironmentVariable("MBR") ?? Path.Combine(Root, "mbr");

    private static string FindRoot()
    {
        for (var directory = new DirectoryInfo(AppContext.BaseDirectory); directory is not null; directory = directory.Parent)
            if (File.Exists(Path.Combine(directory.FullName, "Membership.sln")))
                return directory.FullName;
        throw new InvalidOperationException($"no Membership.sln above {AppContext.BaseDirectory}");
    }
}
