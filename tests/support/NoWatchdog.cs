using System.Runtime.CompilerServices;

namespace Membership.Tests;

/// <summary>No test, and nothing that a test starts, opens a real watchdog: the keeper refuses each where this variable is set.</summary>
internal static class NoWatchdog
{
    [ModuleInitializer]
    internal static void Refuse() => Environment.SetEnvironmentVariable("MEMBERSHIP_NO_WATCHDOG", "1");
}
