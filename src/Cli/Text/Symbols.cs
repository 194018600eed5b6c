namespace Membership.Cli.Text;

/// <summary>The symbols used on screens, in Unicode or as an ASCII fallback.</summary>
internal sealed record Symbols(string Dot, string Triangle, string Cross, string Bar, string Corner, string Separator, string Micro)
{
    /// <summary>Returns the symbols that the terminal can display.</summary>
    public static Symbols ForTerminal(Terminal terminal) => terminal.HasUnicode
        ? new Symbols("●", "▲", "✖", "│", "└", "·", "µs")
        : new Symbols("*", "!", "x", "|", "`-", "-", "us");
}
