using System.Diagnostics;

namespace Membership.Namespaces;

/// <summary>Runs external programs and captures their output.</summary>
public static class ExternalCommand
{
    private static readonly TimeSpan DefaultTimeout = TimeSpan.FromSeconds(20);

    /// <summary>Runs a program to completion and returns its standard output.</summary>
    /// <exception cref="CommandFailedException">
    /// The program failed to start, exited with a non-zero code, or ran longer than 20 s.
    /// </exception>
    public static string Run(string program, params ReadOnlySpan<string> arguments)
    {
        var (code, output, error) = Execute(program, arguments);
        if (code != 0) throw new CommandFailedException($"{program} {string.Join(' ', arguments.ToArray())}: exit {code}: {error.Trim()}");
        return output;
    }

    /// <summary>Runs a program to completion and returns its exit code and output.</summary>
    /// <exception cref="CommandFailedException">The program failed to start or ran longer than 20 s.</exception>
    public static (int Code, string Output, string Error) Execute(string program, params ReadOnlySpan<string> arguments) =>
        Execute(program, DefaultTimeout, arguments);

    /// <summary>Runs a program to completion with a custom timeout and returns its exit code and output.</summary>
    /// <exception cref="CommandFailedException">The program failed to start or ran longer than <paramref name="limit"/>.</exception>
    public static (int Code, string Output, string Error) Execute(string program, TimeSpan limit, params ReadOnlySpan<string> arguments)
    {
        var start = new ProcessStartInfo(program) { RedirectStandardOutput = true, RedirectStandardError = true };
        foreach (var argument in arguments) start.ArgumentList.Add(argument);
        using var process = Process.Start(start) ?? throw new CommandFailedException($"cannot start {program}");
        var output = process.StandardOutput.ReadToEndAsync();
        var error = process.StandardError.ReadToEndAsync();
        if (!process.WaitForExit(limit))
        {
            process.Kill();
            throw new CommandFailedException(
                $"{program} {string.Join(' ', arguments.ToArray())}: still running after {limit.TotalSeconds} s, killed");
        }

        return (process.ExitCode, output.GetAwaiter().GetResult(), error.GetAwaiter().GetResult());
    }

    /// <summary>Returns the full path of a program in PATH, /usr/sbin or /sbin, or null if it is not found.</summary>
    public static string? FindExecutable(string program) =>
        (Environment.GetEnvironmentVariable("PATH") ?? "")
            .Split(':', StringSplitOptions.RemoveEmptyEntries)
            .Append("/usr/sbin")
            .Append("/sbin")
            .Select(folder => Path.Combine(folder, program)).FirstOrDefault(File.Exists);
}

/// <summary>Thrown when an external program fails or times out.</summary>
public sealed class CommandFailedException(string message) : Exception(message);
