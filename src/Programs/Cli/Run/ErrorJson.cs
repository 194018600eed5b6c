using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.Run;

/// <summary>The line that a failed command prints to standard error.</summary>
internal sealed record ErrorJson(ErrorDetailsJson Error) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => RunJsonContext.Default.ErrorJson;
}

/// <summary>An error with its cause, its fix and the exit code.</summary>
internal sealed record ErrorDetailsJson(string Code, string Message, string Cause, string Fix, int Exit)
{
    public static ErrorDetailsJson From(CliException error) =>
        new(error.Entry.Code, error.Message, error.Cause, error.Fix, error.Entry.ExitCode);
}
