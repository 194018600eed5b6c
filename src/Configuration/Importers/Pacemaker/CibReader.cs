using System.Globalization;
using System.Xml;
using System.Xml.Linq;

namespace Membership.Import.Pacemaker;

/// <summary>
/// Parses a Pacemaker CIB (XML), or a fragment of one, into a <see cref="PacemakerFile"/>. The status section is ignored, because it is not
/// configuration.
/// </summary>
internal sealed class CibReader(PacemakerFile file, List<ImportNote> notes)
{
    private const int DepthMax = 8;

    /// <summary>The limit for the nesting of any elements. Pacemaker's own documents stay below 20, even with nested rules.</summary>
    private const int XmlDepthMax = 64;

    /// <summary>The limit for the elements outside the status. A cluster with 500 resources has about 20,000.</summary>
    private const int ElementsMax = 100_000;

    private static readonly XmlReaderSettings SafeXmlSettings = new() { DtdProcessing = DtdProcessing.Prohibit, XmlResolver = null };

    private readonly Dictionary<string, XElement> _elementsById = new(StringComparer.Ordinal);

    /// <summary>Parses the XML text. Invalid input is reported as import notes rather than exceptions.</summary>
    public void Read(string text)
    {
        XElement root;
        try
        {
            if (FindExcess(text) is var (line, excess))
            {
                notes.Add(ImportNote.At(
                    new ImportSourceLine(file.Name, line, ""), ImportNoteSeverity.Mistake, $"{excess}; {PacemakerFile.ExportHint}"));
                return;
            }
            using var reader = CreateXmlReader(text);
            root = XElement.Load(reader, LoadOptions.SetLineInfo);
        }
        catch (XmlException error)
        {
            var at = new ImportSourceLine(file.Name, error.LineNumber, "");
            var problem = text.Contains("<!DOCTYPE", StringComparison.Ordinal)
                ? "the file has a DOCTYPE, which a CIB never has, and XML entities are not expanded"
                : "the file is not a complete, well-formed cib.xml";
            notes.Add(ImportNote.At(at, ImportNoteSeverity.Mistake, $"{problem}; {PacemakerFile.ExportHint}"));
            return;
        }
        if (root.Name.LocalName is not ("cib" or "configuration" or "resources" or "primitive" or "group" or "clone"))
        {
            ReportError(root, $"<{root.Name.LocalName}> is not the root of a CIB; {PacemakerFile.ExportHint}");
            return;
        }
        foreach (var element in root.Descendants()
            .Where(static each => each.Name.LocalName is "template" or "nvpair" or "instance_attributes" or "meta_attributes"))
            _elementsById.TryAdd(GetAttribute(element, "id"), element);
        Visit(root, 0, new CibResourceReader(file, root));
    }

    private static XmlReader CreateXmlReader(string text) =>
        XmlReader.Create(new StringReader(text.TrimStart(' ', '\t', '\n')), SafeXmlSettings);

    // Checked before the tree is built, which takes quadratic time for deep nesting.
    private static (int Line, string Problem)? FindExcess(string text)
    {
        using var reader = CreateXmlReader(text);
        var (count, isInStatus) = (0, false);
        while (reader.Read())
        {
            if (reader.NodeType != XmlNodeType.Element)
                continue;
            isInStatus = reader.Depth > 1 ? isInStatus : reader.Depth == 1 && reader.LocalName == "status";
            if (reader.Depth > XmlDepthMax)
                return (((IXmlLineInfo)reader).LineNumber, "the XML is nested too deeply for a valid CIB");
            if (!isInStatus && ++count > ElementsMax)
                return (((IXmlLineInfo)reader).LineNumber, $"the configuration has more than {ElementsMax} XML elements");
        }
        return null;
    }

