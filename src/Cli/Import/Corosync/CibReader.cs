using System.Globalization;
using System.Xml;
using System.Xml.Linq;

namespace Membership.Cli.Import.Corosync;

/// <summary>Parses a Pacemaker CIB (XML), or a fragment of one, into a <see cref="PacemakerFile"/>. The status section is ignored, because it is not configuration.</summary>
internal sealed class CibReader(PacemakerFile file, List<ImportNote> notes)
{
    private const int DepthMax = 8;

    private static readonly XmlReaderSettings Plain = new() { DtdProcessing = DtdProcessing.Prohibit, XmlResolver = null };

    private readonly Dictionary<string, XElement> _ids = new(StringComparer.Ordinal);

    /// <summary>Parses the XML text. Invalid input is reported as import notes rather than exceptions.</summary>
    public void Read(string text)
    {
        XElement root;
        try
        {
            using var reader = XmlReader.Create(new StringReader(text.TrimStart(' ', '\t', '\n')), Plain);
            root = XElement.Load(reader, LoadOptions.SetLineInfo);
        }
        catch (XmlException error)
        {
            var at = new OriginalLine(file.Name, error.LineNumber, "");
            notes.Add(ImportNote.At(at, NoteKind.Mistake, $"the file is not a complete, well-formed cib.xml; {PacemakerFile.Export}"));
            return;
        }
        if (root.Name.LocalName is not ("cib" or "configuration" or "resources" or "primitive" or "group" or "clone"))
        {
            Refuse(root, $"<{root.Name.LocalName}> is not the root of a CIB; {PacemakerFile.Export}");
            return;
        }
        foreach (var element in root.Descendants()
            .Where(static each => each.Name.LocalName is "template" or "nvpair" or "instance_attributes" or "meta_attributes"))
            _ids.TryAdd(Of(element, "id"), element);
        Visit(root, 0);
    }

    private void Visit(XElement element, int depth)
    {
        var (kind, id) = (element.Name.LocalName, Of(element, "id"));
        switch (kind)
        {
            case var _ when depth > DepthMax:
                Refuse(element, $"<{kind}> is nested too deeply for a valid CIB; {PacemakerFile.Export}");
                break;
            case "status":
                break;
            case "cib" or "configuration" or "crm_config" or "nodes" or "resources" or "constraints" or "fencing-topology" or "alerts"
                or "tags" or "acls":
                foreach (var child in element.Elements())
                    Visit(child, depth + 1);
                break;
            case "group" or "clone" or "master" or "master_slave" or "bundle":
                var members = element.Elements().Where(static each => each.Name.LocalName is "primitive" or "group").ToList();
                var hasDevice = element.Descendants("primitive").Any(each => Of(TemplateOf(each) ?? each, "class") == "stonith");
                file.Parents.Add((id, members.ConvertAll(static each => Of(each, "id")), hasDevice ? SettingsOf(element) : []));
                file.Others.Add(new PacemakerItem(At(element, $"{kind} {id}")));
                members.ForEach(member => Visit(member, depth + 1));
                break;
            case "primitive":
                ReadPrimitive(element);
                break;
            case "cluster_property_set":
                file.Properties.AddRange(element.Descendants("nvpair").Select(pair => Setting(pair, "")));
                break;
            case "rsc_defaults" or "op_defaults":
                file.Others.AddRange(element.Descendants("nvpair")
                    .Select(pair => new PacemakerItem(At(pair, $"{kind} {Of(pair, "name")}"))));
                break;
            case "node":
                var name = Of(element, "uname") is { Length: > 0 } uname ? uname : id;
                file.Nodes.Add(new PacemakerNode(At(element, $"node {name}"), id, name,
                    [.. element.Descendants("nvpair").Select(pair => Setting(pair, ""))]));
                break;
            case "fencing-level":
                ReadLevel(element);
                break;
            default:
                if (kind == "rsc_location")
                    ReadBan(element);
                file.Others.Add(new PacemakerItem(At(element, $"{kind} {id}".TrimEnd())));
                break;
        }
    }

