using System.Text.Json.Nodes;
using System.Xml.Linq;
using Membership.Namespaces;

namespace Membership.Daemon.Tests.Pacemaker;

/// <summary>A private copy of a CIB, with all nodes online and nothing running, and a corosync.conf for its nodes.</summary>
internal sealed class PacemakerCluster : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("membership-cib.");

    /// <param name="source">A CIB, or a configuration in crm's syntax if the name ends in <c>.crm</c>.</param>
    public PacemakerCluster(string source)
    {
        if (Path.GetExtension(source) == ".crm") PacemakerTools.ConvertToXml(source, Cib);
        else File.WriteAllBytes(Cib, File.ReadAllBytes(source));
        var cib = XElement.Load(Cib);
        var nodes = cib.Elements("configuration").Elements("nodes").Elements().Where(static node => Get(node, "type") != "remote").ToList();
        Nodes = nodes.ConvertAll(static node => Get(node, "uname"));
        foreach (var pair in cib.Descendants("nvpair"))
        {
            // Published CIBs have their passwords masked, and the scheduler does nothing in maintenance mode.
            if (Get(pair, "value").Contains("****", StringComparison.Ordinal)) pair.SetAttributeValue("value", "unmasked");
            if (Get(pair, "name") == "maintenance-mode") pair.SetAttributeValue("value", "false");
        }

        var status = new XElement("status", nodes.Select(node => CreateOnlineState(cib, node)));
        cib.Elements("status").Remove();
        cib.Add(status);
        cib.SetAttributeValue("have-quorum", "1");
        cib.Save(Cib);
        var entries = Nodes.Select(static (name, i) => $"node {{\nname: {name}\nnodeid: {i + 1}\nring0_addr: 192.0.2.{i + 1}\n}}\n");
        File.WriteAllText(
            PathOf("corosync.conf"),
            $"totem {{\ncluster_name: test\n}}\nnodelist {{\n{string.Concat(entries)}}}\n"
            + $"quorum {{\ntwo_node: {(Nodes.Count == 2 ? 1 : 0)}\n}}\n");
    }

    public string Cib => PathOf("cib.xml");

    public IReadOnlyList<string> Nodes { get; }

    public string PathOf(string file) => Path.Combine(_folder.FullName, file);

    /// <summary>Imports a Pacemaker configuration with this cluster's corosync.conf, and returns the JSON output.</summary>
    /// <param name="folder">The name of a new folder for the result.</param>
    public JsonNode Import(string file, string folder)
    {
        var (code, output, error) = ExternalCommand.Execute(
            ExecutablesUnderTest.CliPath, "config", "import", PathOf("corosync.conf"), file, "--json", "--out",
            Directory.CreateDirectory(PathOf(folder)).FullName);
        Assert.True(output.Length > 0 && !error.Contains("configuration is invalid", StringComparison.Ordinal), error);
        var result = JsonNode.Parse(output) ?? throw new InvalidOperationException("the import printed null");
        Assert.Equal(result["omitted"]?.AsArray().Count > 0 ? 65 : 0, code);
        return result;
    }

    public void Dispose() => _folder.Delete(recursive: true);

    // Attributes that agents have set are kept, but not those that record a failure or a command.
    private static XElement CreateOnlineState(XElement cib, XElement node)
    {
        var attributes = cib.Elements("status").Elements("node_state").Where(state => Get(state, "uname") == Get(node, "uname"))
            .Elements("transient_attributes").Select(static each => new XElement(each)).ToList();
        attributes.Descendants("nvpair")
            .Where(static pair => Get(pair, "name").Split('-')[0] is "fail" or "last" or "shutdown" or "terminate" or "standby")
            .Remove();
        (string Name, string Value)[] state =
        [
            ("id", Get(node, "id")), ("uname", Get(node, "uname")), ("in_ccm", "true"), ("crmd", "online"), ("join", "member"),
            ("expected", "member"),
        ];
        return new XElement("node_state", state.Select(static each => new XAttribute(each.Name, each.Value)), attributes);
    }

    private static string Get(XElement element, string attribute) => (string?)element.Attribute(attribute) ?? "";
}