    private void Visit(XElement element, int depth, CibResourceReader resources)
    {
        var (kind, id) = (element.Name.LocalName, GetAttribute(element, "id"));
        switch (kind)
        {
            case var _ when depth > DepthMax:
                ReportError(element, $"<{kind}> is nested too deeply for a valid CIB; {PacemakerFile.ExportHint}");
                break;
            case "status":
                break;
            case "cib" or "configuration" or "crm_config" or "nodes" or "resources" or "constraints" or "fencing-topology" or "alerts"
                or "tags" or "acls":
                foreach (var child in element.Elements())
                    Visit(child, depth + 1, resources);
                break;
            case "group" or "clone" or "master" or "master_slave" or "bundle":
                var members = element.Elements().Where(static each => each.Name.LocalName is "primitive" or "group").ToList();
                var hasDevice = element.Descendants("primitive")
                    .Any(each => GetAttribute(FindTemplate(each) ?? each, "class") == "stonith");
                file.Parents.Add((id, members.ConvertAll(static each => GetAttribute(each, "id")), hasDevice ? ReadSettings(element) : []));
                resources.ReadResource(element);
                members.ForEach(member => Visit(member, depth + 1, resources));
                break;
            case "primitive":
                ReadFenceDevice(element);
                resources.ReadResource(element);
                break;
            case "template" or "tag":
                resources.ReadResource(element);
                break;
            case "rsc_location" or "rsc_colocation" or "rsc_order" or "rsc_ticket":
                if (kind == "rsc_location")
                    ReadBanConstraint(element);
                resources.ReadConstraint(element);
                break;
            case "cluster_property_set":
                ReportRules(element);
                file.Properties.AddRange(element.Descendants("nvpair").Select(pair => ReadSetting(pair, "")));
                break;
            case "rsc_defaults" or "op_defaults":
                resources.ReadDefaults(element);
                break;
            case "node":
                ReportRules(element);
                var name = GetAttribute(element, "uname") is { Length: > 0 } uname ? uname : id;
                file.Nodes.Add(new PacemakerNode(CreateOrigin(element, $"node {name}"), id, name,
                    ReadNodeSettings(element, "instance_attributes"))
                {
                    Utilization = ReadNodeSettings(element, "utilization"),
                    IsRemote = GetAttribute(element, "type") == "remote",
                });
                break;
            case "fencing-level":
                ReadFencingLevel(element);
                break;
            case "alert":
                file.Alerts.Add(CreateOrigin(element, $"{kind} {id}".TrimEnd()));
                break;
            default:
                file.UnsupportedItems.Add(CreateOrigin(element, $"{kind} {id}".TrimEnd()));
                break;
        }
    }

    private void ReportRules(XElement element) => file.UnsupportedItems.AddRange(element.Descendants("rule").Take(1)
        .Select(rule => CreateOrigin(
            rule, $"the rule in {element.Name.LocalName} {GetAttribute(element, "id")} (its settings always apply)")));

    private List<SourceSetting> ReadNodeSettings(XElement node, string kind) =>
        [.. node.Elements(kind).Descendants("nvpair").Select(pair => ReadSetting(pair, ""))];

    private void ReadFenceDevice(XElement primitive)
    {
        var (id, template) = (GetAttribute(primitive, "id"), FindTemplate(primitive));
        var agent = template ?? primitive;
        if (template is null && GetAttribute(primitive, "template") is { Length: > 0 } missing)
            ReportError(primitive, $"primitive {id}: its template {missing} is not in the file; {PacemakerFile.ExportHint}");
        else if (GetAttribute(agent, "class") == "stonith")
        {
            var ownSettings = ReadSettings(primitive);
            var inherited = template is null
                ? []
                : ReadSettings(template).FindAll(each => !ownSettings.Exists(other => other.Name == each.Name));
            file.FenceDevices.Add(new PacemakerFenceDevice(
                CreateOrigin(primitive, $"stonith:{GetAttribute(agent, "type")} {id}"), id, GetAttribute(agent, "type"),
                [.. ownSettings, .. inherited]));
        }
    }

