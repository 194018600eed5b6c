namespace Membership.Linux;

/// <summary>Keeps the memory of a program, which has keys and passwords, out of core files.</summary>
/// <remarks>
/// The kernel dumps no process that is not dumpable, whatever its limit and the <c>core_pattern</c> are. Unlike a limit, the flag ends at
/// <c>execve</c>, so child processes keep their core files. It also closes <c>environ</c>, <c>exe</c>, <c>fd</c> and <c>maps</c> in
/// /proc/PID to other processes that lack CAP_SYS_PTRACE.
/// </remarks>
public static class CoreFiles
{
    /// <summary>The environment variable with which an operator allows core files, by the value 1.</summary>
    public const string AllowVariable = "MEMBERSHIP_CORE_FILES";

    private const int PrSetDumpable = 4;

    /// <summary>A keeper finds the processes of a run or of a check by one of these variables in their environment.</summary>
    private static readonly string[] KeeperMarkers = ["MEMBERSHIP_HOLD", "MEMBERSHIP_CHECK"];

    /// <summary>A process that a keeper without CAP_SYS_PTRACE has started must stay visible to it, or a stop could miss it.</summary>
    private static readonly bool StaysDumpable = Environment.GetEnvironmentVariable(AllowVariable) == "1"
        || (KeeperMarkers.Any(static name => Environment.GetEnvironmentVariable(name) is not null) && !OwnCapabilities.MayTrace);

    /// <summary>Call it first in each program, and after each change of a user or group ID, at which the kernel resets the flag.</summary>
    public static void Prevent()
    {
        if (!StaysDumpable) _ = Libc.Prctl(PrSetDumpable, 0, 0, 0, 0);   // fails only for another value than 0 or 1
    }
}
