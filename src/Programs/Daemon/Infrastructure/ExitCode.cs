namespace Membership.Daemon.Infrastructure;

/// <summary>The daemon's exit codes. Scripts and service managers depend on these numbers.</summary>
internal static class ExitCode
{
    public const int Ok = 0;

    /// <summary><c>--replay</c> found that this version makes a different decision than the recorded one.</summary>
    public const int ReplayMismatch = 1;

    /// <summary>The command line is invalid.</summary>
    public const int Usage = 64;

    /// <summary>The state directory is in use, belongs to another node or cannot be parsed.</summary>
    public const int BadStateDirectory = 65;

    /// <summary>A member expelled this node, the other node of a pair is too old, or membership-corosync has failed.</summary>
    public const int Expelled = 69;

    /// <summary>An internal error, such as a violated invariant.</summary>
    public const int Internal = 70;

    /// <summary>A file, socket or address cannot be used.</summary>
    public const int InputOutput = 74;

    /// <summary>The configuration file or key file is invalid.</summary>
    public const int Configuration = 78;
}

/// <summary>Thrown when the daemon cannot start. The message is written for the operator and includes the remedy.</summary>
internal class DaemonStartException(int exitCode, string message) : Exception(message)
{
    /// <summary>The process exit code, one of the <see cref="Infrastructure.ExitCode"/> constants.</summary>
    public int ExitCode { get; } = exitCode;
}
