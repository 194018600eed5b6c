using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using Membership.Configuration;
using Membership.Namespaces;
using Xunit.Abstractions;

namespace Membership.Daemon.Tests.Pacemaker;

/// <summary>
/// Imports Pacemaker clusters, and compares the placement with that of Pacemaker's scheduler: after a start of all nodes, and after the
/// loss of each node from Pacemaker's healthy placement.
/// </summary>
/// <remarks>Set MEMBERSHIP_CIB_DIR to a folder with <c>*.xml</c> files to compare your own clusters too.</remarks>
[Trait("Depth", "system")]
[Collection(NonParallelCollection.Name)]   // starts processes
public sealed partial class PlacementComparisonTests(ITestOutputHelper output)
{
    private static readonly string OwnFolder =
        Path.Combine(ExecutablesUnderTest.RepositoryRoot, "tests/integration/Daemon.Tests/Pacemaker/clusters");

    public static TheoryData<string> Clusters =>
    [
        .. Directory.EnumerateFiles(OwnFolder).Order(StringComparer.Ordinal),
        .. Environment.GetEnvironmentVariable("MEMBERSHIP_CIB_DIR") is { Length: > 0 } folder
            ? Directory.EnumerateFiles(Path.GetFullPath(folder), "*.xml").Order(StringComparer.Ordinal)
            : Enumerable.Empty<string>(),
    ];

    [PacemakerTheory]
    [MemberData(nameof(Clusters))]
    public void Placement_agrees_with_Pacemaker_or_a_note_names_the_resource_and_the_cause(string file)
    {
        using var cluster = new PacemakerCluster(file);
        var import = cluster.Import(cluster.Cib, "xml");
        var (imported, omitted) = (GetNames(import["resources"]), GetNames(import["omitted"]));
        var notes = import["notes"]!.AsArray().OfType<JsonNode>().ToList();
        var ours = new ImportedPlacement(
            ReadConfiguration(cluster.PathOf("xml/membership.yaml")),
            [.. notes.SelectMany(static note => StandbyAdvice().Matches((string)note["text"]!))
                .Select(static each => each.Groups[1].Value)]);

        var healthy = PacemakerTools.Simulate(cluster.Cib, cluster.PathOf("healthy.xml"));
        var differences = Compare("healthy", imported, healthy, ours.Start());
        foreach (var node in cluster.Nodes)
        {
            var without = PacemakerTools.Simulate(cluster.PathOf("healthy.xml"), cluster.PathOf("lost.xml"), "--node-fail", node);
            differences.AddRange(Compare($"without {node}", imported, without, ours.Lose(node, healthy)));
        }

        var causes = differences.ConvertAll(difference => FindCauses(difference, notes));
        foreach (var (difference, named) in differences.Zip(causes))
            output.WriteLine($"{difference}; named causes: {string.Join(", ", named)}");
        foreach (var resource in import["omitted"]!.AsArray()) output.WriteLine($"{resource!["name"]} failed: {resource["reason"]}");
        output.WriteLine(
            $"| {Path.GetFileName(file)} | {imported.Count + omitted.Count} resources | {imported.Count} imported | {omitted.Count} failed "
            + $"| {imported.Count * (cluster.Nodes.Count + 1)} compared | {differences.Count} differ "
            + $"| {causes.Count(static each => each.Count > 0)} named |");
        Assert.Empty(ListPrimitives(cluster.Cib).Except([.. imported, .. omitted]));
        Assert.Empty(differences.Where((_, index) => causes[index].Count == 0));
        if (Path.GetDirectoryName(file) != OwnFolder) return;

        // A note must not excuse a wrong translation, so each of these files lists what may differ.
        Assert.Equal(
            ReadExpectation(file, "Differs"),
            differences.Select(static each => each.Resource).Distinct().Order(StringComparer.Ordinal));
        Assert.Equal(ReadExpectation(file, "Fails"), omitted.Order(StringComparer.Ordinal));
        Assert.NotEmpty(healthy);
    }

