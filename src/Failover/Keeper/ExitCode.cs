namespace Membership.Keeper;

/// <summary>The keeper's process exit codes. The values match those of membershipd.</summary>
internal static class ExitCode
{
    public const int Ok = 0;

    /// <summary>The command line is invalid.</summary>
    public const int UsageError = 64;

    /// <summary>Another keeper is already using the directory.</summary>
    public const int DirectoryInUse = 65;

    /// <summary>An internal error (a bug) stopped the keeper.</summary>
    public const int InternalError = 70;

    /// <summary>An I/O error occurred on a file or socket.</summary>
    public const int IoError = 74;
}

/// <summary>Thrown when the keeper cannot start. The message tells the operator how to fix the problem.</summary>
internal sealed class KeeperStartException(int exitCode, string message) : Exception(message)
{
    /// <summary>The process exit code, one of the <see cref="Keeper.ExitCode"/> constants.</summary>
    public int ExitCode { get; } = exitCode;
}
