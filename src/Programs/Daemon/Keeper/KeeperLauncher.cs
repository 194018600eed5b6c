using System.ComponentModel;
using System.Diagnostics;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Keeper;

/// <summary>
/// Starts a keeper process for a daemon that was started from a shell. Under a service manager, the keeper has its own unit instead.
/// </summary>
/// <param name="directory">The directory in which the keeper listens.</param>
/// <param name="node">The name of the local node, used in log messages.</param>
/// <param name="logger">Logs why the keeper could not be started.</param>
internal sealed class KeeperLauncher(string directory, string node, ILogger logger)
{
    private const string ExecutableName = "membership-keeper";

    private Process? _keeper;
    private string? _lastError;
    private int _launches;

    /// <summary>True while the first process that was launched is running. A keeper that crashes at each start makes it false.</summary>
    public bool IsFirstKeeperRunning => _launches == 1 && _keeper is { HasExited: false };

    /// <summary>
    /// Starts a keeper unless the previously started one is still running. A keeper that finds another one already running exits by itself.
    /// </summary>
    public void StartIfNeeded()
    {
        if (_keeper is { HasExited: false }) return;
        _keeper?.Dispose();
        _keeper = null;
        var start = new ProcessStartInfo(FindExecutable()) { ArgumentList = { "--dir", directory, "--idle-exit" }, WorkingDirectory = "/" };
        try
        {
            _keeper = Process.Start(start);
            _launches++;
        }
        catch (Exception exception) when (exception is Win32Exception or IOException)
        {
            if (_lastError == exception.Message) return;
            _lastError = exception.Message;
            KeeperSessionLog.StartFailed(logger, node, exception.Message);
        }
    }

    /// <summary>Returns the path of the keeper executable, which is next to the daemon or in its own build output folder.</summary>
    private static string FindExecutable()
    {
        var adjacentPath = Path.Combine(AppContext.BaseDirectory, ExecutableName);
        return File.Exists(adjacentPath)
            ? adjacentPath
            : Path.GetFullPath(Path.Combine(AppContext.BaseDirectory, "..", ExecutableName, ExecutableName));
    }
}
