namespace Membership.Cli.HeartbeatCommands;

/// <summary>The arguments of a <c>cl_status</c> sub-command, parsed as getopt does. Single-letter options may appear anywhere and may be combined after one dash. A value is either attached or the next argument.</summary>
/// <param name="Letters">The option letters that were given.</param>
/// <param name="Value">The value of the only option that takes one, or null.</param>
/// <param name="Words">The positional arguments.</param>
internal sealed record StatusOptions(IReadOnlySet<char> Letters, string? Value, IReadOnlyList<string> Words)
{
    /// <summary>Parses the arguments of a <c>cl_status</c> sub-command.</summary>
    /// <param name="arguments">The arguments after the sub-command's name.</param>
    /// <param name="allowed">The getopt option string. A letter followed by a colon takes a value.</param>
    /// <param name="options">The parsed options, or null if parsing failed.</param>
    /// <returns>An error message, or null on success.</returns>
    public static string? Read(IEnumerable<string> arguments, string allowed, out StatusOptions? options)
    {
        options = null;
        HashSet<char> letters = [];
        List<string> words = [];
        string? value = null;
        var rest = new Queue<string>(arguments);
        while (rest.TryDequeue(out var word))
        {
            if (word == "--")
            {
                words.AddRange(rest);
                break;
            }
            if (word is not ['-', _, ..])
            {
                words.Add(word);
                continue;
            }
            for (var at = 1; at < word.Length; at++)
            {
                var known = word[at] == ':' ? -1 : allowed.IndexOf(word[at], StringComparison.Ordinal);
                if (known < 0)
                    return $"invalid option -- '{word[at]}'";
                letters.Add(word[at]);
                if (!allowed.AsSpan(known + 1).StartsWith(":"))
                    continue;
                if (at + 1 == word.Length && rest.Count == 0)
                    return $"option requires an argument -- '{word[at]}'";
                value = at + 1 < word.Length ? word[(at + 1)..] : rest.Dequeue();
                break;
            }
        }
        options = new StatusOptions(letters, value, words);
        return null;
    }
}
