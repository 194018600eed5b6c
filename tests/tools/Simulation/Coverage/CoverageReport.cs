using System.Globalization;
using System.Text.Json;

namespace Membership.Simulation.Coverage;

/// <summary>Reads coverlet's result for a campaign, and compares the methods that no run has reached with <c>unreached.txt</c>.</summary>
internal sealed class CoverageReport(string json)
{
    private const double UnreachedShareMax = 0.05;

    /// <summary>Prints the unlisted unreached methods and the share of unreached lines. Returns false if that is too large.</summary>
    public bool Print(TextWriter output)
    {
        var accepted = File.ReadLines(Path.Combine(AppContext.BaseDirectory, "Coverage", "unreached.txt"))
            .Select(static line => line.Split('#')[0].Split(' ', StringSplitOptions.RemoveEmptyEntries))
            .SelectMany(static words => words.Skip(1), static (words, name) => (IsCounted: words[0] == "counted", Name: name))
            .ToList();
        var methods = ReadMethods().Where(method => !accepted.Exists(each => !each.IsCounted && method.IsIn(each.Name))).ToList();
        foreach (var method in methods.Where(method => method.Unreached == method.Lines && !accepted.Exists(it => method.IsIn(it.Name))))
            output.WriteLine($"unreached: {method.Name} ({method.Lines} lines)");
        foreach (var assembly in methods.GroupBy(static method => method.Assembly)) PrintShare(assembly.Key, [.. assembly]);
        return PrintShare("all", methods) <= UnreachedShareMax;

        double PrintShare(string name, List<Method> part)
        {
            var (unreached, lines) = (part.Sum(static method => method.Unreached), (double)part.Sum(static method => method.Lines));
            output.WriteLine(
                string.Create(CultureInfo.InvariantCulture, $"{name}: {unreached} of {lines} lines unreached ({unreached / lines:P1})"));
            return unreached / lines;
        }
    }

    /// <summary>Overloads, and the iterators and local functions that the compiler generates, count as part of their method.</summary>
    private IEnumerable<Method> ReadMethods() =>
        from assembly in JsonDocument.Parse(json).RootElement.EnumerateObject()
        from file in assembly.Value.EnumerateObject()
        from type in file.Value.EnumerateObject()
        from method in type.Value.EnumerateObject()
        from line in method.Value.GetProperty("Lines").EnumerateObject()
        group line.Value.GetInt32() by (Assembly: assembly.Name, Name: FormatName(type.Name, method.Name)) into hits
        select new Method(
            Path.GetFileNameWithoutExtension(hits.Key.Assembly), hits.Key.Name, hits.Count(), hits.Count(static each => each == 0));

    private static string FormatName(string type, string signature)
    {
        var path = $"{type[(type.Split('/')[0].LastIndexOf('.') + 1)..]}/{signature.Split("::")[1].Split('(')[0]}".Split('/');
        var generatedFor = path.Select(static part => part.StartsWith('<') ? part[1..].Split('>')[0].TrimStart('<') : "")
            .FirstOrDefault(static part => part.Length > 0);
        var owner = string.Join('.', path.SkipLast(1).Where(static part => !part.StartsWith('<')));
        return $"{owner}.{(generatedFor ?? path[^1]).Split('.')[^1]}";
    }

    private sealed record Method(string Assembly, string Name, int Lines, int Unreached)
    {
        /// <summary>A pattern names a type, a method of a type, or after a dot a method of any type.</summary>
        public bool IsIn(string pattern) => pattern[0] == '.'
            ? Name.EndsWith(pattern, StringComparison.Ordinal)
            : Name == pattern || Name.StartsWith($"{pattern}.", StringComparison.Ordinal);
    }
}
