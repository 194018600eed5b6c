using System.Text;
using System.Text.RegularExpressions;

namespace Membership.Import.Routers;

/// <summary>The options of one ucarp instance, keyed by their long names.</summary>
/// <param name="Origin">The source line of the instance, with the password omitted.</param>
internal sealed record UcarpSettings(ImportSourceLine Origin, IReadOnlyDictionary<string, string> Options)
{
    /// <summary>The arguments that ucarp does not recognize or ignores.</summary>
    public IReadOnlyList<string> UnrecognizedArguments { get; init; } = [];

    /// <summary>The variables in the instance's settings file that the importer does not recognize.</summary>
    public IReadOnlyList<string> UnknownVariables { get; init; } = [];

    /// <summary>
    /// The address of each stanza in the same /etc/network/interfaces, keyed by interface name. Used to find the address that
    /// <c>ifup eth0:ucarp</c> sets.
    /// </summary>
    public IReadOnlyDictionary<string, string> InterfaceAddresses { get; init; } = new Dictionary<string, string>();

    /// <summary>Returns the value of an option, or null if it is absent or empty.</summary>
    public string? this[string option] => Options.GetValueOrDefault(option) is { Length: > 0 } value ? value : null;
}

/// <summary>
/// Parses ucarp settings from a command line, a <c>vip-001.conf</c> file or a stanza in /etc/network/interfaces. Accepts arbitrary text
/// without throwing.
/// </summary>
internal static partial class UcarpFile
{
    /// <summary>Returns whether the text looks like a ucarp command line, settings file or interfaces stanza.</summary>
    public static bool Recognizes(string text) => UcarpContentPattern().IsMatch(text) && !text.Contains("totem", StringComparison.Ordinal);

    /// <summary>Returns the settings of every ucarp instance defined in a file.</summary>
    /// <param name="readText">Reads a file that a script includes. Without it, such a script's variables are not expanded.</param>
    public static IReadOnlyList<UcarpSettings> Read(string file, string text, Func<string, string?>? readText = null) =>
        ReadCommandLines(file, text, readText ?? (static _ => null)) is [_, ..] found
            ? found
            : [.. ParseInterfaceStanzas(file, text.Split('\n')), .. ParseSettingsFile(file, text.Split('\n'))];

    /// <summary>Returns the instances that a script starts.</summary>
    public static List<UcarpSettings> ReadCommandLines(string file, string text, Func<string, string?> readText)
    {
        var found = new List<UcarpSettings>();
        var constants = new ShellConstants(text, readText);
        var lines = text.Split('\n');
        for (var index = 0; index < lines.Length; index++)
        {
            var (number, line) = (index + 1, lines[index].Trim());
            while (line.EndsWith('\\') && index + 1 < lines.Length)
                line = line[..^1] + " " + lines[++index].Trim();
            if (!line.StartsWith('#') && FindUcarpArguments(constants.Expand(line)) is { } words)
                found.Add(ParseCommandLine(file, number, words));
        }
        return found;
    }

    /// <summary>Parses the arguments of a ucarp command line, excluding the program name.</summary>
    public static UcarpSettings ParseCommandLine(string file, int line, IReadOnlyList<string> words)
    {
        var options = new SortedDictionary<string, string>(StringComparer.Ordinal);
        var unrecognized = UcarpOptions.Read(words, options);
        return new UcarpSettings(
            new ImportSourceLine(file, line, FormatRedacted(options)), options)
        { UnrecognizedArguments = unrecognized };
    }

    private static string FormatRedacted(SortedDictionary<string, string> options) =>
        "ucarp "
        + string.Join(
            ' ',
            options.Where(static option => option.Key != "pass")
                .Select(static option => !UcarpOptions.TakesValue(option.Key) ? $"--{option.Key}" : $"--{option.Key}={option.Value}"));

    // Returns the arguments after the first word that names the ucarp program, provided that an option follows it. Otherwise returns null.
    private static List<string>? FindUcarpArguments(string line)
    {
        var words = SplitShellWords(line);
        var program = words.FindIndex(static word => word == "ucarp" || word.EndsWith("/ucarp", StringComparison.Ordinal));
        return program >= 0 && program + 1 < words.Count && words[program + 1].StartsWith('-') ? words[(program + 1)..] : null;
    }

    /// <summary>Splits a line into words using shell quoting rules, without performing any expansion.</summary>
    public static List<string> SplitShellWords(string line)
    {
        var words = new List<string>();
        var (word, quote) = (default(StringBuilder), '\0');
        for (var index = 0; index < line.Length; index++)
        {
            var letter = line[index];
            if (quote == '\0' && char.IsWhiteSpace(letter))
            {
                if (word is not null)
                    words.Add(word.ToString());
                word = null;
                continue;
            }
            word ??= new StringBuilder();
            if (letter == quote)
                quote = '\0';
            else if (quote == '\0' && letter is '"' or '\'')
                quote = letter;
            else if (letter == '\\' && index + 1 < line.Length
                && (quote == '\0' || (quote == '"' && line[index + 1] is '"' or '\\' or '$' or '`')))
                word.Append(line[++index]);
            else
                word.Append(letter);
        }
        if (word is not null)
            words.Add(word.ToString());
        return words;
    }

