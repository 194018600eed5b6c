using System.ComponentModel;
using System.Diagnostics;

namespace Membership.Daemon.Tests.Telemetry;

/// <summary>
/// Marks a test that needs promtool. If promtool is not installed, the test is skipped with a message that says how to get it.
/// </summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class PromtoolFactAttribute : FactAttribute
{
    public PromtoolFactAttribute()
    {
        if (!Promtool.IsInstalled)
            Skip = "promtool was not found. Install the Debian package prometheus, or run ./test.sh daemons, which unpacks it.";
    }
}

/// <summary>Runs promtool.</summary>
internal static class Promtool
{
    private static readonly TimeSpan ProcessTimeout = TimeSpan.FromSeconds(60);

    public static bool IsInstalled { get; } = CanRun();

    /// <summary>Runs promtool and returns its exit code and its combined standard output and standard error.</summary>
    public static async Task<(int Code, string Text)> RunAsync(string? input, params string[] arguments)
    {
        var start = new ProcessStartInfo("promtool")
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            UseShellExecute = false,
        };
        foreach (var argument in arguments) start.ArgumentList.Add(argument);
        using var process = Process.Start(start) ?? throw new InvalidOperationException("promtool did not start");
        var output = process.StandardOutput.ReadToEndAsync();
        var errors = process.StandardError.ReadToEndAsync();
        await process.StandardInput.WriteAsync(input);
        process.StandardInput.Close();
        await process.WaitForExitAsync().WaitAsync(ProcessTimeout);
        return (process.ExitCode, await output + await errors);
    }

    private static bool CanRun()
    {
        try
        {
            using var process = Process.Start(
                new ProcessStartInfo("promtool", "--version") { RedirectStandardOutput = true, RedirectStandardError = true });
            return process is not null && process.WaitForExit(ProcessTimeout) && process.ExitCode == 0;
        }
        catch (Win32Exception)
        {
            return false;   // promtool is not installed
        }
    }
}
