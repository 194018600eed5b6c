namespace Membership.Cli.Run;

/// <summary>Prints an error as text (code, message, cause and fix) or as one line of JSON.</summary>
internal static class ErrorWriter
{
    /// <summary>Prints <paramref name="error"/> in the selected format.</summary>
    public static void Write(TextWriter writer, CliException error, bool json) => writer.WriteLine(json
        ? ToJson(error)
        : $"{error.Entry.Code} {error.Message}\n  cause: {error.Cause}\n  fix: {error.Fix}");

    private static string ToJson(CliException error) => JsonText.FormatObject(json =>
    {
        json.WriteStartObject("error");
        json.WriteString("code", error.Entry.Code);
        json.WriteString("message", error.Message);
        json.WriteString("cause", error.Cause);
        json.WriteString("fix", error.Fix);
        json.WriteNumber("exit", error.Entry.ExitCode);
        json.WriteEndObject();
    });
}
