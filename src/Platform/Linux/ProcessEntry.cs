using System.Globalization;
using System.Text;

namespace Membership.Linux;

/// <summary>Identifies a process uniquely within one boot. A PID can be reused, but the pair of PID and start time cannot.</summary>
/// <param name="Start">The process's start time in clock ticks since boot, as reported by /proc.</param>
public readonly record struct ProcessKey(int Id, ulong Start);

/// <summary>The fields of /proc/PID/stat that the keeper and the daemon use.</summary>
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

    private const int StatBytesMax = 2048;   // 52 fields of at most 20 digits, and the command name

    private const uint ExitingFlag = 0x4;            // PF_EXITING
    private const uint ForkedFlag = 0x40;            // PF_FORKNOEXEC
    private const uint KernelThreadFlag = 0x0020_0000;  // PF_KTHREAD

    /// <summary>Whether the process still runs its parent's program, because it has not called exec.</summary>
    public bool IsOnlyForked { get; init; }

    /// <summary>Reads the entry for a PID. Returns null if there is no such process.</summary>
    public static ProcessEntry? Read(int process)
    {
        // A scan reads this file for every process on the host, so the buffers are on the stack.
        Span<byte> bytes = stackalloc byte[StatBytesMax];
        try
        {
            using var file = File.OpenHandle($"/proc/{process}/stat");
            bytes = bytes[..RandomAccess.Read(file, bytes, 0)];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }

        var text = Encoding.ASCII.GetString(bytes[(bytes.LastIndexOf((byte)')') + 1)..]).AsSpan();
        Span<Range> fields = stackalloc Range[EnvironmentEndField + 2];
        fields = fields[..text.Split(fields, ' ', StringSplitOptions.RemoveEmptyEntries)];
        if (fields.Length <= StartTimeField) return null;
        var hasExited = text[fields[StateField]] is "Z" or "X" or "x";
        var flags = uint.Parse(text[fields[FlagsField]], CultureInfo.InvariantCulture);
        return new ProcessEntry(
            new ProcessKey(process, ulong.Parse(text[fields[StartTimeField]], CultureInfo.InvariantCulture)),
            int.Parse(text[fields[ParentField]], CultureInfo.InvariantCulture),
            int.Parse(text[fields[SessionField]], CultureInfo.InvariantCulture),
            hasExited && int.Parse(text[fields[ThreadsField]], CultureInfo.InvariantCulture) <= 1,
            !hasExited && (flags & (ExitingFlag | KernelThreadFlag)) == 0
                && fields.Length > EnvironmentEndField
                // During execve, the code address and the end of the environment are not set yet.
                && (text[fields[CodeStartField]] is "0"
                    || !text[fields[EnvironmentEndField]].SequenceEqual(text[fields[EnvironmentStartField]])))
        { IsOnlyForked = (flags & ForkedFlag) != 0 };
    }

    /// <summary>Returns the first 15 characters of a process's program name. It is empty if there is no such process.</summary>
    public static string ReadName(int process)
    {
        try
        {
            return File.ReadAllText($"/proc/{process}/comm").TrimEnd('\n');
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return "";
        }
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
