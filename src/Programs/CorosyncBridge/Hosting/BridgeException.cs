namespace Membership.Corosync.Hosting;

/// <summary>The exit codes for failures, from sysexits.h.</summary>
internal enum BridgeExitCode
{
    Usage = 64,
    Unavailable = 69,
    Internal = 70,
    InputOutput = 74,
    AlreadyRunning = 75,
    NotRoot = 77,
}

/// <summary>Ends the bridge. The message is written for the operator.</summary>
internal sealed class BridgeException(BridgeExitCode exitCode, string message) : Exception(message)
{
    public BridgeExitCode ExitCode => exitCode;
}
