using System.Globalization;

namespace Membership.Client;

/// <summary>Lets a daemon tell this process from a relay that connects to the Unix socket for it.</summary>
internal static class OwnProcess
{
    // proc_pid_stat(5), counted from the state, which follows the name in parentheses
    private const int StartTimeField = 19;

    /// <summary>The kernel's start time of this process, or 0 if it is unknown.</summary>
    public static ulong StartTicks { get; } = ReadStartTicks();

    private static ulong ReadStartTicks()
    {
        try
        {
            var text = File.ReadAllText("/proc/self/stat");
            return ulong.Parse(text[(text.LastIndexOf(')') + 2)..].Split(' ')[StartTimeField], CultureInfo.InvariantCulture);
        }
        catch (Exception missing) when (missing is IOException or UnauthorizedAccessException)
        {
            return 0;   // The daemon then treats this client as remote.
        }
    }
}