    [PacemakerTheory]
    [MemberData(nameof(Clusters))]
    public void Output_of_crm_configure_show_imports_like_the_XML(string file)
    {
        using var cluster = new PacemakerCluster(file);
        File.WriteAllText(cluster.PathOf("shown.crm"), PacemakerTools.Show(cluster.Cib));

        var (fromXml, fromText) = (cluster.Import(cluster.Cib, "xml"), cluster.Import(cluster.PathOf("shown.crm"), "text"));

        Assert.Equal(ListResourceSettings(fromXml), ListResourceSettings(fromText));
    }

    private static ClusterConfiguration ReadConfiguration(string file)
    {
        ExternalCommand.Run(ExecutablesUnderTest.CliPath, "config", "check", file);
        return ConfigurationReader.Read(file, File.ReadAllBytes(file), self: null).Configuration!;   // Not null: the check has passed.
    }

    private static List<Difference> Compare(
        string scenario, List<string> resources, ILookup<string, string> pacemaker, ILookup<string, string> membership) =>
    [
        .. from resource in resources
           where !pacemaker[resource].ToHashSet().SetEquals(membership[resource])
           select new Difference(scenario, resource, [.. pacemaker[resource]], [.. membership[resource]]),
    ];

    // A note counts only if its text names the resource. A tie explains only a choice between the nodes that the note names,
    // and an order only whether the resource runs.
    private static List<string> FindCauses(Difference difference, List<JsonNode> notes) =>
    [
        .. (from note in notes
            where note["resources"] is JsonArray names && names.GetValues<string>().Contains(difference.Resource)
            where ((string)note["text"]!).Contains(difference.Resource, StringComparison.Ordinal)
            let cause = (string)note["cause"]!
            where cause != "tie" || (difference is { Pacemaker: [var theirs], Membership: [var ours] }
                && note["nodes"]!.AsArray().GetValues<string>().ToHashSet().IsSupersetOf([theirs, ours]))
            where cause != "order" || difference.Pacemaker.Length == 0 || difference.Membership.Length == 0
            select cause).Distinct(),
    ];

    private static IEnumerable<string> ListPrimitives(string cib)
    {
        var resources = XElement.Load(cib).Elements("configuration").Elements("resources").ToList();
        var devices = resources.Descendants().Where(static each => (string?)each.Attribute("class") == "stonith")
            .Select(static each => (string?)each.Attribute("id")).ToHashSet();
        return resources.Descendants("primitive")
            .Where(each => !devices.Overlaps([(string?)each.Attribute("id"), (string?)each.Attribute("template")]))
            .Select(static each => (string)each.Attribute("id")!);
    }

    // crm prints resources in another order, which changes the order of lists and the numbers of the secret files.
    private static IEnumerable<string> ListResourceSettings(JsonNode import) =>
        ((string)import["configuration"]!).Split('\n').Where(static line => line.Contains("- { name: ", StringComparison.Ordinal))
            .Select(static line => SecretFile().Replace(line, "secret").Split([' ', ',', '[', ']'], StringSplitOptions.RemoveEmptyEntries))
            .Select(static words => string.Join(' ', words.Order(StringComparer.Ordinal)))
            .Order(StringComparer.Ordinal);

    private static List<string> GetNames(JsonNode? resources) => [.. resources!.AsArray().Select(static each => (string)each!["name"]!)];

    private static IEnumerable<string> ReadExpectation(string file, string key) =>
        File.ReadLines(file).Where(line => line.StartsWith($"# {key}: ", StringComparison.Ordinal))
            .SelectMany(static line => line.Split(' ').Skip(2)).Order(StringComparer.Ordinal);

    [GeneratedRegex(@"run mbr node standby (\S+)")]
    private static partial Regex StandbyAdvice();

    [GeneratedRegex("\"[^\"]*\\.secret\"")]
    private static partial Regex SecretFile();

    private sealed record Difference(string Scenario, string Resource, string[] Pacemaker, string[] Membership)
    {
        public override string ToString() =>
            $"{Scenario}: {Resource} on [{string.Join(", ", Membership)}], with Pacemaker on [{string.Join(", ", Pacemaker)}]";
    }
}
