using System.Diagnostics;
using Membership.Linux;

namespace Membership.Cli.Run;

/// <summary>Sends signals to child processes.</summary>
internal static class ProcessSignal
{
    /// <summary>
    /// Sends SIGTERM to a process unless it has exited. A failure, such as missing permission to signal <c>sudo</c>, is ignored because the
    /// caller waits for the exit anyway.
    /// </summary>
    public static void Terminate(Process process)
    {
        if (!process.HasExited) _ = ProcessCalls.Kill(process.Id, ProcessCalls.SignalTerminate);
    }
}
