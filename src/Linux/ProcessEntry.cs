using System.Globalization;

namespace Membership.Linux;

/// <summary>Identifies a process uniquely within one boot. A PID can be reused, but the pair of PID and start time cannot.</summary>
/// <param name="Start">The process's start time in clock ticks since boot, as reported by /proc.</param>
public readonly record struct ProcessKey(int Id, ulong Start);

/// <summary>The fields of /proc/PID/stat that the keeper uses.</summary>
/// <param name="IsZombie">Whether the process is a zombie: it has exited and has no threads left, but has not been reaped.</param>
/// <param name="HasEnvironment">
/// Whether the process has an environment or is about to get one. False for kernel threads, exiting processes and processes started with an
/// empty environment.
/// </param>
public readonly record struct ProcessEntry(ProcessKey Key, int Parent, int Session, bool IsZombie, bool HasEnvironment)
{
    // Field indexes, counted after the command name, which is in parentheses and may contain any character.
    private const int StateField = 0;
    private const int ParentField = 1;
    private const int SessionField = 3;
    private const int FlagsField = 6;
    private const int ThreadsField = 17;
    private const int StartTimeField = 19;
    private const int CodeStartField = 23;
    private const int EnvironmentStartField = 47;
    private const int EnvironmentEndField = 48;

    private const uint ExitingFlag = 0x4;            // PF_EXITING
    private const uint KernelThreadFlag = 0x0020_0000;  // PF_KTHREAD

    /// <summary>Reads the entry for a PID. Returns null if there is no such process.</summary>
    public static ProcessEntry? Read(int process)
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
        if (fields.Length <= StartTimeField) return null;
        var hasExited = fields[StateField] is "Z" or "X" or "x";
        return new ProcessEntry(
            new ProcessKey(process, ulong.Parse(fields[StartTimeField], CultureInfo.InvariantCulture)),
            int.Parse(fields[ParentField], CultureInfo.InvariantCulture),
            int.Parse(fields[SessionField], CultureInfo.InvariantCulture),
            hasExited && int.Parse(fields[ThreadsField], CultureInfo.InvariantCulture) <= 1,
            !hasExited && (uint.Parse(fields[FlagsField], CultureInfo.InvariantCulture) & (ExitingFlag | KernelThreadFlag)) == 0
                && fields.Length > EnvironmentEndField
                // During execve, the code address and the end of the environment are not set yet.
                && (fields[CodeStartField] == "0" || fields[EnvironmentEndField] != fields[EnvironmentStartField]));
    }

    /// <summary>Enumerates all processes on the host.</summary>
    public static IEnumerable<ProcessEntry> EnumerateAll()
    {
        foreach (var path in Directory.EnumerateDirectories("/proc"))
        {
            if (int.TryParse(Path.GetFileName(path.AsSpan()), NumberStyles.None, CultureInfo.InvariantCulture, out var process)
                && Read(process) is { } entry)
                yield return entry;
        }
    }
}
