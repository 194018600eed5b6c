using System.Xml;
using System.Xml.Linq;

namespace Membership.Import.Pacemaker;

/// <summary>Reads the resources, defaults and constraints of a CIB. The depth of the document is already known to be small.</summary>
internal sealed class CibResourceReader(PacemakerFile file, XElement root)
{
    private const int SettingsMax = 200_000;

    private readonly ILookup<(XName Name, string Id), XElement> _elements =
        root.DescendantsAndSelf().ToLookup(static each => (each.Name, Get(each, "id")));

    // An element may be referenced any number of times, so it is read once.
    private readonly Dictionary<XElement, PacemakerRule> _rules = [];
    private int _settingsRead;

    /// <summary>Adds a primitive, template, group, clone, bundle or tag, without its members.</summary>
    public void ReadResource(XElement element)
    {
        var (name, id) = (element.Name.LocalName, Get(element, "id"));
        var kind = name switch
        {
            "primitive" => PacemakerResourceKind.Primitive,
            "template" => PacemakerResourceKind.Template,
            "group" => PacemakerResourceKind.Group,
            "bundle" => PacemakerResourceKind.Bundle,
            "tag" => PacemakerResourceKind.Tag,
            _ => PacemakerResourceKind.Clone,
        };
        var template = element.Attribute("template")?.Value;
        var agent = (template is null ? null : _elements[("template", template)].FirstOrDefault()) ?? element;
        var resource = new PacemakerResource(CreateOrigin(element, $"{name} {id}"), kind, id)
        {
            Agent = new PacemakerAgent(Get(agent, "class"), Get(agent, "provider"), Get(agent, "type")),
            Template = template,
            Members =
            [
                .. element.Elements().Where(static each => each.Name.LocalName is "primitive" or "group" or "obj_ref")
                    .Select(static each => Get(each, "id")),
            ],
        };
        if (name is "master" or "master_slave")
            resource.Meta["promotable"] = "true";
        ReadPairs(element, "instance_attributes", resource.Parameters, resource.Defects);
        ReadPairs(element, "meta_attributes", resource.Meta, resource.Defects);
        ReadPairs(element, "utilization", resource.Utilization, resource.Defects);
        var operations = element.Elements("operations").SelectMany(each => Resolve(each, resource.Defects).Elements("op"));
        foreach (var operation in Limit(operations, resource.Defects))
            resource.Operations.Add(ReadOperation(operation, resource.Defects));
        file.Resources.Add(resource);
    }

    /// <summary>Adds the settings of <c>rsc_defaults</c> or <c>op_defaults</c>. A set with a rule is only reported.</summary>
    public void ReadDefaults(XElement element)
    {
        var kind = element.Name.LocalName;
        foreach (var set in OrderByScore(element.Elements()))
        {
            List<string> defects = [];
            OrderedDictionary<string, string> pairs = [];
            ReadSet(Resolve(set, defects), pairs, defects);
            if (defects.Count > 0)
                file.UnsupportedItems.Add(CreateOrigin(set, $"{kind} {Get(set, "id")} (it has a rule or a broken reference)"));
            foreach (var (name, value) in pairs)
                (kind == "rsc_defaults" ? file.ResourceDefaults : file.OperationDefaults)
                    .Add(new SourceSetting(CreateOrigin(set, $"{kind} {name}"), name, value));
        }
    }

    /// <summary>Adds a location, colocation, order or ticket constraint.</summary>
    public void ReadConstraint(XElement element)
    {
        var (name, id) = (element.Name.LocalName["rsc_".Length..], Get(element, "id"));
        var kind = Enum.Parse<PacemakerConstraintKind>(name, ignoreCase: true);
        var firstAction = Get(element, "first-action");
        (string Attribute, string Qualifier)[] direct = kind == PacemakerConstraintKind.Order
            ? [("first", firstAction), ("then", element.Attribute("then-action")?.Value ?? firstAction)]
            : [("rsc", Get(element, "rsc-role") + Get(element, "role")), ("with-rsc", Get(element, "with-rsc-role"))];
        List<string> defects = [];
        List<PacemakerResourceSet> sets =
        [
            .. direct.Where(each => element.Attribute(each.Attribute) is not null)
                .Select(each => new PacemakerResourceSet([Get(element, each.Attribute)]) { Qualifier = each.Qualifier }),
            .. element.Elements("resource_set").Select(set => ReadResourceSet(Resolve(set, defects), kind)),
        ];
        List<PacemakerRule> rules = [.. element.Elements("rule").Select(rule => ReadRule(Resolve(rule, defects)))];
        file.Constraints.Add(new PacemakerConstraint(CreateOrigin(element, $"{name} {id}"), kind, id, sets)
        {
            Attributes = element.Attributes().ToDictionary(static each => each.Name.ToString(), static each => each.Value),
            Rules = rules,
            Defect = defects.Count > 0 ? "has an id-ref that is not in the file"
                : element.Element("lifetime") is null ? null : "has a lifetime",
        });
    }

