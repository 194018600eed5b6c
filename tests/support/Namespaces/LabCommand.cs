using System.Globalization;

namespace Membership.Namespaces;

/// <summary>A program that <see cref="DebianLab.Start"/> has started on a host. It ends with the lab at the latest.</summary>
public sealed class LabCommand(DaemonProcess process)
{
    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(90), DrainTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Standard output and standard error so far, with timestamps.</summary>
    public string Log => process.Log;

    /// <summary>Waits for the first line that contains a text, and returns it.</summary>
    /// <exception cref="TimeoutException">The program has ended without such a line, or takes too long.</exception>
    public async Task<string> WaitForLineAsync(string text)
    {
        string? Find() => process.LogLines.FirstOrDefault(line => line.Text.Contains(text, StringComparison.Ordinal)).Text;
        await Eventually.HoldsAsync(text, Deadline, () => Find() is not null || !process.IsRunning, () => Log);
        await Eventually.HoldsAsync(text, DrainTimeout, () => Find() is not null, () => Log);
        return Find() ?? "";
    }

    /// <summary>Waits for the end of the program, and returns its first line that contains a text.</summary>
    /// <exception cref="CommandFailedException">The exit code is another one.</exception>
    public async Task<string> ExpectExitAsync(int expected = 0, string text = "") =>
        await process.WaitForExitAsync(Deadline) is var code && code == expected
            ? await WaitForLineAsync(text)
            : throw new CommandFailedException($"exit code {code} instead of {expected}:\n{Log}");

    /// <summary>Sends SIGKILL at once. The program is the innermost of the processes that lead to the host.</summary>
    public async Task KillAsync()
    {
        var id = process.ProcessId;
        while (File.ReadAllText($"/proc/{id}/task/{id}/children").Split(' ') is [{ Length: > 0 } child, ..])
            id = int.Parse(child, CultureInfo.InvariantCulture);
        LinuxSystemCalls.Signal(id, LinuxSystemCalls.SignalKill);
        await process.WaitForExitAsync(Deadline);
    }
}
