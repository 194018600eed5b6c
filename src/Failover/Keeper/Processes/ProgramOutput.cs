using Membership.KeeperContract;
using Membership.Text;

namespace Membership.Keeper.Processes;

/// <summary>Prepares a line of a program's output for a reason text, which all nodes log and show.</summary>
internal static class ProgramOutput
{
    /// <summary>Returns the line as printable text of limited length, without the credentials of URLs.</summary>
    public static string Quote(string line) => SingleLineText.Sanitize(UrlRedactor.Redact(line), SingleLineText.QuotedOutputLengthMax);
}
