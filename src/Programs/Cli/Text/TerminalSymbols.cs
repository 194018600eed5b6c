namespace Membership.Cli.Text;

/// <summary>The symbols used on screens, in Unicode or as an ASCII fallback.</summary>
internal sealed record TerminalSymbols(string Dot, string Triangle, string Cross, string Bar, string Corner, string Separator, string Micro)
{
    /// <summary>Returns the symbols that the terminal can display.</summary>
    public static TerminalSymbols ForTerminal(Terminal terminal) => terminal.HasUnicode
        ? new TerminalSymbols("●", "▲", "✖", "│", "└", "·", "µs")
        : new TerminalSymbols("*", "!", "x", "|", "`-", "-", "us");
}
