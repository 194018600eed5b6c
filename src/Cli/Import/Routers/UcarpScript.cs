using System.Text.RegularExpressions;

namespace Membership.Cli.Import.Routers;

/// <summary>The result of analyzing a ucarp up script, which is the only source of the virtual IP's prefix length and of any additional addresses.</summary>
/// <param name="Addresses">The addresses that the script configures, with their prefix lengths if specified.</param>
/// <param name="DoesMore">Whether the script also runs commands that the cluster does not replace.</param>
internal sealed partial record UcarpScript(IReadOnlyList<ServiceAddress> Addresses, bool DoesMore)
{
    private static readonly string[] Harmless = ["set", "exit", "echo", "logger", "true", ":", "arping", "send_arp"];   // The ARP tools are not needed, because the cluster announces virtual IPs itself.

    /// <summary>Shell words that may precede a command, and shell keywords and test commands that have no side effects.</summary>
    private static readonly string[] Leading = ["exec", "sudo", "then", "else", "do"], Asking = ["if", "elif", "fi", "done", "[", "[[", "test"];

    /// <summary>Analyzes the script's commands, assuming that ucarp calls it with the interface, the address and the <c>--xparam</c> value.</summary>
    /// <param name="text">The content of the script.</param>
    /// <param name="parameters">The values of $1, $2 and $3.</param>
    /// <param name="origin">The source line that refers to the script.</param>
    /// <param name="stanza">Returns the address of an interface in /etc/network/interfaces, or null if it has none.</param>
    public static UcarpScript Read(string text, IReadOnlyList<string> parameters, OriginalLine origin, Func<string, string?> stanza)
    {
        var (found, doesMore) = (new List<ServiceAddress>(), false);
        var variables = parameters.Select(static (value, index) => (Name: $"{index + 1}", Value: value)).ToDictionary(static each => each.Name, static each => each.Value, StringComparer.Ordinal);
        foreach (var command in text.Split('\n').SelectMany(static line => line.Replace("&&", ";", StringComparison.Ordinal).Split(';')))
        {
            var words = UcarpFile.ShellWords(command).TakeWhile(static word => !word.StartsWith('#') && word is not "&" and not "||" && !word.Contains('>', StringComparison.Ordinal)).Select(word => Variable().Replace(word, match => variables.GetValueOrDefault(match.Groups[1].Value, match.Value))).ToList();
            while (words.Count > 0 && Leading.Contains(words[0]))
                words.RemoveAt(0);
            if (words.Count == 0 || Asking.Contains(words[0]) || Harmless.Contains(Path.GetFileName(words[0])))
                continue;
            if (words is [var only] && Assignment().Match(only) is { Success: true } assignment)
            {
                variables[assignment.Groups[1].Value] = assignment.Groups[2].Value;
                continue;
            }
            if (Set(words, stanza) is { } set && ImportRules.ServiceAddress(set.Address.Split('/')[0], Length(set.Address), out _) is { } address && (set.Interface is null || ImportRules.IsInterface(set.Interface)))
                found.Add(new ServiceAddress(address, set.Interface, origin));
            else
                doesMore = true;
        }
        return new UcarpScript(found, doesMore);
    }

    /// <summary>Returns the address and interface that an <c>ifup</c>, <c>ifconfig</c> or <c>ip</c> command configures, or null for any other command.</summary>
    private static (string Address, string? Interface)? Set(List<string> words, Func<string, string?> stanza)
    {
        var program = Path.GetFileName(words[0]);
        if (program == "ifup" && words.Count == 2 && stanza(words[1]) is { } own)
            return (own, words[1].Split(':')[0]);
        if (program == "ifconfig" && words.Count > 2)
            return (words[2].Contains('/', StringComparison.Ordinal) || words.IndexOf("netmask") is not (> 0 and var mask) || mask + 1 == words.Count ? words[2] : $"{words[2]}/{words[mask + 1]}", words[1].Split(':')[0]);
        words = [.. words.Skip(1).Where(static word => !word.StartsWith('-'))];
        if (program != "ip" || words is not [var what, "add" or "a" or "replace", .. var rest] || !"address".StartsWith(what, StringComparison.Ordinal))
            return null;
        var card = rest.IndexOf("dev") is >= 0 and var at && at + 1 < rest.Count ? rest[at + 1] : null;
        return rest.Find(static word => ForeignAddress.Parse(word.Split('/')[0]) is not null) is { } address ? (address, card?.Split(':')[0]) : null;
    }

    /// <summary>Returns the prefix length of an address with a suffix such as /24 or /255.255.255.0, or 0 if it has no valid suffix.</summary>
    private static int Length(string address) => address.Split('/') is [_, var text] ? ImportRules.PrefixLength(text) ?? 0 : 0;

    [GeneratedRegex(@"\$\{?(\d|[A-Za-z_]\w*)\}?")]
    private static partial Regex Variable();

    [GeneratedRegex(@"^([A-Za-z_]\w*)=(.*)$")]
    private static partial Regex Assignment();
}
