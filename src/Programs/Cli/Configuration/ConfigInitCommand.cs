using System.CommandLine;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Membership.Changes.Editing;
using Membership.Cli.Access;
using Membership.Import;
using Membership.Settings;
using Membership.Text;

namespace Membership.Cli.Configuration;

/// <summary>A node as specified with the <c>--nodes</c> option.</summary>
/// <param name="Name">The node name.</param>
/// <param name="Links">The address and port of each link.</param>
internal sealed record NodeEntry(string Name, IReadOnlyList<string> Links);

/// <summary>
/// Implements <c>mbr config init</c>, which generates a commented configuration file and a cluster key to copy to every node.
/// </summary>
internal static class ConfigInitCommand
{
    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var nodes = new Option<string>("--nodes")
        {
            Description = "Comma-separated list of nodes, each as name=host:port. Append additional links of a node with +.",
            HelpName = "n1=10.0.0.1:5405,n2=...",
            Required = true,
        };
        var cluster = new Option<string>("--cluster") { Description = "Name of the cluster.", HelpName = "NAME", Required = true };
        var output = new Option<string>("--out")
        {
            Description = "Directory to write membership.yaml and the cluster key to.",
            HelpName = "DIR",
            DefaultValueFactory = static _ => ".",
        };
        var json = new Option<bool>("--json") { Description = "Write JSON instead of text." };
        var command =
            new Command("init", "Generate a commented configuration file and a key for a new cluster.") { nodes, cluster, output, json };
        command.SetAction(parse =>
        {
            var name = parse.GetRequiredValue(cluster);
            if (!NodeListRules.IsValidName(name))
                throw new CliException(ErrorCatalogue.BadName, ("option", cluster.Name), ("value", name));
            var parsed = ParseNodeList(parse.GetRequiredValue(nodes));
            var folder = parse.GetRequiredValue(output);
            var (configuration, key) = WriteFiles(folder, name, RenderConfiguration(name, parsed));
            foreach (var text in LinkSubnetChecker.FindLinksSpanningNetworks(
                [.. parsed.Select(static node => (node.Name, (IReadOnlyList<LinkAddress>)[.. node.Links.Select(LinkAddress.Parse)]))],
                host.InspectLocalHost().Addresses))
                host.Error.WriteLine($"warning: {Escape.ForTerminal(text)}.");
            host.Out.WriteLine(parse.GetValue(json)
                ? JsonText.Format(new NewConfigurationJson(Path.GetFullPath(configuration), Path.GetFullPath(key), parsed.Count))
                : $"wrote {Escape.ForTerminal(configuration)} and {Escape.ForTerminal(key)} (mode 0600) for "
                  + $"{Plural.Format(parsed.Count, "node")}.\n" +
                  $"next: run mbr config check {Escape.ForTerminal(configuration)}, copy both files to /etc/membership on every node, "
                  + $"then start membershipd on each");
            return ExitCode.Ok;
        });
        return command;
    }

    /// <summary>
    /// Writes the configuration, a new cluster key and any secret files to a directory. Writes nothing if one of the files already exists.
    /// </summary>
    public static (string Configuration, string Key) WriteFiles(
        string folder, string cluster, string text, IReadOnlyList<ImportedSecret>? secrets = null)
    {
        var passwords = (secrets ?? []).Select(secret => (File: Path.Combine(folder, secret.File), secret.Text)).ToList();
        var (configuration, key) = (Path.Combine(folder, "membership.yaml"), Path.Combine(folder, $"{cluster}.key"));
        foreach (var file in (string[])[configuration, key, .. passwords.Select(static each => each.File)])
            if (File.Exists(file))
                throw new CliException(ErrorCatalogue.FileExists, ("file", file));
        if (!Directory.Exists(folder))   // Do not create the directory: a typo would leave the key in an unexpected location.
            throw new CliException(
                ErrorCatalogue.CannotWriteFile, ("file", configuration),
                ("detail", $"the directory {folder} does not exist; create it with mkdir -p {folder}"));
        NewFile.Write(key, KeyGenerateCommand.Render(KeyFileEntry.Generate(1), []), NewFile.SecretMode);
        foreach (var (file, password) in passwords)
            NewFile.Write(file, password + "\n", NewFile.SecretMode);
        NewFile.Write(configuration, text, NewFile.SecretMode);
        return (configuration, key);
    }

    /// <summary>Parses and validates the value of the <c>--nodes</c> option.</summary>
    public static List<NodeEntry> ParseNodeList(string text)
    {
        var nodes = new List<NodeEntry>();
        foreach (var part in text.Split(',', StringSplitOptions.TrimEntries))
        {
            var equals = part.IndexOf('=', StringComparison.Ordinal);
            if (equals < 0)
                throw CreateInvalidNodeListError(part, "the = between name and address is missing");
            var name = part[..equals];
            if (!NodeListRules.IsValidName(name))
                throw CreateInvalidNodeListError(
                    part, "the name must start with a letter or digit and have at most 63 characters (letters, digits, . _ -)");
            if (nodes.Exists(node => node.Name == name))
                throw CreateInvalidNodeListError(part, $"the name {name} is used twice");
            var links = part[(equals + 1)..].Split('+').Select(address => ParseAddress(part, address)).ToList();
            if (links.Count > NodeListRules.LinksMax)
                throw CreateInvalidNodeListError(
                    part, $"the node has {Plural.Format(links.Count, "link")}, but the maximum is {NodeListRules.LinksMax}");
            if (links.Find(link => links.Count(other => other == link) > 1 || nodes.Exists(node => node.Links.Contains(link)))
                is { } duplicate)
                throw CreateInvalidNodeListError(part, $"the address {duplicate} is used twice");
            if (nodes.Count > 0 && nodes[0].Links.Count != links.Count)
                throw CreateInvalidNodeListError(
                    part, $"the node has {Plural.Format(links.Count, "link")}, but {nodes[0].Name} has {nodes[0].Links.Count}");
            foreach (var node in nodes) CheckAddressKinds(part, links, node);
            if (nodes.Count == NodeListRules.NodesMax)
                throw CreateInvalidNodeListError(part, $"a cluster can have at most {NodeListRules.NodesMax} nodes");
            nodes.Add(new NodeEntry(name, links));
        }
        return nodes;
    }

    private static string ParseAddress(string part, string text)
    {
        if (AddressLiteral.ParseLink(text) is not { } address)
            throw CreateInvalidNodeListError(
                part, $"\"{text}\" is not an address and port like 10.0.0.1:5405, [fd00::1]:5405 or n1.example.com:5405");
        if (address.Address is not null && NodeAddress.CheckNodeAddress(address.Address) is { } why)
            throw CreateInvalidNodeListError(part, $"{address.Address} is {why}");
        return (address.Port == 0 ? address with { Port = NodeListRules.DefaultPort } : address).ToString();
    }

    private static void CheckAddressKinds(string part, List<string> links, NodeEntry earlier)
    {
        foreach (var (link, other) in links.Zip(earlier.Links))
        {
            if (DescribeAddressKind(link) is { } kind && DescribeAddressKind(other) is { } otherKind && kind != otherKind)
                throw CreateInvalidNodeListError(
                    part,
                    $"{link} is {kind}, but {other} of {earlier.Name} is {otherKind}; "
                    + $"all addresses of a link must be able to reach each other");
        }
    }

    private static string? DescribeAddressKind(string link)
    {
        if (LinkAddress.Parse(link).Address is not { } address) return null;
        return $"an IPv{(address.AddressFamily == AddressFamily.InterNetworkV6 ? 6 : 4)}{(IPAddress.IsLoopback(address) ? " loopback" : "")} address";
    }

    /// <summary>Returns the commented configuration file of a new cluster.</summary>
    public static string RenderConfiguration(string cluster, List<NodeEntry> nodes, bool isManaged = false)
    {
        var advice = isManaged
            ? "Change it on all nodes with: mbr config edit"
            : "Install the same file on every node as /etc/membership/membership.yaml.";
        var text = new StringBuilder();
        text.Append(CultureInfo.InvariantCulture, $"""
            # Configuration of the cluster "{cluster}". {advice}
            # Check it with: mbr config check FILE
            cluster: "{cluster}"

            # The cluster key, relative to this file. The daemon requires mode 0600. To generate a new key: mbr key generate
            key_file: "{cluster}.key"

            # Failure detection speed: fast (local network, responsive hosts), lan, or wan.
            timing: lan

            # Quorum needs a majority of the votes. With wait_for_all: true, a starting cluster first waits until all nodes have joined.
            quorum: {"{"} mode: majority, wait_for_all: false {"}"}

            # One line per node. Never change an id or reuse it for another host. Links are named A, B, ... in the order listed.
            nodes:

            """);
        for (var index = 0; index < nodes.Count; index++)
            text.Append(CultureInfo.InvariantCulture,
                $"  - {{ name: \"{nodes[index].Name}\", id: {index + 1}, links: "
                + $"[{string.Join(", ", nodes[index].Links.Select(static link => $"\"{link}\""))}] }}\n");
        return text.ToString();
    }

    /// <summary>Creates the error for an invalid part of <c>--nodes</c>.</summary>
    public static CliException CreateInvalidNodeListError(string part, string problem) =>
        new(ErrorCatalogue.BadNodeList, ("part", part), ("problem", problem));
}
