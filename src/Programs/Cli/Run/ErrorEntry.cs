namespace Membership.Cli.Run;

/// <summary>One entry of the error catalogue, with the texts shown to the operator.</summary>
/// <param name="Code">The error code: MB followed by four digits. Codes are never reused.</param>
/// <param name="ExitCode">The process exit code for this error.</param>
/// <param name="Message">The error message, with {placeholders} for the actual values.</param>
/// <param name="Cause">The usual cause of the error.</param>
/// <param name="Fix">The suggested fix.</param>
internal sealed record ErrorEntry(string Code, int ExitCode, string Message, string Cause, string Fix);
