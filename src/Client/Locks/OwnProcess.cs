using System.Globalization;

namespace Membership.Client;

/// <summary>Tells this process from a relay that connects to the Unix socket for it, and from a later process with its id.</summary>
internal static class OwnProcess
{
    // proc_pid_stat(5), counted from the state, which follows the name in parentheses
    private const int ThreadCountField = 17;
    private const int StartTimeField = 19;

    /// <summary>The kernel's start time of this process, or 0 if it is unknown. A daemon then treats this client as remote.</summary>
    public static ulong StartTicks { get; } = ReadStat("self")?.StartTicks ?? 0;

    /// <summary>Reads the start time of a process, and whether all its threads have exited. Returns null if it cannot be read.</summary>
    public static (ulong StartTicks, bool IsZombie)? ReadStat(string process)
    {
        try
        {
            var text = File.ReadAllText($"/proc/{process}/stat");
            var fields = text[(text.LastIndexOf(')') + 2)..].Split(' ');
            return (ulong.Parse(fields[StartTimeField], CultureInfo.InvariantCulture), fields[0] == "Z" && fields[ThreadCountField] == "1");
        }
        catch (Exception missing) when (missing is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
