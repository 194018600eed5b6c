using System.ComponentModel;
using System.Diagnostics;

namespace Membership.Cli.Run;

/// <summary>Locates and runs the membershipd executable, which contains the only configuration validator.</summary>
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
        List<string> candidates =
        [
            Path.Combine(host.ProgramDirectory, Name),
            Path.GetFullPath(Path.Combine(host.ProgramDirectory, "..", Name, Name)),
            $"/usr/sbin/{Name}",
        ];
        if (FindSourceTree(host.ProgramDirectory) is { } tree)
            candidates.Add(Path.Combine(tree, Name));
        return candidates.Find(File.Exists) ?? throw CreateNotFoundError(candidates);
    }

    /// <summary>Runs membershipd, forwards its output and returns its exit code.</summary>
    public static Task<int> RunAsync(CliHost host, IReadOnlyList<string> arguments, CancellationToken cancellationToken) =>
        RunAsync(host, arguments, host.OutputStream, host.Error, cancellationToken);

    /// <summary>Runs membershipd and returns its standard output.</summary>
    public static async Task<byte[]> ReadAsync(CliHost host, IReadOnlyList<string> arguments, CancellationToken cancellationToken)
    {
        using var output = new MemoryStream();
        await RunAsync(host, arguments, output, TextWriter.Null, cancellationToken);
        return output.ToArray();
    }

    private static async Task<int> RunAsync(
        CliHost host, IReadOnlyList<string> arguments, Stream output, TextWriter errors, CancellationToken cancellationToken)
    {
        var program = Find(host);
        var start = new ProcessStartInfo(program, arguments) { RedirectStandardOutput = true, RedirectStandardError = true };
        using var process = Start(program, start);
        using var timeoutSource = new CancellationTokenSource(TimeLimit, host.Time);
        using var linkedSource = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeoutSource.Token);
        try
        {
            await Task.WhenAll(
                process.StandardOutput.BaseStream.CopyToAsync(output, linkedSource.Token),
                CopyAsync(process.StandardError, errors, linkedSource.Token));
            await process.WaitForExitAsync(linkedSource.Token);
            return process.ExitCode;
        }
        catch (OperationCanceledException)
        {
            process.Kill(entireProcessTree: true);
            if (cancellationToken.IsCancellationRequested)
                throw;
            throw new CliException(
                ErrorCatalogue.DaemonExecutableFailed, ("program", program),
                ("detail", $"it did not exit within {TimeLimit.TotalMinutes} minutes"));
        }
    }

    private static Process Start(string program, ProcessStartInfo start)
    {
        try
        {
            return Process.Start(start)
                ?? throw new CliException(
                    ErrorCatalogue.DaemonExecutableFailed, ("program", program), ("detail", "no process was started"));
        }
        catch (Win32Exception error)
        {
            throw new CliException(ErrorCatalogue.DaemonExecutableFailed, error, ("program", program), ("detail", error.Message));
        }
    }

    private static async Task CopyAsync(StreamReader from, TextWriter to, CancellationToken cancellationToken)
    {
        while (await from.ReadLineAsync(cancellationToken) is { } line)
            await to.WriteLineAsync(line.AsMemory(), cancellationToken);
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
