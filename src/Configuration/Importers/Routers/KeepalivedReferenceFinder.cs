using System.Text.RegularExpressions;

namespace Membership.Import.Routers;

/// <summary>
/// Finds scripts that control or query the keepalived process: stopping it to force a failover, restarting it, or checking whether it is
/// running.
/// </summary>
internal static partial class KeepalivedReferenceFinder
{
    /// <summary>
    /// Returns the command, or the first line of its script, that refers to the keepalived process. Returns null if there is none.
    /// </summary>
    /// <param name="command">The command as written in keepalived.conf.</param>
    /// <param name="program">The path of the program that the command runs.</param>
    /// <param name="machine">The local host, from which the script is read if it exists there.</param>
    public static string? Find(string command, string program, LocalHostFacts machine)
    {
        if (RefersToKeepalived(command))
            return command;
        if (machine.ReadScript(program) is not { } text)
            return null;
        var lines = text.Split('\n');
        var index = Array.FindIndex(lines, static line => !line.TrimStart().StartsWith('#') && RefersToKeepalived(line));
        return index < 0 ? null : $"{program}, line {index + 1} ({lines[index].Trim()})";
    }

    private static bool RefersToKeepalived(string line) => ProcessCommandPattern().IsMatch(line) && KeepalivedNamePattern().IsMatch(line);

    [GeneratedRegex(@"\b(systemctl|service|rc-service|invoke-rc\.d|kill|killall|pkill|pgrep|pidof|ps)\b|/(init|rc)\.d/")]
    private static partial Regex ProcessCommandPattern();

    // Matches the keepalived process, init script or PID file, but not other files in a directory named keepalived.
    [GeneratedRegex(@"(?<![\w/.-])keepalived(?![\w/])|/(init|rc)\.d/keepalived\b|keepalived\.pid\b")]
    private static partial Regex KeepalivedNamePattern();
}
