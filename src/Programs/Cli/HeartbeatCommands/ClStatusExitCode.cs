namespace Membership.Cli.HeartbeatCommands;

/// <summary>The exit codes of <c>cl_status</c>. They match heartbeat's exit codes, not those of mbr.</summary>
internal static class ClStatusExitCode
{
    /// <summary>The query succeeded: for example, the node is active, the link is up or the parameter has a value.</summary>
    public const int Success = 0;

    /// <summary>The queried condition is false, or the daemon is unreachable.</summary>
    public const int FalseOrUnreachable = 1;

    /// <summary>The command line is invalid or names an unknown node.</summary>
    public const int BadParameter = 11;

    /// <summary>The daemon did not respond before the timeout.</summary>
    public const int TimedOut = 12;

    /// <summary>The requested status could not be determined.</summary>
    public const int Unknown = 13;
}
