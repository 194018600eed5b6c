using Membership.Keeper.Processes;

namespace Membership.Keeper.Ocf;

/// <summary>The exit codes of the OCF resource agent API 1.1.</summary>
internal enum OcfExitCode
{
    Success = 0,
    GenericError = 1,
    InvalidParameter = 2,
    Unimplemented = 3,
    InsufficientPrivilege = 4,
    NotInstalled = 5,
    NotConfigured = 6,
    NotRunning = 7,
    RunningPromoted = 8,
    FailedPromoted = 9,
    Degraded = 190,
    DegradedPromoted = 191,
}

/// <summary>The outcome of one call of an agent.</summary>
/// <param name="Exit">How the agent ended, or null if it was killed because it took too long.</param>
/// <param name="Explanation">The agent's exit reason or last output, as a suffix for a message. May be empty.</param>
internal sealed record OcfResult(OcfAction Action, ExitStatus? Exit, string Explanation)
{
    /// <summary>The exit code, which may be one that OCF does not define. Null after a timeout or a signal.</summary>
    public OcfExitCode? Code => (OcfExitCode?)Exit?.ExitCode;

    /// <summary>Whether the resource runs, according to a monitor or start action.</summary>
    public bool IsRunning => IsDegraded || Code is OcfExitCode.Success or OcfExitCode.RunningPromoted;

    public bool IsPrimary => Code is OcfExitCode.RunningPromoted or OcfExitCode.DegradedPromoted or OcfExitCode.FailedPromoted;

    public bool IsDegraded => Code is OcfExitCode.Degraded or OcfExitCode.DegradedPromoted;

    /// <summary>Whether the agent rejected its parameters or this host before it looked at the resource.</summary>
    public bool IsSetupError => Code is >= OcfExitCode.InvalidParameter and <= OcfExitCode.NotConfigured;

    /// <summary>Describes the outcome, for example <c>monitor exited with code 7 (not running)</c>.</summary>
    public override string ToString() => Exit is not { } exit
        ? $"{Action.Name} timed out after {Action.Timeout.TotalSeconds} s{Explanation}"
        : $"{Action.Name} {exit}{(Code is { } code ? $" ({Describe(code)})" : "")}{Explanation}";

    private string Describe(OcfExitCode code) => code switch
    {
        OcfExitCode.Success => Action.Name == "monitor" ? "running" : "success",
        OcfExitCode.GenericError => "error",
        OcfExitCode.InvalidParameter => "a parameter is not valid on this node",
        OcfExitCode.Unimplemented => "the agent does not implement this action",
        OcfExitCode.InsufficientPrivilege => "insufficient privileges",
        OcfExitCode.NotInstalled => "a required program or file is not installed",
        OcfExitCode.NotConfigured => "the parameters are not valid",
        OcfExitCode.NotRunning => "not running",
        OcfExitCode.RunningPromoted => "running as primary",
        OcfExitCode.FailedPromoted => "failed as primary",
        OcfExitCode.Degraded => "running, but degraded",
        OcfExitCode.DegradedPromoted => "running as primary, but degraded",
        _ => "not an OCF exit code",
    };
}
