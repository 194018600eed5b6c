namespace Membership.Cli.Checks;

/// <summary>The result of one check of <c>mbr doctor</c>.</summary>
/// <param name="Check">The name of the check, such as configuration, key or port.</param>
/// <param name="State">The severity, or null if the check was skipped. <paramref name="Text"/> then gives the reason.</param>
/// <param name="Text">A one-sentence description that includes the observed values.</param>
/// <param name="Fix">The suggested fix, or empty if no action is needed.</param>
internal sealed record DoctorFinding(string Check, CheckState? State, string Text, string Fix)
{
    /// <summary>Creates a finding for a check that passed.</summary>
    public static DoctorFinding Ok(string check, string text) => new(check, CheckState.Ok, text, "");

    /// <summary>Creates a finding for something that works but needs attention.</summary>
    public static DoctorFinding Warning(string check, string text, string fix) => new(check, CheckState.Warning, text, fix);

    /// <summary>Creates a critical finding for something that does not work.</summary>
    public static DoctorFinding Critical(string check, string text, string fix) => new(check, CheckState.Critical, text, fix);

    /// <summary>Creates a finding for a check that could not run.</summary>
    public static DoctorFinding Skipped(string check, string reason) => new(check, null, reason, "");
}