    // Parses a file of assignments such as VIP_ADDRESS="10.0.0.254". Each file defines one instance, and the file name may contain its
    // vhid.
    private static IEnumerable<UcarpSettings> ParseSettingsFile(string file, string[] lines)
    {
        var options = new SortedDictionary<string, string>(StringComparer.Ordinal);
        var number = VipFileNamePattern().Match(Path.GetFileName(file));
        if (number.Success)
            options["vhid"] = number.Groups[1].Value.TrimStart('0');
        var (first, unrecognized, unknown) = (0, new List<string>(), new List<string>());
        for (var index = 0; index < lines.Length; index++)
        {
            if (AssignmentPattern().Match(lines[index]) is not { Success: true } match)
                continue;
            var (key, value) = (match.Groups[1].Value, SplitShellWords(match.Groups[2].Value).FirstOrDefault(""));
            if (key is "OPTIONS" or "UCARP_OPTS")
                unrecognized.AddRange(UcarpOptions.Read(SplitShellWords(value), options));
            else if (UcarpOptions.FindByFileKey(key) is { } name && value.Length > 0)
                options[name] = value;
            else if (value.Length > 0)
                unknown.Add(key);
            if (key == "VIP_ADDRESS")
                first = index + 1;
        }
        var origin = new ImportSourceLine(file, first, FormatRedacted(options));
        if (options.ContainsKey("addr") || (number.Success && lines.Any(AssignmentPattern().IsMatch)))
            yield return new UcarpSettings(origin, options) { UnrecognizedArguments = unrecognized, UnknownVariables = unknown };
    }

    // Parses options such as "ucarp-vip 10.0.0.254" in an iface stanza. A second instance has the suffix :1 on its option names.
    private static List<UcarpSettings> ParseInterfaceStanzas(string file, string[] lines)
    {
        var found = new Dictionary<string, (int Line, SortedDictionary<string, string> Options,
            List<string> UnrecognizedArguments)>(StringComparer.Ordinal);
        var stanzas = ParseInterfaceAddresses(lines);
        var interfaceName = "";
        for (var index = 0; index < lines.Length; index++)
        {
            var words = lines[index].Trim().Trim('\'').Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries);
            if (words is ["iface", var name, ..])
                interfaceName = name;
            if (words is not [var key, var value, ..] || !key.StartsWith("ucarp-", StringComparison.Ordinal))
                continue;
            var parts = key[6..].Split(':');
            var instanceKey = $"{interfaceName}:{(parts.Length > 1 ? parts[1] : "")}";
            if (!found.TryGetValue(instanceKey, out var entry))
                // Debian's if-up.d script always passes --shutdown.
                found[instanceKey] = entry = (index + 1,
                    new SortedDictionary<string, string>(StringComparer.Ordinal)
                    {
                        ["interface"] = interfaceName,
                        ["srcip"] = stanzas.GetValueOrDefault(interfaceName, "").Split('/')[0],
                        ["shutdown"] = UcarpOptions.FlagOptionValue,
                    }, []);
            if (UcarpOptions.FindByFileKey(parts[0]) is not { } option)
                entry.UnrecognizedArguments.Add(key);
            else if (UcarpOptions.TakesValue(option))
                entry.Options[option] = value;
            else if (UcarpOptions.IsEnabledValue(value))
                entry.Options[option] = UcarpOptions.FlagOptionValue;
        }
        return
        [
            .. found.Values.Select(entry =>
                new UcarpSettings(
                    new ImportSourceLine(file, entry.Line, FormatRedacted(entry.Options)),
                    entry.Options) { UnrecognizedArguments = entry.UnrecognizedArguments, InterfaceAddresses = stanzas }),
        ];
    }

    /// <summary>
    /// Returns the address of each interface in an /etc/network/interfaces file, with its prefix length or netmask if one is specified.
    /// </summary>
    public static IReadOnlyDictionary<string, string> ParseInterfaceAddresses(IEnumerable<string> lines)
    {
        var addresses = new Dictionary<string, string>(StringComparer.Ordinal);
        var interfaceName = "";
        foreach (var words in lines.Select(static line => line.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries)))
            if (words is ["iface", var name, ..])
                interfaceName = name;
            else if (words is ["address", var address, ..] && interfaceName.Length > 0)
                addresses.TryAdd(interfaceName, address);
            else if (words is ["netmask", var mask, ..] && addresses.TryGetValue(interfaceName, out var known)
                && !known.Contains('/', StringComparison.Ordinal))
                addresses[interfaceName] = $"{known}/{mask}";
        return addresses;
    }

    [GeneratedRegex(@"\bucarp\b|^\s*(VIP_ADDRESS|BIND_INTERFACE)=", RegexOptions.Multiline)]
    private static partial Regex UcarpContentPattern();

    [GeneratedRegex(@"^\s*(?:export\s+)?([A-Z_][A-Z0-9_]*)=(.*)$")]
    private static partial Regex AssignmentPattern();

    [GeneratedRegex(@"^vip-(\d+)\.conf$")]
    private static partial Regex VipFileNamePattern();
}
