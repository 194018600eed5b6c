namespace Membership.Keeper.Ocf.Shims;

/// <summary>The options of one call, parsed as <c>getopt_long</c> does. The last of several values counts.</summary>
internal sealed class ShimOptions
{
    private readonly Dictionary<string, string> _values = [];

    /// <param name="known">
    /// Each option as its spellings, separated by spaces, such as <c>--name -n</c>. A final <c>=</c> means that it takes a value.
    /// The first spelling is the key for <see cref="Get"/>.
    /// </param>
    /// <exception cref="ShimRefusalException">An argument is not one of these options.</exception>
    public ShimOptions(IReadOnlyList<string> arguments, params string[] known)
    {
        var rest = new Queue<string>(arguments);
        while (rest.TryDequeue(out var argument))
        {
            if (argument is ['-', '-', _, ..]) ReadLong(argument, rest, known);
            else if (argument is ['-', _, ..]) ReadShort(argument, rest, known);
            else if (argument.Length > 0) throw new ShimRefusalException(ShimReply.UsageError, $"unexpected argument {argument}");
        }
    }

    public bool Has(string option) => _values.ContainsKey(option);

    /// <summary>Returns the option's value, which is empty for a flag. Null if the option was not given.</summary>
    public string? Get(string option) => _values.GetValueOrDefault(option);

    private void ReadLong(string argument, Queue<string> rest, string[] known)
    {
        var parts = argument.Split('=', 2);
        var (key, takesValue) = Find(parts[0], known);
        _values[key] = parts.Length > 1 ? parts[1] : takesValue ? TakeValue(parts[0], rest) : "";
    }

    private void ReadShort(string argument, Queue<string> rest, string[] known)
    {
        for (var i = 1; i < argument.Length; i++)
        {
            var option = $"-{argument[i]}";
            var (key, takesValue) = Find(option, known);
            _values[key] = !takesValue ? "" : i + 1 < argument.Length ? argument[(i + 1)..] : TakeValue(option, rest);
            if (takesValue) return;
        }
    }

    private static (string Key, bool TakesValue) Find(string option, string[] known) =>
        known.Select(static each => each.Split(' ')).FirstOrDefault(spellings => spellings.Contains(option)) is { } found
            ? (found[0], found[^1] == "=")
            : throw new ShimRefusalException(ShimReply.UsageError, $"option {option} is not supported");

    private static string TakeValue(string option, Queue<string> rest) =>
        rest.TryDequeue(out var value) ? value : throw new ShimRefusalException(ShimReply.UsageError, $"option {option} needs a value");
}
