namespace Membership.Keeper.Ocf.Shims;

/// <summary>The options of one call, parsed as Pacemaker's commands do. The last of several values counts.</summary>
internal sealed class ShimOptions
{
    /// <summary>The options that all of Pacemaker's commands accept, and that change nothing here.</summary>
    private static readonly string[] Common = ["--verbose -V", "--output-as ="];

    private readonly Dictionary<string, string> _values = [];

    /// <param name="known">
    /// Each option as its spellings, separated by spaces, such as <c>--name -n</c>. A final <c>=</c> means that it takes a value,
    /// and <c>?</c> that it may. The first spelling is the key for <see cref="Get"/>.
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

        if (!known.Contains("--output-as =") && Get("--output-as") is not (null or "text"))
            throw new ShimRefusalException(ShimReply.UsageError, "only the output as text is supported");
    }

    public bool Has(string option) => _values.ContainsKey(option);

    /// <summary>Returns the option's value, which is empty for a flag. Null if the option was not given.</summary>
    public string? Get(string option) => _values.GetValueOrDefault(option);

    private void ReadLong(string argument, Queue<string> rest, string[] known)
    {
        var parts = argument.Split('=', 2);
        var spellings = Find(parts[0], known);
        _values[spellings[0]] = parts.Length > 1 ? parts[1] : TakeValue(parts[0], spellings, rest);
    }

    private void ReadShort(string argument, Queue<string> rest, string[] known)
    {
        for (var i = 1; i < argument.Length; i++)
        {
            var option = $"-{argument[i]}";
            var spellings = Find(option, known);
            var isLast = i + 1 == argument.Length;
            _values[spellings[0]] = isLast ? TakeValue(option, spellings, rest) : spellings[^1] == "=" ? argument[(i + 1)..] : "";
            if (spellings[^1] == "=") return;
        }
    }

    private static string[] Find(string option, string[] known) =>
        known.Concat(Common).Select(static each => each.Split(' ')).FirstOrDefault(spellings => spellings.Contains(option))
        ?? throw new ShimRefusalException(ShimReply.UsageError, $"option {option} is not supported");

    private static string TakeValue(string option, string[] spellings, Queue<string> rest) => spellings[^1] switch
    {
        "=" when rest.Count == 0 => throw new ShimRefusalException(ShimReply.UsageError, $"option {option} needs a value"),
        "=" => rest.Dequeue(),
        "?" when rest.TryPeek(out var next) && !next.StartsWith('-') => rest.Dequeue(),
        _ => "",
    };
}
