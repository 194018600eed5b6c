using System.Text;
using Membership.Import.Routers;

namespace Membership.Import.Pacemaker;

/// <summary>Parses the output of <c>crm configure show</c> into a <see cref="PacemakerFile"/>.</summary>
internal sealed class CrmShellReader(PacemakerFile file, List<ImportNote> notes)
{
    private const string EndMark = "end";

    private static readonly string[] Sections = CrmResourceReader.Sections;

    /// <summary>The statements and commands of crm that define no resource and no constraint.</summary>
    private static readonly string[] OtherStatements =
        ["role", "user", "acl_target", "acl_group", "cib", "verify", "show", "end", "up", "quit", "exit", "bye"];

    private readonly Dictionary<string, List<string>> _templates = new(StringComparer.Ordinal);

    /// <summary>Parses the crm shell text. Invalid input is reported as import notes rather than exceptions.</summary>
    public void Read(string text)
    {
        var statements = new List<(int Number, List<string> Words)>();
        foreach (var (number, line) in ReadLogicalLines(text))
        {
            // Append a sentinel word to detect an unclosed quote, which would swallow the rest of the line, possibly including a password.
            if (UcarpFile.SplitShellWords($"{line} {EndMark}") is not [.. var words, EndMark])
                ReportError(new ImportSourceLine(file.Name, number, ""), "the line has an unclosed quote; close it");
            else if (words is [var first, ..] && statements.Count > 0
                && (Sections.Contains(first) || first.Contains('=', StringComparison.Ordinal)))
                statements[^1].Words.AddRange(words);
            else
                statements.Add((number, [.. words.SkipWhile(static word => word is "sudo" or "crm" or "configure")]));
        }
        foreach (var (_, words) in statements)
            if (words is ["rsc_template", var name, _, ..])
                _templates.TryAdd(name, words[2..]);
        foreach (var (number, words) in statements)
            ReadStatement(displayText => new ImportSourceLine(file.Name, number, displayText), words);
    }

    private void ReadStatement(Func<string, ImportSourceLine> at, List<string> words)
    {
        if (words is ["property" or "node", ..] && words.Contains("rule"))
            file.UnsupportedItems.Add(at($"the rule in this {words[0]} statement (its settings always apply)"));
        switch (words)
        {
            case [var kind, .. var rest] when GetNamesSafeToPrint(kind, rest).Any(IsSetting):
                ReportError(at(""), $"{kind}: found a setting where a name is expected; correct the line");
                break;
            case [] or ["commit"]:
                break;
            case ["primitive", var name, var agent, .. var rest]:
                ReadPrimitive(at, name, agent, rest);
                break;
            case ["fencing_topology" or "fencing-topology", .. var rest]:
                ReadFencingLevels(at, rest);
                break;
            case ["property", .. var rest]:
                file.Properties.AddRange(ParsePairs(at, rest));
                break;
            case ["rsc_template", var name, var agent, .. var rest]:
                file.Resources.Add(CrmResourceReader.ReadPrimitive(
                    new PacemakerResource(at($"template {name}"), PacemakerResourceKind.Template, name), agent, rest));
                break;
            case ["rsc_defaults" or "op_defaults", .. var rest] when rest.Contains("rule"):
                file.UnsupportedItems.Add(at($"{words[0]} (it has a rule)"));
                break;
            case ["rsc_defaults" or "op_defaults", .. var rest]:
                (words[0] == "rsc_defaults" ? file.ResourceDefaults : file.OperationDefaults).AddRange(
                    ParsePairs(name => at($"{words[0]} {name}"), rest)
                        .Select(static pair => pair with { Name = PacemakerValues.NormalizeName(pair.Name) }));
                break;
            case ["node", var id, var name, .. var rest] when id.EndsWith(':') || id.StartsWith("$id=", StringComparison.Ordinal):
                AddNode(at, id.TrimEnd(':').Split('=')[^1], name, rest);
                break;
            case ["node", var name, .. var rest]:
                AddNode(at, "", name, rest);
                break;
            case ["xml", .. var rest] when rest.Exists(static word => word.Contains("stonith", StringComparison.Ordinal)
                || word.Contains("fencing", StringComparison.Ordinal)):
                ReportError(at(""), $"fencing is configured as raw XML in this line; {PacemakerFile.ExportHint}");
                break;
            case ["group" or "clone" or "ms" or "master", var name, .. var rest]:
                var members = rest.TakeWhile(static word => !Sections.Contains(word)).ToList();
                file.Parents.Add((name, members, ParseSettings(at, rest[members.Count..], reportError: null)));
                file.Resources.Add(CrmResourceReader.ReadParent(at($"{words[0]} {name}"), words[0], name, rest));
                break;
            case ["tag", var name, .. var rest]:
                file.Resources.Add(CrmResourceReader.ReadParent(at(Describe(words)), words[0], name, rest));
                break;
            case ["location" or "colocation" or "collocation" or "order" or "rsc_ticket", var name, .. var rest]:
                ReadBanConstraint(words);
                file.Constraints.Add(CrmConstraintReader.Read(at(Describe(words)), words[0], name, rest));
                break;
            case ["xml" or "bundle", .. var rest]:
                file.RawStatements.Add((at(Describe(words)), rest));
                file.UnsupportedItems.Add(at(Describe(words)));
                break;
            case ["alert", ..]:
                file.Alerts.Add(at(Describe(words)));
                break;
            default:
                (OtherStatements.Contains(words[0]) ? file.UnsupportedItems : file.UnknownStatements).Add(at(Describe(words)));
                break;
        }
    }