    private static PacemakerResourceSet ReadResourceSet(XElement set, PacemakerConstraintKind kind)
    {
        var members = set.Elements("resource_ref").Select(static each => Get(each, "id"));
        var isReversed = kind == PacemakerConstraintKind.Colocation && Get(set, "ordering") == "listed";
        return new PacemakerResourceSet([.. isReversed ? members.Reverse() : members])
        {
            IsSequential = !PacemakerValues.IsFalse(Get(set, "sequential")),
            RequiresAll = !PacemakerValues.IsFalse(Get(set, "require-all")),
            Qualifier = Get(set, kind == PacemakerConstraintKind.Order ? "action" : "role"),
            Score = set.Attribute("score")?.Value,
        };
    }

    // References are followed only for the top-level rule, because nested ones could form a cycle.
    private PacemakerRule ReadRule(XElement element)
    {
        if (_rules.TryGetValue(element, out var known))
            return known;
        List<PacemakerExpression> expressions =
        [
            .. element.Elements("expression").Select(static each =>
                new PacemakerExpression(Get(each, "attribute"), Get(each, "operation"), Get(each, "value"), Get(each, "type"))),
        ];
        var score = element.Attribute("score")?.Value ?? Get(element, "score-attribute");
        return _rules[element] = new PacemakerRule(score, Get(element, "boolean-op") == "or", expressions)
        {
            Role = Get(element, "role"),
            Nested = [.. element.Elements("rule").Select(ReadRule)],
            HasOtherConditions = element.Attribute("id-ref") is not null || element.Elements().Any(static each =>
                each.Name.LocalName is not ("expression" or "rule") || Get(each, "value-source") is not ("" or "literal")),
        };
    }

    private PacemakerOperation ReadOperation(XElement operation, List<string> defects)
    {
        OrderedDictionary<string, string> settings = [];
        foreach (var each in operation.Attributes().Where(static each => each.Name.LocalName is not ("id" or "name" or "description")))
            settings.TryAdd(each.Name.LocalName, each.Value);
        ReadPairs(operation, "meta_attributes", settings, defects);
        ReadPairs(operation, "instance_attributes", settings, defects);
        return new PacemakerOperation(Get(operation, "name"), settings);
    }

    private void ReadPairs(XElement owner, string kind, OrderedDictionary<string, string> pairs, List<string> defects)
    {
        foreach (var set in OrderByScore(owner.Elements(kind).Select(set => Resolve(set, defects)).Distinct()))
            ReadSet(set, pairs, defects);
    }

    // As in Pacemaker, the first value of a name wins.
    private void ReadSet(XElement set, OrderedDictionary<string, string> pairs, List<string> defects)
    {
        if (set.Element("rule") is not null)
        {
            defects.Add("a rule makes its settings depend on the node or the time");
            return;
        }
        foreach (var pair in Limit(set.Descendants("nvpair"), defects))
        {
            var source = Resolve(pair, defects);
            var name = pair.Attribute("name")?.Value ?? Get(source, "name");
            pairs.TryAdd(set.Name == "meta_attributes" ? PacemakerValues.NormalizeName(name) : name, Get(source, "value"));
        }
    }

    // References can multiply a small file, as XML entities do, so all settings share one budget.
    private IEnumerable<XElement> Limit(IEnumerable<XElement> settings, List<string> defects)
    {
        foreach (var setting in settings)
        {
            if (_settingsRead == SettingsMax)
            {
                defects.Add($"the file expands to more than {SettingsMax} settings");
                yield break;
            }
            _settingsRead++;
            yield return setting;
        }
    }

    private static IEnumerable<XElement> OrderByScore(IEnumerable<XElement> sets) =>
        sets.OrderByDescending(static set => PacemakerValues.ParseScore(Get(set, "score")) ?? 0);

    private XElement Resolve(XElement element, List<string> defects)
    {
        if (element.Attribute("id-ref") is not { Value: var id })
            return element;
        if (_elements[(element.Name, id)].FirstOrDefault() is { } target && target.Attribute("id-ref") is null)
            return target;
        defects.Add($"its id-ref {id} is not in the file");
        return element;
    }

    private ImportSourceLine CreateOrigin(XElement element, string text) => new(file.Name, ((IXmlLineInfo)element).LineNumber, text);

    private static string Get(XElement element, string attribute) => element.Attribute(attribute)?.Value ?? "";
}
