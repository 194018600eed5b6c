namespace Membership.Import.Routers;

/// <summary>The command-line options of ucarp 1.5.2, and their names in the settings files of Linux distributions.</summary>
internal static class UcarpOptions
{
    /// <summary>The value stored for an option that takes no argument.</summary>
    public const string FlagOptionValue = "yes";

    private static readonly string[] FalseValues = ["no", "off", "false", "0"];

    /// <summary>The short letter and long name of each option, and whether it takes a value.</summary>
    private static readonly (char Letter, string Name, bool HasValue)[] All =
    [
        ('i', "interface", true), ('s', "srcip", true), ('m', "mcast", true), ('v', "vhid", true), ('p', "pass", true),
        ('o', "passfile", true), ('P', "preempt", false), ('n', "neutral", false), ('a', "addr", true),
        ('b', "advbase", true), ('k', "advskew", true), ('u', "upscript", true), ('d', "downscript", true), ('r', "deadratio", true),
        ('D', "debug", false), ('z', "shutdown", false), ('B', "daemonize", false),
        ('f', "facility", true), ('x', "xparam", true), ('S', "ignoreifstate", false), ('M', "nomcast", false), ('h', "help", false),
    ];

    /// <summary>
    /// Maps settings file variables, and the <c>ucarp-</c> keys of /etc/network/interfaces without that prefix, to long option names.
    /// </summary>
    private static readonly Dictionary<string, string> OptionsByFileKey =
        new[]
        {
            "vhid ID VID VHID vid", "interface BIND_INTERFACE INTERFACE", "srcip SOURCE_ADDRESS SRCIP", "addr VIP_ADDRESS ADDR vip",
            "pass PASSWORD password", "xparam xparam",
            "advskew advskew", "advbase advbase", "deadratio deadratio", "preempt master", "nomcast nomcast", "upscript UPSCRIPT upscript",
            "downscript DOWNSCRIPT downscript",
        }
        .Select(static line => line.Split(' '))
        .SelectMany(static words => words.Skip(1).Select(word => (Word: word, Option: words[0])))
        .ToDictionary(static each => each.Word, static each => each.Option, StringComparer.Ordinal);

    /// <summary>Returns the long option name for a key in a settings or interfaces file, or null if the key is unknown.</summary>
    public static string? FindByFileKey(string word) => OptionsByFileKey.GetValueOrDefault(word);

    /// <summary>
    /// Returns whether a value in /etc/network/interfaces enables an option. Debian's script accepts any value that does not begin with no,
    /// off, false or 0.
    /// </summary>
    public static bool IsEnabledValue(string value) => !FalseValues.Any(off => value.StartsWith(off, StringComparison.Ordinal));

    /// <summary>Returns whether the ucarp option with this long name takes a value.</summary>
    public static bool TakesValue(string option) => Array.Exists(All, each => each.Name == option && each.HasValue);

    /// <summary>
    /// Parses ucarp's arguments into <paramref name="options"/> and returns the arguments that ucarp does not recognize or ignores.
    /// </summary>
    public static IReadOnlyList<string> Read(IReadOnlyList<string> words, SortedDictionary<string, string> options)
    {
        var unrecognized = new List<string>();
        for (var index = 0; index < words.Count; index++)
        {
            var word = words[index];
            if (word is "&" or ";" or "&&" or "|" or "||" || word.StartsWith('>') || word.StartsWith("2>", StringComparison.Ordinal)
                || word.StartsWith('#'))
                break;
            string NextArgument() => ++index < words.Count ? words[index] : "";
            void StoreOption((char Letter, string? Name, bool HasValue) option, string written, string? value)
            {
                if (option.Name is null)
                    unrecognized.Add(written);
                else
                    options[option.Name] = !option.HasValue ? FlagOptionValue : value ?? NextArgument();
            }
            if (word.StartsWith("--", StringComparison.Ordinal))
            {
                var (name, value) = word[2..].Split('=', 2) is [var left, var right] ? (left, right) : (word[2..], null);
                StoreOption(FindByLongName(name), $"--{name}", value);
            }
            else if (word.StartsWith('-'))
                for (var letter = 1; letter < word.Length; letter++)
                {
                    var option = Array.Find(All, each => each.Letter == word[letter]);
                    StoreOption(option, $"-{word[letter]}", letter + 1 < word.Length ? word[(letter + 1)..] : null);
                    if (option.HasValue)
                        break;
                }
            else
                unrecognized.Add(word);
        }
        return unrecognized;
    }

    // As in getopt_long(3), an unambiguous prefix of a long option name is accepted.
    private static (char Letter, string? Name, bool HasValue) FindByLongName(string name)
    {
        var candidates = Array.FindAll(All, each => each.Name.StartsWith(name, StringComparison.Ordinal));
        return Array.Find(candidates, each => each.Name == name) is { Name: not null } exact ? exact
            : candidates is [var only] ? only
            : default;
    }
}
