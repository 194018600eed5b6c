namespace Membership.Cli.HeartbeatCommands;

/// <summary>
/// The arguments of a <c>cl_status</c> sub-command, parsed as getopt does. Single-letter options may appear anywhere and may be combined
/// after one dash. A value is either attached or the next argument.
/// </summary>
/// <param name="OptionLetters">The option letters that were given.</param>
/// <param name="Value">The value of the only option that takes one, or null.</param>
/// <param name="Operands">The positional arguments.</param>
internal sealed record ClStatusOptions(IReadOnlySet<char> OptionLetters, string? Value, IReadOnlyList<string> Operands)
{
    /// <summary>Parses the arguments of a <c>cl_status</c> sub-command.</summary>
    /// <param name="arguments">The arguments after the sub-command's name.</param>
    /// <param name="allowed">The getopt option string. A letter followed by a colon takes a value.</param>
    /// <param name="options">The parsed options, or null if parsing failed.</param>
    /// <returns>An error message, or null on success.</returns>
    public static string? Parse(IEnumerable<string> arguments, string allowed, out ClStatusOptions? options)
    {
        options = null;
        HashSet<char> letters = [];
        List<string> operands = [];
        string? value = null;
        var rest = new Queue<string>(arguments);
        while (rest.TryDequeue(out var argument))
        {
            if (argument == "--")
            {
                operands.AddRange(rest);
                break;
            }
            if (argument is not ['-', _, ..])
            {
                operands.Add(argument);
                continue;
            }
            for (var at = 1; at < argument.Length; at++)
            {
                var known = argument[at] == ':' ? -1 : allowed.IndexOf(argument[at], StringComparison.Ordinal);
                if (known < 0)
                    return $"invalid option -- '{argument[at]}'";
                letters.Add(argument[at]);
                if (!allowed.AsSpan(known + 1).StartsWith(":"))
                    continue;
                if (at + 1 == argument.Length && rest.Count == 0)
                    return $"option requires an argument -- '{argument[at]}'";
                value = at + 1 < argument.Length ? argument[(at + 1)..] : rest.Dequeue();
                break;
            }
        }
        options = new ClStatusOptions(letters, value, operands);
        return null;
    }
}