    private static string Describe(List<string> words) => string.Join(' ', words.Take(2).Select(CrmResourceReader.ToId));

    // Returns the words of a statement that may be quoted in notes. A misplaced setting among them could expose a password.
    private static IEnumerable<string> GetNamesSafeToPrint(string kind, List<string> words) => kind switch
    {
        "primitive" or "rsc_template" => words.Take(2),
        "group" or "clone" or "ms" or "master" => words.Take(1),
        "node" => words.Take(words is [[.., ':'] or ['$', ..], ..] ? 2 : 1),
        "fencing_topology" or "fencing-topology" => words.Where(static word => !word.Contains(':', StringComparison.Ordinal)),
        _ => [],
    };

    private static bool IsSetting(string word) =>
        word.Contains('=', StringComparison.Ordinal) && !word.StartsWith("$id=", StringComparison.Ordinal);

    private void ReadPrimitive(Func<string, ImportSourceLine> at, string name, string agent, List<string> words)
    {
        List<string> template = [agent];
        if (agent.StartsWith('@'))
            template = _templates.GetValueOrDefault(agent[1..]) ?? [];
        if (template is not [var type, .. var defaults])
        {
            ReportError(at(""), $"primitive {name}: its template {agent[1..]} is not in the file; {PacemakerFile.ExportHint}");
            return;
        }
        var primitive = new PacemakerResource(at($"primitive {name}"), PacemakerResourceKind.Primitive, name)
        {
            Template = agent.StartsWith('@') ? agent[1..] : null,
        };
        file.Resources.Add(CrmResourceReader.ReadPrimitive(primitive, type, words));
        if (!type.StartsWith("stonith:", StringComparison.Ordinal))
            return;
        var origin = at($"{type} {name}");
        void ReportDeviceError(string text) => ReportError(origin, $"{origin.Text}: {text}");
        var ownSettings = ParseSettings(at, words, ReportDeviceError);
        var inherited = ParseSettings(at, defaults, ReportDeviceError)
            .FindAll(each => !ownSettings.Exists(other => other.Name == each.Name));
        file.FenceDevices.Add(
            new PacemakerFenceDevice(origin, name, type["stonith:".Length..].TrimStart(':'), [.. ownSettings, .. inherited]));
    }

