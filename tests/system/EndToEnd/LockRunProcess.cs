using System.Diagnostics;
using System.Globalization;
using Membership.Namespaces;

namespace Membership.EndToEnd;

/// <summary>An <c>mbr lock run</c> process whose command prints the current time in a loop.</summary>
internal sealed class LockRunProcess : IDisposable
{
    private readonly Process _process;
    private readonly List<double> _timestamps = [];

    public LockRunProcess(params IReadOnlyList<string> arguments)
    {
        _process =
            new Process { StartInfo = new ProcessStartInfo(ExecutablesUnderTest.CliPath, arguments) { RedirectStandardOutput = true } };
        _process.OutputDataReceived += (_, line) =>
        {
            if (line.Data is not { } text) return;
            lock (_timestamps) _timestamps.Add(double.Parse(text, CultureInfo.InvariantCulture));
        };
        _process.Start();
        _process.BeginOutputReadLine();
    }

    /// <summary>The timestamps printed so far, in seconds of the host's clock.</summary>
    public IReadOnlyList<double> Timestamps
    {
        get
        {
            lock (_timestamps) return [.. _timestamps];
        }
    }

    /// <summary>Kills only the <c>mbr</c> process, not its children.</summary>
    public void Kill() => _process.Kill();

    /// <summary>Freezes only the <c>mbr</c> process, not its children.</summary>
    public void Pause() => ExternalCommand.Run("kill", "-STOP", $"{_process.Id}");

    public void Resume() => ExternalCommand.Run("kill", "-CONT", $"{_process.Id}");

    /// <summary>Kills the guard process, the child of <c>mbr</c> that supervises the command.</summary>
    public void KillSupervisorProcess() => ExternalCommand.Run("pkill", "-KILL", "-P", $"{_process.Id}");

    public async Task<int> WaitForExitAsync(TimeSpan limit)
    {
        await _process.WaitForExitAsync().WaitAsync(limit);
        return _process.ExitCode;
    }

    public void Dispose()
    {
        if (!_process.HasExited) _process.Kill(entireProcessTree: true);
        _process.Dispose();
    }
}
