namespace Membership.Cli.Run;

/// <summary>Prints an error as text (code, message, cause and fix) or as one line of JSON.</summary>
internal static class ErrorWriter
{
    /// <summary>Prints <paramref name="error"/> in the selected format.</summary>
    public static void Write(TextWriter writer, CliException error, bool json) => writer.WriteLine(json
        ? JsonText.Format(new ErrorJson(ErrorDetailsJson.From(error)))
        : $"{error.Entry.Code} {error.Message}\n  cause: {error.Cause}\n  fix: {error.Fix}");
}
