using System.Globalization;
using System.Text.RegularExpressions;

namespace Membership.Import.Routers;

/// <summary>Evaluates the conditional lines, parameters, macros, sequences and lists of a keepalived.conf for one host.</summary>
/// <param name="configId">The name with which conditions are compared. keepalived uses the host name or its option -i.</param>
internal sealed partial class KeepalivedPreprocessor(string configId)
{
    private const int DepthMax = 32;
    private const int ExpansionsMax = 20_000;
    private const int ExpandedCharactersMax = 1 << 20;

    private readonly Dictionary<string, string> _values = new(StringComparer.Ordinal) { ["_HASH"] = "#", ["_BANG"] = "!" };
    private readonly List<ImportSourceLine> _output = [];
    private int _expansions;
    private int _expandedCharacters;

    /// <summary>The ids that conditions have named, each with the first line that does.</summary>
    public Dictionary<string, ImportSourceLine> Conditions { get; } = new(StringComparer.Ordinal);

    /// <summary>Whether the result may be different for another host.</summary>
    public bool DependsOnHost { get; private set; }

    /// <summary>Returns the lines that keepalived would parse, or none after reporting an error.</summary>
    public IReadOnlyList<ImportSourceLine> Run(IReadOnlyList<ImportSourceLine> lines, List<ImportNote> notes)
    {
        for (var index = 0; index < lines.Count; index++)
        {
            var line = lines[index];
            List<string> parts = [line.Text];
            if (ConditionalDefinitionPattern().IsMatch(line.Text))
                while (parts[^1].EndsWith('\\') && index + 1 < lines.Count)
                {
                    parts[^1] = parts[^1][..^1];
                    parts.Add(lines[++index].Text);
                }
            try
            {
                Evaluate(line, string.Join('\n', parts), 0);
            }
            catch (InvalidDataException error)
            {
                // The line is not quoted, because it may hold a password.
                notes.Add(ImportNote.At(line, ImportNoteSeverity.Mistake, error.Message));
                return [];
            }
        }
        return _output;
    }

    private void Evaluate(ImportSourceLine line, string text, int depth)
    {
        if (depth > 0) Charge(text, depth);
        text = text.Trim();
        if (ConditionPattern().Match(text) is { Success: true } condition)
        {
            var id = Substitute(line, condition.Groups["id"].Value, depth);
            Conditions.TryAdd(id, line);
            DependsOnHost = true;
            if ((id == configId) != condition.Groups["not"].Success) Evaluate(line, text[condition.Length..], depth + 1);
        }
        else if (DefinitionPattern().Match(text) is { Success: true } definition)
            _values[definition.Groups[1].Value] = text[definition.Length..].TrimStart(' ', '\t');
        else if (RepetitionPattern().Match(text) is { Success: true } repetition)
            Repeat(line, repetition, text[repetition.Length..], depth);
        else if (SubstituteOnce(line, text, depth) is { } expanded)
            // A macro's lines are evaluated one by one, because each may define parameters for the next.
            foreach (var part in expanded.Split('\n')) Evaluate(line, part, depth + 1);
        else if (text.Contains("${_RANDOM", StringComparison.Ordinal))
            throw new InvalidDataException("${_RANDOM} has no fixed value; replace it with a number");
        else if (depth > 0 && KeepalivedIncludes.IsDirective(text))
            throw new InvalidDataException("an include inside a macro is not supported; move it to a line of its own");
        else if (text.Length > 0) _output.Add(line with { Text = text });
    }

    private void Repeat(ImportSourceLine line, Match repetition, string body, int depth)
    {
        var (kind, arguments) = (repetition.Groups["kind"].Value, Substitute(line, repetition.Groups["arguments"].Value, depth));
        var rows = (arguments.Contains('{', StringComparison.Ordinal)
                ? TuplePattern().Matches(arguments).Select(static tuple => tuple.Groups[1].Value)
                : arguments.Split(','))
            .Select(static row => row.Split(',', StringSplitOptions.TrimEntries)).ToList();
        if (rows is not [var names, _, ..]) throw new InvalidDataException($"~{kind} needs a variable and at least one value");
        var values = kind == "LST"
            ? rows.Skip(1)
            : Count([.. rows.Skip(1).Select(static row => ParseInteger(row[0]))])
                .Select(number => new[] { number.ToString(kind == "SEQx" ? "x" : "d", CultureInfo.InvariantCulture) });
        foreach (var row in values)
        {
            foreach (var (index, name) in names.Index()) _values[name] = row.ElementAtOrDefault(index) ?? "";
            Evaluate(line, body, depth + 1);
        }
    }

    // The forms are (end), (start, end) and (start, step, end).
    private static IEnumerable<long> Count(int[] numbers)
    {
        var (start, end) = (numbers.Length > 1 ? numbers[0] : numbers[0] < 0 ? -1 : 1, numbers[^1]);
        var step = numbers.Length > 2 ? numbers[1] : start <= end ? 1 : -1;
        if (numbers.Length > 3 || step == 0 || (step > 0 ? start > end : start < end))
            throw new InvalidDataException("~SEQ needs a start, a step and an end that the step leads to");
        for (long value = start; step > 0 ? value <= end : value >= end; value += step) yield return value;
    }

    private static int ParseInteger(string text) =>
        (text is ['0', 'x', .. var digits]
            ? int.TryParse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var number)
            : int.TryParse(text, CultureInfo.InvariantCulture, out number))
            ? number
            : throw new InvalidDataException($"{text} in ~SEQ is not a whole number");

    private string Substitute(ImportSourceLine line, string text, int depth) =>
        SubstituteOnce(line, text, depth) is { } expanded ? Substitute(line, expanded, depth + 1) : text;

    // Returns null if the text has no defined parameter. Undefined ones stay, as in keepalived.
    private string? SubstituteOnce(ImportSourceLine line, string text, int depth)
    {
        var before = _expansions;
        var expanded = ParameterPattern().Replace(text, match =>
        {
            var name = match.Groups["name"].Value;
            DependsOnHost |= name == "_INSTANCE";
            var value = name switch
            {
                "_INSTANCE" => configId,
                "_PWD" => Path.GetDirectoryName(Path.GetFullPath(line.File)),
                _ => _values.GetValueOrDefault(name),
            };
            if (value is not null) Charge(value, depth);
            return value ?? match.Value;
        });
        return _expansions > before ? expanded : null;
    }

    private void Charge(string text, int depth)
    {
        _expandedCharacters += text.Length;
        if (depth > DepthMax || ++_expansions > ExpansionsMax || _expandedCharacters > ExpandedCharactersMax)
            throw new InvalidDataException("the expansion is too large; check for a long ~SEQ, or a parameter that refers to itself");
    }

    [GeneratedRegex(@"^@(?<not>\^)?(?<id>\S*)")]
    private static partial Regex ConditionPattern();

    [GeneratedRegex(@"^\$([A-Za-z_]\w*)=")]
    private static partial Regex DefinitionPattern();

    [GeneratedRegex(@"^(@\S*\s+)*\$[A-Za-z_]\w*=")]
    private static partial Regex ConditionalDefinitionPattern();

    [GeneratedRegex(@"\$(\{(?<name>[A-Za-z_]\w*)\}|(?<name>[A-Za-z_]\w*))")]
    private static partial Regex ParameterPattern();

    [GeneratedRegex(@"^~(?<kind>SEQx?|LST)\s*\((?<arguments>[^)]*)\)")]
    private static partial Regex RepetitionPattern();

    [GeneratedRegex(@"\{([^{}]*)\}")]
    private static partial Regex TuplePattern();
}
