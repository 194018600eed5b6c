using Membership.Linux;

namespace Membership.Cli.Run;

/// <summary>Locates and runs the membershipd executable, for the demo and for replays.</summary>
internal static class DaemonExecutable
{
    private const string Name = "membershipd";
    private const string SolutionFile = "Membership.sln";

    /// <summary>The timeout for one run. It is long because the launcher in a source tree may have to build the daemon first.</summary>
    public static readonly TimeSpan TimeLimit = TimeSpan.FromMinutes(5);

    /// <summary>
    /// Returns the path of membershipd. Tries <c>MBR_DAEMON</c>, then next to mbr, then the installed location, then the source tree's
    /// launcher.
    /// </summary>
    public static string Find(CliHost host)
    {
        if (host.GetEnvironmentVariable("MBR_DAEMON") is { Length: > 0 } configuredPath)
            return File.Exists(configuredPath) ? configuredPath : throw CreateNotFoundError([configuredPath]);
        var candidates = ListCandidates(host, Name, Name);
        return candidates.Find(File.Exists) ?? throw CreateNotFoundError(candidates);
    }

    /// <summary>Returns the paths at which one of the product's programs may be, in the order of preference.</summary>
    /// <param name="inSourceTree">Its path in a checkout, which is the last resort.</param>
    public static List<string> ListCandidates(CliHost host, string name, string inSourceTree) =>
    [
        Path.Combine(host.ProgramDirectory, name),
        Path.GetFullPath(Path.Combine(host.ProgramDirectory, "..", name, name)),
        $"/usr/sbin/{name}",
        .. FindSourceTree(host.ProgramDirectory) is { } tree ? [Path.Combine(tree, inSourceTree)] : (string[])[],
    ];

    /// <summary>Runs membershipd, prints its output and returns its exit code.</summary>
    public static async Task<int> RunAsync(CliHost host, IReadOnlyList<string> arguments, CancellationToken cancellationToken)
    {
        var program = Find(host);
        var run = await new CapturedProgram([program, .. arguments], TimeLimit) { Time = host.Time }.RunAsync(cancellationToken);
        if (run.End == ProgramEnd.CannotStart)
            throw new CliException(ErrorCatalogue.DaemonExecutableFailed, ("program", program), ("detail", run.Errors));
        await host.Out.WriteAsync(run.Output);
        await host.Error.WriteAsync(run.Errors);
        return run.ExitCode ?? throw new CliException(
            ErrorCatalogue.DaemonExecutableFailed, ("program", program),
            ("detail", run.End == ProgramEnd.OutputTooLong
                ? "it printed too much"
                : $"it did not exit within {TimeLimit.TotalMinutes} minutes"));
    }

    private static string? FindSourceTree(string folder)
    {
        for (var directory = new DirectoryInfo(folder); directory is not null; directory = directory.Parent)
            if (File.Exists(Path.Combine(directory.FullName, SolutionFile)))
                return directory.FullName;
        return null;
    }

    private static CliException CreateNotFoundError(IReadOnlyList<string> candidates) =>
        new(ErrorCatalogue.DaemonExecutableMissing, ("places", string.Join(", ", candidates)));
}
