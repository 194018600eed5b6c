namespace Membership.Daemon.Outlooks;

/// <summary>Words a remedy for the fields that hold only text.</summary>
internal static class RemedyText
{
    /// <summary>Returns the remedy's sentence with its command and the node on which to run it.</summary>
    public static string Format(V1.Remedy remedy) => remedy.Command.Length == 0 || Quotes(remedy.Text, remedy.Command)
        ? remedy.Text
        : $"{remedy.Text} (`{remedy.Command}`{(remedy.On.Length > 0 ? $" on {remedy.On}" : "")})";

    /// <summary>Returns true if a text already shows a command.</summary>
    public static bool Quotes(string text, string command) => text.Contains($"`{command}`", StringComparison.Ordinal);
}
