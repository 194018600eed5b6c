namespace Membership.Cli.Run;

/// <summary>The exit codes of <c>mbr</c>. Scripts depend on them, so their meanings never change.</summary>
/// <remarks>Codes from 64 upwards follow sysexits.h.</remarks>
internal static class ExitCode
{
    /// <summary>The command succeeded.</summary>
    public const int Ok = 0;

    /// <summary>The daemon was reached, but the operation failed.</summary>
    public const int Failed = 1;

    /// <summary>This partition has no quorum, or a check is critical.</summary>
    public const int NotQuorate = 2;

    /// <summary>The daemon cannot be reached at its socket.</summary>
    public const int Unreachable = 3;

    /// <summary>The named node, view, group, lock or resource does not exist.</summary>
    public const int NotFound = 4;

    /// <summary>The caller does not have permission for the operation.</summary>
    public const int Denied = 5;

    /// <summary>The operation timed out.</summary>
    public const int TimedOut = 6;

    /// <summary>The cluster works but needs attention. Used only by <c>mbr check</c> and <c>mbr doctor</c>.</summary>
    public const int Degraded = 7;

    /// <summary>The command line is invalid.</summary>
    public const int Usage = 64;

    /// <summary>Data or state is invalid, such as a corrupt file or a response that violates the API contract.</summary>
    public const int BadData = 65;

    /// <summary>A file or the output cannot be read or written.</summary>
    public const int InputOutput = 74;

    /// <summary>The operation failed temporarily, and a retry may succeed.</summary>
    public const int TemporaryFailure = 75;

    /// <summary>The configuration is invalid.</summary>
    public const int Configuration = 78;

    /// <summary>Every exit code with its description, for the manual pages.</summary>
    public static IReadOnlyList<(int Code, string Meaning)> All { get; } =
    [
        (Ok, "the command succeeded"),
        (Failed, "the operation failed"),
        (NotQuorate, "this partition has no quorum, or a check is critical"),
        (Unreachable, "the daemon cannot be reached"),
        (NotFound, "the named object was not found"),
        (Denied, "permission denied"),
        (TimedOut, "the operation timed out"),
        (Degraded, "a check or doctor has warnings"),
        (Usage, "the command line is invalid"),
        (BadData, "data or state is invalid"),
        (InputOutput, "a file or the output cannot be read or written"),
        (TemporaryFailure, "temporary failure; a retry may succeed"),
        (Configuration, "the configuration is invalid"),
    ];

    /// <summary>Returns the description of an exit code.</summary>
    public static string Describe(int code) => All.First(each => each.Code == code).Meaning;
}