    private List<SourceSetting> ReadSettings(XElement resource)
    {
        var settings = new List<SourceSetting>();
        foreach (var child in resource.Elements().Where(static each => each.Name.LocalName is not ("primitive" or "group")))
        {
            var (kind, set) = (child.Name.LocalName, ResolveIdRef(child));
            if (kind is not ("instance_attributes" or "meta_attributes"))
                settings.AddRange(child.Elements("op").Select(static op => $"op {GetAttribute(op, "name")}").DefaultIfEmpty(kind)
                    .Select(name => new SourceSetting(CreateOrigin(child, name), name, "")));
            else if (set.Descendants("rule").Any())
                ReportError(
                    set,
                    $"{GetAttribute(resource, "id")}: a rule makes its settings depend on the node or the time; "
                    + $"keep the settings that apply "
                        + "and remove the rule");
            else
                settings.AddRange(set.Descendants("nvpair").Select(pair => ReadSetting(pair, kind == "meta_attributes" ? "meta " : "")));
        }
        return settings;
    }

    private void ReadFencingLevel(XElement level)
    {
        var (kind, target) = level.Attribute("target-pattern") is { } pattern ? (FencingLevelTargetKind.Pattern, pattern.Value)
            : level.Attribute("target-attribute") is { } attribute
                ? (FencingLevelTargetKind.Attribute, $"{attribute.Value}={GetAttribute(level, "target-value")}")
            : (FencingLevelTargetKind.Name, GetAttribute(level, "target"));
        var origin = CreateOrigin(level, $"fencing-level {target} {GetAttribute(level, "devices")}");
        if (int.TryParse(GetAttribute(level, "index"), NumberStyles.None, CultureInfo.InvariantCulture, out var index))
            file.FencingLevels.Add(new PacemakerFencingLevel(
                origin, kind, target, index,
                GetAttribute(level, "devices").Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)));
        else
            ReportError(level, $"{origin.Text}: its index is not a number; use a value from 1 to 9");
    }

    private void ReadBanConstraint(XElement location)
    {
        if (PacemakerFile.IsBanScore(GetAttribute(location, "score")))
            file.BanConstraints.Add((GetAttribute(location, "rsc"), GetAttribute(location, "node")));
        foreach (var rule in location.Elements("rule").Where(static rule => PacemakerFile.IsBanScore(GetAttribute(rule, "score"))))
            if (rule.Elements().ToList() is [var only] && GetAttribute(only, "attribute") == "#uname"
                && GetAttribute(only, "operation") == "eq")
                file.BanConstraints.Add((GetAttribute(location, "rsc"), GetAttribute(only, "value")));
    }

    private SourceSetting ReadSetting(XElement pair, string prefix)
    {
        var source = ResolveIdRef(pair);
        var name = prefix + (pair.Attribute("name")?.Value ?? GetAttribute(source, "name"));
        return new SourceSetting(CreateOrigin(pair, name), name, GetAttribute(source, "value"));
    }

    private XElement ResolveIdRef(XElement element)
    {
        if (element.Attribute("id-ref") is not { } reference)
            return element;
        if (_elementsById.GetValueOrDefault(reference.Value) is { } target && target.Name == element.Name
            && target.Attribute("id-ref") is null)
            return target;
        ReportError(element, $"id-ref {reference.Value} is not in the file; {PacemakerFile.ExportHint}");
        return element;
    }

    private XElement? FindTemplate(XElement primitive) => primitive.Attribute("template") is { } name
        ? _elementsById.GetValueOrDefault(name.Value)
        : null;

    private void ReportError(XElement element, string text) =>
        notes.Add(ImportNote.At(CreateOrigin(element, ""), ImportNoteSeverity.Mistake, text));

    private ImportSourceLine CreateOrigin(XElement element, string displayText) =>
        new(file.Name, ((IXmlLineInfo)element).LineNumber, displayText);

    private static string GetAttribute(XElement element, string attribute) => element.Attribute(attribute)?.Value ?? "";
}
