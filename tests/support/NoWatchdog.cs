using System.Runtime.CompilerServices;

namespace Membership.Tests;

/// <summary>
/// Prevents tests and their child processes from opening a real watchdog device. The keeper refuses to open one while this environment
/// variable is set.
/// </summary>
internal static class NoWatchdog
{
    [ModuleInitializer]
    internal static void DisableWatchdog() => Environment.SetEnvironmentVariable("MEMBERSHIP_NO_WATCHDOG", "1");
}
