using Membership.Text;

namespace Membership.Cli.Setup;

/// <summary>The progress lines and errors that all setup commands share.</summary>
internal static class SetupReports
{
    /// <summary>Prints a line to standard error. With <c>--json</c>, the line is an object with the field <c>progress</c>.</summary>
    public static void ReportProgress(this CommandContext context, string text)
    {
        // An invitation reports from several connections.
        lock (context.Host)
            context.Host.Error.WriteLine(context.Json ? JsonText.Format(new SetupProgressJson(text)) : Escape.ForTerminal(text));
    }

    /// <summary>Creates the error for an obstacle that the operator can remove.</summary>
    public static CliException Fail(string problem, string fix) => new(ErrorCatalogue.SetupFailed, ("problem", problem), ("fix", fix));
}
