using System.Text;
using System.Text.RegularExpressions;

namespace Membership.Cli.Import.Routers;

/// <summary>One ucarp with its options, by their long names.</summary>
/// <param name="Origin">Where it stands; without the password.</param>
internal sealed record UcarpSettings(OriginalLine Origin, IReadOnlyDictionary<string, string> Options)
{
    /// <summary>Words that ucarp does not know, or does not read.</summary>
    public IReadOnlyList<string> Strays { get; init; } = [];

    /// <summary>Variables of its settings file that the import does not know.</summary>
    public IReadOnlyList<string> UnknownVariables { get; init; } = [];

    /// <summary>Addresses of other stanzas of the same /etc/network/interfaces, by their interface: there lies the one that <c>ifup eth0:ucarp</c> sets.</summary>
    public IReadOnlyDictionary<string, string> Stanzas { get; init; } = new Dictionary<string, string>();

    /// <summary>The value of an option; null: it is not there.</summary>
    public string? this[string option] => Options.GetValueOrDefault(option) is { Length: > 0 } value ? value : null;
}

/// <summary>Finds ucarp where people write it down: a command line, its <c>vip-001.conf</c>, a stanza in /etc/network/interfaces. Takes any text.</summary>
internal static partial class UcarpFile
{
    /// <summary>A file of any of the three kinds.</summary>
    public static bool Is(string text) => AnyUcarp().IsMatch(text) && !text.Contains("totem", StringComparison.Ordinal);

    /// <summary>Every ucarp in a file.</summary>
    public static IReadOnlyList<UcarpSettings> Read(string file, string text)
    {
        var found = new List<UcarpSettings>();
        var lines = text.Split('\n');
        for (var index = 0; index < lines.Length; index++)
        {
            var (number, line) = (index + 1, lines[index].Trim());
            while (line.EndsWith('\\') && index + 1 < lines.Length)
                line = line[..^1] + " " + lines[++index].Trim();
            if (!line.StartsWith('#') && CommandOf(line) is { } words)
                found.Add(Command(file, number, words));
        }
        return found.Count > 0 ? found : [.. Stanzas(file, lines), .. Settings(file, lines)];
    }

    /// <summary>The words of a command line, without the program.</summary>
    public static UcarpSettings Command(string file, int line, IReadOnlyList<string> words)
    {
        var options = new SortedDictionary<string, string>(StringComparer.Ordinal);
        var strays = UcarpOptions.Read(words, options);
        return new UcarpSettings(new OriginalLine(file, line, Shown(options)), options) { Strays = strays };
    }

    private static string Shown(SortedDictionary<string, string> options) =>
        "ucarp " + string.Join(' ', options.Where(static option => option.Key != "pass").Select(static option => !UcarpOptions.HasValue(option.Key) ? $"--{option.Key}" : $"--{option.Key}={option.Value}"));

    // The first word that is the program, with an option behind it.
    private static List<string>? CommandOf(string line)
    {
        var words = ShellWords(line);
        var program = words.FindIndex(static word => word == "ucarp" || word.EndsWith("/ucarp", StringComparison.Ordinal));
        return program >= 0 && program + 1 < words.Count && words[program + 1].StartsWith('-') ? words[(program + 1)..] : null;
    }