    private void ReadPrimitive(XElement primitive)
    {
        var (id, template) = (Of(primitive, "id"), TemplateOf(primitive));
        var agent = template ?? primitive;
        if (template is null && Of(primitive, "template") is { Length: > 0 } missing)
            Refuse(primitive, $"primitive {id}: its template {missing} is not in the file; {PacemakerFile.Export}");
        else if (Of(agent, "class") != "stonith")
        {
            var name = string.Join(':',
                new[] { Of(agent, "class"), Of(agent, "provider"), Of(agent, "type") }.Where(static part => part.Length > 0));
            file.Others.Add(new PacemakerItem(At(primitive, $"primitive {id} ({name})"), name));
        }
        else
        {
            var own = SettingsOf(primitive);
            var inherited = template is null ? [] : SettingsOf(template).FindAll(each => !own.Exists(other => other.Name == each.Name));
            file.Devices.Add(new PacemakerDevice(At(primitive, $"stonith:{Of(agent, "type")} {id}"), id, Of(agent, "type"),
                [.. own, .. inherited]));
        }
    }

    private List<ForeignSetting> SettingsOf(XElement resource)
    {
        var settings = new List<ForeignSetting>();
        foreach (var child in resource.Elements().Where(static each => each.Name.LocalName is not ("primitive" or "group")))
        {
            var (kind, set) = (child.Name.LocalName, Resolved(child));
            if (kind is not ("instance_attributes" or "meta_attributes"))
                settings.AddRange(child.Elements("op").Select(static op => $"op {Of(op, "name")}").DefaultIfEmpty(kind)
                    .Select(name => new ForeignSetting(At(child, name), name, "")));
            else if (set.Descendants("rule").Any())
                Refuse(set, $"{Of(resource, "id")}: a rule makes its settings depend on the node or the time; keep the settings that apply "
                    + "and remove the rule");
            else
                settings.AddRange(set.Descendants("nvpair").Select(pair => Setting(pair, kind == "meta_attributes" ? "meta " : "")));
        }
        return settings;
    }

    private void ReadLevel(XElement level)
    {
        var (kind, target) = level.Attribute("target-pattern") is { } pattern ? (LevelTarget.Pattern, pattern.Value)
            : level.Attribute("target-attribute") is { } attribute
                ? (LevelTarget.Attribute, $"{attribute.Value}={Of(level, "target-value")}")
            : (LevelTarget.Name, Of(level, "target"));
        var origin = At(level, $"fencing-level {target} {Of(level, "devices")}");
        if (int.TryParse(Of(level, "index"), NumberStyles.None, CultureInfo.InvariantCulture, out var index))
            file.Levels.Add(new PacemakerLevel(
                origin, kind, target, index,
                Of(level, "devices").Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)));
        else
            Refuse(level, $"{origin.Text}: its index is not a number; use a value from 1 to 9");
    }

    private void ReadBan(XElement location)
    {
        if (PacemakerFile.IsBan(Of(location, "score")))
            file.Bans.Add((Of(location, "rsc"), Of(location, "node")));
        foreach (var rule in location.Elements("rule").Where(static rule => PacemakerFile.IsBan(Of(rule, "score"))))
            if (rule.Elements().ToList() is [var only] && Of(only, "attribute") == "#uname" && Of(only, "operation") == "eq")
                file.Bans.Add((Of(location, "rsc"), Of(only, "value")));
    }

    private ForeignSetting Setting(XElement pair, string prefix)
    {
        var source = Resolved(pair);
        var name = prefix + (pair.Attribute("name")?.Value ?? Of(source, "name"));
        return new ForeignSetting(At(pair, name), name, Of(source, "value"));
    }

    private XElement Resolved(XElement element)
    {
        if (element.Attribute("id-ref") is not { } reference)
            return element;
        if (_ids.GetValueOrDefault(reference.Value) is { } target && target.Name == element.Name && target.Attribute("id-ref") is null)
            return target;
        Refuse(element, $"id-ref {reference.Value} is not in the file; {PacemakerFile.Export}");
        return element;
    }

    private XElement? TemplateOf(XElement primitive) => primitive.Attribute("template") is { } name
        ? _ids.GetValueOrDefault(name.Value)
        : null;

    private void Refuse(XElement element, string text) => notes.Add(ImportNote.At(At(element, ""), NoteKind.Mistake, text));

    private OriginalLine At(XElement element, string shown) => new(file.Name, ((IXmlLineInfo)element).LineNumber, shown);

    private static string Of(XElement element, string attribute) => element.Attribute(attribute)?.Value ?? "";
}
