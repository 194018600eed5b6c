using System.Text.RegularExpressions;
using System.Xml.Linq;
using Xunit;

namespace Membership.Repo.Tests;

/// <summary>Checks the project files against the references that each project may have, directly or through another project.</summary>
public class ProjectReferenceTests
{
    /// <summary>The projects that each project may reference. The permission is transitive.</summary>
    private static readonly Dictionary<string, string[]> AllowedReferences = new()
    {
        ["Links"] = [],
        ["Totem"] = ["Links"],
        ["Quorum"] = ["Totem"],
        ["Witness"] = ["Quorum"],
        ["Cpg"] = ["Totem", "Quorum"],
        ["Replication"] = ["Totem", "Quorum"],
        ["Dlm"] = ["Replication"],
        ["Checkpoints"] = ["Replication"],
        ["Distribution"] = ["Quorum", "KeeperContract"],
        ["ResourceTypes"] = [],
        ["Failover"] = ["Replication", "ResourceTypes", "KeeperContract"],
        ["Node"] = ["Links", "Totem", "Quorum", "Cpg", "Replication", "Dlm", "Checkpoints", "Distribution", "Failover"],
        ["KeeperContract"] = [],
        ["Linux"] = [],
        ["Text"] = [],
        ["Settings"] = ["Linux", "Text"],
        ["Supervision"] = ["KeeperContract", "ResourceTypes"],
        ["Keeper"] = ["Supervision", "Linux", "Settings", "Text"],
        ["Import"] = ["Linux", "Settings", "Text"],
        ["Grpc"] = [],
        ["Grpc.Server"] = ["Grpc"],
        ["Proto"] = ["Grpc"],
        ["Web"] = ["Proto", "Grpc.Server"],
        ["Requests"] = ["Node", "Proto", "KeeperContract", "Text"],
        ["Configuration"] = ["Node", "Proto", "KeeperContract", "Settings"],
        ["Daemon"] = ["Configuration", "Witness", "Grpc.Server", "Web", "Requests"],
        ["Corosync"] = ["Proto", "KeeperContract", "Linux"],
        ["Client"] = ["Grpc", "Proto"],
        ["Testing"] = ["Requests", "Client"],
        ["Changes"] = ["Client", "Configuration"],
        ["Page"] = ["Changes", "Web"],
        ["Cli"] = ["Changes", "Import"],
        ["DistributedLock"] = ["Client"],
        ["AspNetCore"] = ["Client"],
    };

    private static readonly string[] ProtocolCores =
    [
        "Links", "Totem", "Quorum", "Witness", "Cpg", "Dlm", "Replication", "Checkpoints", "Node", "Distribution", "Failover",
        "ResourceTypes", "Supervision",
    ];

    public static TheoryData<string> Projects =>
        [.. Repository.Files("src", ".csproj").Concat(Repository.Files("proto", ".csproj"))];

    [Theory]
    [MemberData(nameof(Projects))]
    public void Project_references_only_the_projects_that_the_architecture_allows(string path)
    {
        var name = GetProjectName(path);

        Assert.True(AllowedReferences.ContainsKey(name), $"{path} needs an entry in {nameof(AllowedReferences)}");
        var allowed = FindAllowedReferences(name);
        var references = ReadIncludes(path, "ProjectReference").Select(GetProjectName);

        Assert.Empty(references.Except(allowed));
    }

    [Theory]
    [MemberData(nameof(Projects))]
    public void Only_protocol_cores_set_IsProtocolCore_and_they_reference_no_packages(string path)
    {
        var isCore = XDocument.Load(Path.Combine(Repository.Root, path))
            .Descendants("IsProtocolCore")
            .Any(property => property.Value == "true");

        Assert.Equal(ProtocolCores.Contains(GetProjectName(path)), isCore);
        if (isCore) Assert.Empty(ReadIncludes(path, "PackageReference"));
    }

    // A linked source file would be a dependency that the check of project references cannot detect.
    [Theory]
    [MemberData(nameof(Projects))]
    public void Project_compiles_no_source_file_of_another_project(string path) =>
        Assert.DoesNotContain(ReadIncludes(path, "Compile"), static file => file.Contains("..", StringComparison.Ordinal));

    [Fact]
    public void Every_project_is_in_the_solution()
    {
        var solution = Repository.Read("Membership.sln").Replace('\\', '/');
        var missing = new[] { "src", "proto", "tests", "bench", "samples" }
            .SelectMany(folder => Repository.Files(folder, ".csproj"))
            .Where(path => !solution.Contains($"\"{path}\"", StringComparison.Ordinal));

        Assert.Empty(missing);
    }

    [Fact]
    public void Solution_folders_mirror_the_directories()
    {
        var solution = Repository.Read("Membership.sln").Replace('\\', '/');
        var paths = Regex.Matches(solution, @"""([^""]+)"", ""(\{.+\})""").ToDictionary(Group(2), Group(1));
        var parents = Regex.Matches(solution, @"(\{\S+\}) = (\{\S+\})").ToDictionary(Group(1), Group(2));
        var projects = paths.Where(static entry => entry.Value.EndsWith(".csproj", StringComparison.Ordinal)).ToList();

        Assert.NotEmpty(projects);
        Assert.All(projects, project => Assert.Equal(Path.GetDirectoryName(project.Value), GetFolder(parents[project.Key])));

        string GetFolder(string id) => parents.TryGetValue(id, out var parent) ? $"{GetFolder(parent)}/{paths[id]}" : paths[id];
        static Func<Match, string> Group(int number) => found => found.Groups[number].Value;
    }

    [Theory]
    [InlineData("src")]
    [InlineData("tests/unit")]
    public void Solution_filter_has_every_project_of(string folder)
    {
        var filter = Repository.Read("src/Membership.slnf").Replace(@"\\", "/", StringComparison.Ordinal);

        Assert.All(Repository.Files(folder, ".csproj"), path => Assert.Contains($"\"{path}\"", filter, StringComparison.Ordinal));
    }

    private static HashSet<string> FindAllowedReferences(string project)
    {
        var reached = new HashSet<string>();
        var pending = new Queue<string>(AllowedReferences[project]);
        while (pending.TryDequeue(out var next))
        {
            if (!reached.Add(next)) continue;
            foreach (var indirect in AllowedReferences[next]) pending.Enqueue(indirect);
        }

        return reached;
    }

    private static IEnumerable<string> ReadIncludes(string path, string itemType) =>
        XDocument.Load(Path.Combine(Repository.Root, path))
            .Descendants(itemType)
            .Select(element => element.Attribute("Include")?.Value ?? "?");

    private static string GetProjectName(string path) =>
        Path.GetFileNameWithoutExtension(path.Replace('\\', '/')).Replace("Membership.", "", StringComparison.Ordinal);
}
