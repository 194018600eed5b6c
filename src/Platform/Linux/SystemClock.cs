using System.Runtime.InteropServices;

namespace Membership.Linux;

/// <summary>Reads the state of the host's wall clock.</summary>
public static partial class SystemClock
{
    private const int Unsynchronized = 5;   // TIME_ERROR

    /// <summary>Whether a time service has set the clock since the boot. False if that cannot be read.</summary>
    public static bool IsSynchronized()
    {
        Span<long> timex = stackalloc long[32];   // larger than struct timex; its mode of 0 changes nothing
        timex.Clear();
        return ReadState(timex) is >= 0 and not Unsynchronized;
    }

    [LibraryImport("libc", EntryPoint = "adjtimex")]
    private static partial int ReadState(Span<long> timex);
}
