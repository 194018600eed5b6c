using System.Globalization;
using System.Net.Sockets;

namespace Membership.Cli.Checks;

/// <summary>A daemon process that listens on its socket but does not respond.</summary>
/// <param name="ProcessId">The process ID.</param>
/// <param name="IsStopped">Whether the process is suspended by a signal, a debugger or terminal job control.</param>
internal sealed record UnresponsiveDaemon(int ProcessId, bool IsStopped)
{
    /// <summary>Finds the process that listens on the daemon's socket. Returns null if it cannot be determined.</summary>
    public static UnresponsiveDaemon? Find(CommandContext context)
    {
        try
        {
            if (context.Host.Connector.GetListenerProcessId(context.Socket) is not { } process) return null;
            // Per proc(5), the state follows the process name. The name is in parentheses and may itself contain parentheses.
            var stat = File.ReadAllText(string.Create(CultureInfo.InvariantCulture, $"/proc/{process}/stat"));
            return new UnresponsiveDaemon(process, stat[(stat.LastIndexOf(')') + 1)..].TrimStart()[0] is 'T' or 't');
        }
        catch (Exception error) when (error is SocketException or IOException or UnauthorizedAccessException)
        {
            return null;   // The process has exited or belongs to another user.
        }
    }

    /// <summary>The finding that <c>mbr doctor</c> reports for this process.</summary>
    public DoctorFinding Finding => IsStopped
        ? DoctorFinding.Critical(
            "daemon", $"membershipd (process {ProcessId}) holds the socket and the ports but is suspended",
            $"resume it (kill -CONT {ProcessId}) or restart it (systemctl restart membershipd)")
        : DoctorFinding.Critical(
            "daemon", $"membershipd (process {ProcessId}) holds the socket and the ports but does not respond",
            "check the host's load and the daemon's log (journalctl -u membershipd); if the problem persists, "
            + "restart it (systemctl restart membershipd)");
}
