using Membership.V1;

namespace Membership.Cli.Problems;

/// <summary>Formats what happens next: the step of the cluster with its deadline, and the remedies as alternatives.</summary>
internal static class OutlookFormatter
{
    /// <summary>Adds one line for the step, if there is one, and one for each remedy.</summary>
    public static void AddTo(Screen screen, Outlook outlook, string indent)
    {
        var isFirst = true;
        if (outlook.Text.Length > 0) AddLine(outlook.Text, "");

        // After a missed deadline, the first remedy is no longer an alternative to waiting.
        isFirst |= outlook.LeftMs < 0;

        // A text with several steps quotes its commands. One of them at its end would read as the last step.
        foreach (var remedy in outlook.Remedies)
            AddLine(
                remedy.Text,
                remedy.Text.Contains($"`{remedy.Command}`", StringComparison.Ordinal) ? "" : FormatCommand(remedy.Command, remedy.On));

        void AddLine(string text, string command)
        {
            AddStep(screen, indent, isFirst, text, command);
            isFirst = false;
        }
    }

    /// <summary>Adds a line such as <c>next: Start it · mbr resource start web</c>, or an alternative to the line above.</summary>
    public static void AddStep(Screen screen, string indent, bool isFirst, string text, string command)
    {
        var symbols = TerminalSymbols.ForTerminal(screen.Terminal);
        screen.AddLine(
            new StyledSpan($"{indent}{(isFirst ? $"{symbols.Corner} next" : $"{new string(' ', symbols.Corner.Length)}   or")}: {text}"),
            new StyledSpan(text.Length > 0 && command.Length > 0 ? $" {symbols.Separator} " : ""),
            new StyledSpan(command, noWrap: true));
    }

    /// <summary>Formats a command and the node to run it on, such as <c>on n1: systemctl start membershipd</c>.</summary>
    public static string FormatCommand(string command, string on) =>
        command.Length == 0 || on.Length == 0 ? command : $"on {on}: {command}";
}
