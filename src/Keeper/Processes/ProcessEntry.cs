using System.Globalization;

namespace Membership.Keeper.Processes;

/// <summary>Identifies a process uniquely within one boot. A PID can be reused, but the pair of PID and start time cannot.</summary>
/// <param name="Start">The process's start time in clock ticks since boot, as reported by /proc.</param>
internal readonly record struct ProcessKey(int Id, ulong Start);

/// <summary>The fields of /proc/PID/stat that the keeper uses.</summary>
/// <param name="IsGone">Whether the process is a zombie: it has exited and has no threads left, but has not been reaped.</param>
/// <param name="HasEnvironment">Whether the process has an environment or is about to get one. False for kernel threads, exiting processes and processes started with an empty environment.</param>
internal readonly record struct ProcessEntry(ProcessKey Key, int Parent, int Session, bool IsGone, bool HasEnvironment)
{
    // Field indexes, counted after the command name, which is in parentheses and may contain any character.
    private const int StatePlace = 0;
    private const int ParentPlace = 1;
    private const int SessionPlace = 3;
    private const int FlagsPlace = 6;
    private const int ThreadsPlace = 17;
    private const int StartPlace = 19;
    private const int CodePlace = 23;
    private const int EnvironmentStartPlace = 47;
    private const int EnvironmentEndPlace = 48;

    private const uint IsEnding = 0x4;            // PF_EXITING
    private const uint IsOfKernel = 0x0020_0000;  // PF_KTHREAD

    /// <summary>Reads the entry for a PID. Returns null if there is no such process.</summary>
    public static ProcessEntry? Of(int process)
    {
        string text;
        try
        {
            text = File.ReadAllText($"/proc/{process}/stat");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }

        var fields = text[(text.LastIndexOf(')') + 1)..].Split(' ', StringSplitOptions.RemoveEmptyEntries);
        if (fields.Length <= StartPlace) return null;
        var hasEnded = fields[StatePlace] is "Z" or "X" or "x";
        return new ProcessEntry(
            new ProcessKey(process, ulong.Parse(fields[StartPlace], CultureInfo.InvariantCulture)),
            int.Parse(fields[ParentPlace], CultureInfo.InvariantCulture),
            int.Parse(fields[SessionPlace], CultureInfo.InvariantCulture),
            hasEnded && int.Parse(fields[ThreadsPlace], CultureInfo.InvariantCulture) <= 1,
            !hasEnded && (uint.Parse(fields[FlagsPlace], CultureInfo.InvariantCulture) & (IsEnding | IsOfKernel)) == 0 && fields.Length > EnvironmentEndPlace
                && (fields[CodePlace] == "0" || fields[EnvironmentEndPlace] != fields[EnvironmentStartPlace]));   // During execve, the code address and the end of the environment are not set yet.
    }

    /// <summary>Enumerates all processes on the host.</summary>
    public static IEnumerable<ProcessEntry> All()
    {
        foreach (var path in Directory.EnumerateDirectories("/proc"))
        {
            if (int.TryParse(Path.GetFileName(path.AsSpan()), NumberStyles.None, CultureInfo.InvariantCulture, out var process) && Of(process) is { } entry) yield return entry;
        }
    }
}
