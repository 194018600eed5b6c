using Membership.KeeperContract;
using Membership.Text;

namespace Membership.Keeper.Processes;

/// <summary>Prepares a line of a program's output for a message.</summary>
internal static class ProgramOutput
{
    /// <summary>Returns the line for a reason text, which reaches all nodes. Only operators see this part of it.</summary>
    public static string Quote(string line) => ConfidentialText.Mark(Sanitize(line));

    /// <summary>Returns the line as printable text of limited length, without the credentials of URLs.</summary>
    public static string Sanitize(string line) => SingleLineText.Sanitize(UrlRedactor.Redact(line), SingleLineText.QuotedOutputLengthMax);
}
