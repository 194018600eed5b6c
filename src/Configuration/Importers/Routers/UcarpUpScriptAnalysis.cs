using System.Text.RegularExpressions;
using Membership.Settings;

namespace Membership.Import.Routers;

/// <summary>
/// The result of analyzing a ucarp up script, which is the only source of the virtual IP's prefix length and of any additional addresses.
/// </summary>
/// <param name="Addresses">The addresses that the script configures, with their prefix lengths if specified.</param>
/// <param name="HasOtherCommands">Whether the script also runs commands that the cluster does not replace.</param>
internal sealed partial record UcarpUpScriptAnalysis(IReadOnlyList<ImportedVirtualIp> Addresses, bool HasOtherCommands)
{
    /// <summary>A command configures an address from a variable whose value is unknown.</summary>
    public bool HasUnknownAddress { get; init; }

    // The ARP tools are not needed, because the cluster announces virtual IPs itself.
    private static readonly string[] IgnoredCommands = ["set", "exit", "echo", "logger", "true", ":", "arping", "send_arp"];

    /// <summary>Shell words that may precede a command, and shell keywords and test commands that have no side effects.</summary>
    private static readonly string[] CommandPrefixes = ["exec", "sudo", "then", "else", "do", "export"], ConditionWords =
        ["if", "elif", "fi", "done", "[", "[[", "test"];

    /// <summary>
    /// Analyzes the script's commands, assuming that ucarp calls it with the interface, the address and the <c>--xparam</c> value.
    /// </summary>
    /// <param name="text">The content of the script.</param>
    /// <param name="parameters">The values of $1, $2 and $3.</param>
    /// <param name="origin">The source line that refers to the script.</param>
    /// <param name="findInterfaceAddress">Returns the address of an interface in /etc/network/interfaces, or null if it has none.</param>
    /// <param name="readText">Reads a file that the script includes, or returns null.</param>
    public static UcarpUpScriptAnalysis Read(
        string text, IReadOnlyList<string> parameters, ImportSourceLine origin, Func<string, string?> findInterfaceAddress,
        Func<string, string?> readText)
    {
        var (found, hasOtherCommands, hasUnknownAddress) = (new List<ImportedVirtualIp>(), false, false);
        text = IncludePattern().Replace(text, match => readText(match.Groups["path"].Value) ?? match.Value);
        var variables = parameters.Select(static (value, index) => (Name: $"{index + 1}", Value: value))
            .ToDictionary(static each => each.Name, static each => each.Value, StringComparer.Ordinal);
        foreach (var command in text.Split('\n').SelectMany(static line => line.Replace("&&", ";", StringComparison.Ordinal).Split(';')))
        {
            var words = UcarpFile.SplitShellWords(command)
                .TakeWhile(
                    static word => !word.StartsWith('#') && word is not "&" and not "||" && !word.Contains('>', StringComparison.Ordinal))
                .Select(word => VariablePattern().Replace(word, match => variables.GetValueOrDefault(match.Groups[1].Value, match.Value)))
                .ToList();
            while (words.Count > 0 && CommandPrefixes.Contains(words[0]))
                words.RemoveAt(0);
            if (words.Count == 0 || ConditionWords.Contains(words[0]) || IgnoredCommands.Contains(Path.GetFileName(words[0])))
                continue;
            if (words is [var only] && AssignmentPattern().Match(only) is { Success: true } assignment)
            {
                variables[assignment.Groups[1].Value] = assignment.Groups[2].Value;
                continue;
            }
            if (ParseAddressCommand(words, findInterfaceAddress) is { } configured
                && ImportRules.FormatVirtualIp(configured.Address.Split('/')[0], GetPrefixLength(configured.Address), out _) is { } address
                && configured.Interface?.Split(':')[0] is var name && (name is null || ImportRules.IsValidInterfaceName(name)))
                found.Add(new ImportedVirtualIp(address, name, origin) { Label = FindLabel(words, address, configured.Interface) });
            else if (words.Exists(VariablePattern().IsMatch) && IsAddressCommand(words))
                hasUnknownAddress = true;
            else
                hasOtherCommands = true;
        }
        return new UcarpUpScriptAnalysis(found, hasOtherCommands) { HasUnknownAddress = hasUnknownAddress };
    }

    // ifconfig and ifup take the label in place of the interface.
    private static string? FindLabel(List<string> words, string address, string? interfaceName) =>
        (words.SkipWhile(static word => word != "label").ElementAtOrDefault(1) ?? interfaceName) is { } label
        && label.Contains(':', StringComparison.Ordinal) && !label.Contains('$', StringComparison.Ordinal) && AddressLabel.IsValid(label)
        && !address.Contains(':', StringComparison.Ordinal)
            ? label
            : null;

    private static bool IsAddressCommand(List<string> words)
    {
        var (program, first) = (Path.GetFileName(words[0]), words.Skip(1).FirstOrDefault(static word => !word.StartsWith('-')));
        return program == "ifconfig" || (program == "ip" && first is [_, ..] && "address".StartsWith(first, StringComparison.Ordinal));
    }

    /// <summary>
    /// Returns the address and the interface or alias that an <c>ifup</c>, <c>ifconfig</c> or <c>ip</c> command configures, or null for
    /// any other command.
    /// </summary>
    private static (string Address, string? Interface)? ParseAddressCommand(List<string> words, Func<string, string?> findInterfaceAddress)
    {
        var program = Path.GetFileName(words[0]);
        if (program == "ifup" && words.Count == 2 && findInterfaceAddress(words[1]) is { } stanzaAddress)
            return (stanzaAddress, words[1]);
        if (program == "ifconfig" && words.Count > 2)
            return (words[2].Contains('/', StringComparison.Ordinal) || words.IndexOf("netmask") is not (> 0 and var mask)
                || mask + 1 == words.Count
                ? words[2]
                : $"{words[2]}/{words[mask + 1]}",
                words[1]);
        words = [.. words.Skip(1).Where(static word => !word.StartsWith('-'))];
        if (program != "ip" || words is not [var ipObject, "add" or "a" or "replace", .. var rest]
            || !"address".StartsWith(ipObject, StringComparison.Ordinal))
            return null;
        var interfaceName = rest.IndexOf("dev") is >= 0 and var at && at + 1 < rest.Count ? rest[at + 1] : null;
        return rest.Find(static word => ImportedAddressParser.Parse(word.Split('/')[0]) is not null) is { } address
            ? (address, interfaceName)
            : null;
    }

    /// <summary>
    /// Returns the prefix length of an address with a suffix such as /24 or /255.255.255.0, or 0 if it has no valid suffix.
    /// </summary>
    private static int GetPrefixLength(string address) =>
        address.Split('/') is [_, var text] ? ImportRules.ParsePrefixLength(text) ?? 0 : 0;

    [GeneratedRegex(@"\$\{?(\d|[A-Za-z_]\w*)\}?")]
    private static partial Regex VariablePattern();

    [GeneratedRegex(@"^[ \t]*(\.|source)[ \t]+[""']?(?<path>/[^\s""'$;\0]+)[""']?[ \t\r]*$", RegexOptions.Multiline)]
    private static partial Regex IncludePattern();

    [GeneratedRegex(@"^([A-Za-z_]\w*)=(.*)$")]
    private static partial Regex AssignmentPattern();
}