    // The "params" keyword is optional before the first parameters.
    private static List<SourceSetting> ParseSettings(Func<string, ImportSourceLine> at, List<string> words, Action<string>? reportError)
    {
        var settings = new List<SourceSetting>();
        void Add(string name, string value) => settings.Add(new SourceSetting(at(name), name, value));
        var section = "";
        for (var index = 0; index < words.Count && !words[index].StartsWith('#'); index++)
        {
            var word = words[index];
            if (Sections.Contains(word))
            {
                section = word;
                if (word is not ("params" or "meta"))
                    Add(word == "op" && index + 1 < words.Count ? $"op {words[index + 1].Split('=')[0]}" : word, "");
            }
            else if (section is not ("" or "params" or "meta") || word.StartsWith("$id=", StringComparison.Ordinal))
                continue;
            else if (word.Split('=', 2) is [[not ('$' or '@'), ..] name, var value])
                Add(section == "meta" || (section == "" && name == "description") ? $"meta {name}" : name, value);
            else
            {
                // Do not include the word in the message, because it may be the second half of a password.
                reportError?.Invoke(
                    "its settings contain a rule, a reference or a word that is not NAME=VALUE; quote values that contain spaces, "
                        + $"or {PacemakerFile.ExportHint}");
                break;
            }
        }
        return settings;
    }

    private void ReadFencingLevels(Func<string, ImportSourceLine> at, List<string> words)
    {
        var (kind, target, index) = (FencingLevelTargetKind.All, "", 0);
        foreach (var word in words.TakeWhile(static word => !word.StartsWith('#')))
            if (word.StartsWith("pattern:", StringComparison.Ordinal))
                (kind, target, index) = (FencingLevelTargetKind.Pattern, word["pattern:".Length..], 0);
            else if (word.StartsWith("attr:", StringComparison.Ordinal))
                (kind, target, index) = (FencingLevelTargetKind.Attribute, word["attr:".Length..], 0);
            else if (word.EndsWith(':'))
                (kind, target, index) = (FencingLevelTargetKind.Name, word[..^1], 0);
            else if (word.Split(',') is var devices && devices.Contains(""))
                ReportError(at(""), $"fencing_topology {word}: separate the devices of a level with commas and no spaces");
            else
                file.FencingLevels.Add(new PacemakerFencingLevel(
                    at($"fencing_topology {$"{target} {word}".TrimStart()}"), kind, target, ++index,
                    devices));
    }

    private void ReadBanConstraint(List<string> words)
    {
        switch (words)
        {
            case ["location", _, var resource, .., [.. var score, ':'], var node] when PacemakerFile.IsBanScore(score):
                file.BanConstraints.Add((resource, node));
                break;
            case ["location", _, var resource, "rule", .., [.. var score, ':'], "#uname", "eq", var node]
                when PacemakerFile.IsBanScore(score):
                file.BanConstraints.Add((resource, node));
                break;
        }
    }

    private void AddNode(Func<string, ImportSourceLine> at, string id, string nameAndType, List<string> words)
    {
        var name = nameAndType.Split(':')[0];
        var (attributes, utilization) = (new List<string>(), new List<string>());
        var section = attributes;
        foreach (var word in words.Where(static word => !word.StartsWith("description=", StringComparison.Ordinal)))
            (section = word switch { "utilization" => utilization, "attributes" => attributes, _ => section }).Add(word);
        file.Nodes.Add(new PacemakerNode(at($"node {name}"), id, name, [.. ParsePairs(at, attributes)])
        {
            Utilization = [.. ParsePairs(at, utilization)],
            IsRemote = nameAndType.EndsWith(":remote", StringComparison.Ordinal),
        });
    }

    private static IEnumerable<SourceSetting> ParsePairs(Func<string, ImportSourceLine> at, List<string> words) =>
        from word in words
        let pair = word.Split('=', 2)
        where pair is [not "$id", _]
        select new SourceSetting(at(pair[0]), pair[0], pair[1]);

    // A backslash at the end of a line continues the statement.
    private static IEnumerable<(int Number, string Text)> ReadLogicalLines(string text)
    {
        var lines = text.Split('\n');
        for (var index = 0; index < lines.Length; index++)
        {
            var (number, line) = (index + 1, new StringBuilder(lines[index].Trim()));
            while (line.Length > 0 && line[^1] == '\\')
                line.Remove(line.Length - 1, 1).Append(' ').Append(++index < lines.Length ? lines[index].Trim() : "");
            if (line.Length > 0 && line[0] != '#')
                yield return (number, line.ToString());
        }
    }

    private void ReportError(ImportSourceLine at, string text) => notes.Add(ImportNote.At(at, ImportNoteSeverity.Mistake, text));
}