    /// <summary>As a shell splits them, without what it would put in.</summary>
    public static List<string> ShellWords(string line)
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
            else if (letter == '\\' && index + 1 < line.Length && (quote == '\0' || (quote == '"' && line[index + 1] is '"' or '\\' or '$' or '`')))
                word.Append(line[++index]);
            else
                word.Append(letter);
        }
        if (word is not null)
            words.Add(word.ToString());
        return words;
    }

    // VIP_ADDRESS="10.0.0.254", one ucarp a file; its number may be in the name of the file.
    private static IEnumerable<UcarpSettings> Settings(string file, string[] lines)
    {
        var options = new SortedDictionary<string, string>(StringComparer.Ordinal);
        var number = Number().Match(Path.GetFileName(file));
        if (number.Success)
            options["vhid"] = number.Groups[1].Value.TrimStart('0');
        var (first, strays, unknown) = (0, new List<string>(), new List<string>());
        for (var index = 0; index < lines.Length; index++)
        {
            if (Assignment().Match(lines[index]) is not { Success: true } match)
                continue;
            var (key, value) = (match.Groups[1].Value, ShellWords(match.Groups[2].Value).FirstOrDefault(""));
            if (key is "OPTIONS" or "UCARP_OPTS")
                strays.AddRange(UcarpOptions.Read(ShellWords(value), options));
            else if (UcarpOptions.ByWord(key) is { } name && value.Length > 0)
                options[name] = value;
            else if (value.Length > 0)
                unknown.Add(key);
            if (key == "VIP_ADDRESS")
                first = index + 1;
        }
        var origin = new OriginalLine(file, first, Shown(options));
        if (options.ContainsKey("addr") || (number.Success && lines.Any(Assignment().IsMatch)))
            yield return new UcarpSettings(origin, options) { Strays = strays, UnknownVariables = unknown };
    }

    // ucarp-vip 10.0.0.254 below an iface; a second one has :1 behind its words.
    private static List<UcarpSettings> Stanzas(string file, string[] lines)
    {
        var found = new Dictionary<string, (int Line, SortedDictionary<string, string> Options, List<string> Strays)>(StringComparer.Ordinal);
        var stanzas = Addresses(lines);
        var card = "";
        for (var index = 0; index < lines.Length; index++)
        {
            var words = lines[index].Trim().Trim('\'').Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries);
            if (words is ["iface", var name, ..])
                card = name;
            if (words is not [var key, var value, ..] || !key.StartsWith("ucarp-", StringComparison.Ordinal))
                continue;
            var parts = key[6..].Split(':');
            var which = $"{card}:{(parts.Length > 1 ? parts[1] : "")}";
            if (!found.TryGetValue(which, out var entry))
                // Debian's if-up.d always gives --shutdown.
                found[which] = entry = (index + 1, new SortedDictionary<string, string>(StringComparer.Ordinal) { ["interface"] = card, ["srcip"] = stanzas.GetValueOrDefault(card, "").Split('/')[0], ["shutdown"] = UcarpOptions.Flag }, []);
            if (UcarpOptions.ByWord(parts[0]) is not { } option)
                entry.Strays.Add(key);
            else if (UcarpOptions.HasValue(option))
                entry.Options[option] = value;
            else if (UcarpOptions.IsOn(value))
                entry.Options[option] = UcarpOptions.Flag;
        }
        return [.. found.Values.Select(entry => new UcarpSettings(new OriginalLine(file, entry.Line, Shown(entry.Options)), entry.Options) { Strays = entry.Strays, Stanzas = stanzas })];
    }

    /// <summary>The address of each interface in an /etc/network/interfaces, with the length or the mask of its network where that is said.</summary>
    public static IReadOnlyDictionary<string, string> Addresses(IEnumerable<string> lines)
    {
        var addresses = new Dictionary<string, string>(StringComparer.Ordinal);
        var card = "";
        foreach (var words in lines.Select(static line => line.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries)))
            if (words is ["iface", var name, ..])
                card = name;
            else if (words is ["address", var own, ..] && card.Length > 0)
                addresses.TryAdd(card, own);
            else if (words is ["netmask", var mask, ..] && addresses.TryGetValue(card, out var known) && !known.Contains('/', StringComparison.Ordinal))
                addresses[card] = $"{known}/{mask}";
        return addresses;
    }

    [GeneratedRegex(@"\bucarp\b|^\s*(VIP_ADDRESS|BIND_INTERFACE)=", RegexOptions.Multiline)]
    private static partial Regex AnyUcarp();

    [GeneratedRegex(@"^\s*([A-Z_]+)=(.*)$")]
    private static partial Regex Assignment();

    [GeneratedRegex(@"^vip-(\d+)\.conf$")]
    private static partial Regex Number();
}
