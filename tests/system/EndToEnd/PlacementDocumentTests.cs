using System.Text.Json;
using System.Text.RegularExpressions;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd;

/// <summary>
/// Runs the examples of docs/recipes/placement.md together, on real daemons. Idle processes stand in for the units, and a script for the
/// health agent.
/// </summary>
[Trait("Depth", "system")]
public sealed partial class PlacementDocumentTests : IDisposable
{
    /// <summary>Reports the node as red while a file of the node's name exists next to the agent.</summary>
    private const string HealthAgent = """
        #!/bin/sh
        here=$(dirname "$0") node=$(crm_node -n 2>/dev/null)
        case $1 in
            meta-data) echo '<resource-agent name="HealthSMART"><parameters/><actions>
                <action name="start" timeout="20s"/><action name="stop" timeout="20s"/>
                <action name="monitor" timeout="20s" interval="1s"/></actions></resource-agent>' ;;
            start) touch "$here/$node.running" ;;
            stop) rm -f "$here/$node.running" ;;
            monitor)
                [ -e "$here/$node.running" ] || exit 7
                attrd_updater -n '#health-smart' -U "$([ -e "$here/$node" ] && echo red || echo green)" ;;
        esac

        """;

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);

    private readonly string _folder = Directory.CreateTempSubdirectory("membership-placement-").FullName;

    private string AgentFolder => Path.Combine(_folder, "resource.d", "pacemaker");

    [Fact]
    public async Task Clones_attributes_capacity_and_health_work_as_the_manual_describes()
    {
        await using var cluster = CreateCluster();
        await cluster.StartAllAsync();
        try
        {
            await RunExamplesAsync(cluster);
        }
        finally
        {
            // A keeper outlives its daemon until it has stopped its resources, which it cannot do once the folders are deleted.
            for (var node = 1; node <= 3; node++) Mbr(cluster, $"node standby n{node} --wait 0");
            await Eventually.HoldsAsync("no resource has an owner", WaitTimeout, () =>
                !Mbr(cluster, "resource list --json").Contains("\"owner\":\"", StringComparison.Ordinal));
        }
    }

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    private async Task RunExamplesAsync(LoopbackCluster cluster)
    {
        await AwaitOwnersAsync(cluster, "cache@n1=n1 cache@n2=n2 cache@n3=n3 web=n1 db=n1 search=n2 smart@n1=n1 smart@n2=n2 smart@n3=n3");

        Assert.Contains("the attributes that backup requires (rack: a)", Mbr(cluster, "why backup"), StringComparison.Ordinal);
        Assert.Contains("db needs 24 of memory", Execute(cluster, "whatif power n1 --json").Output, StringComparison.Ordinal);
        Assert.Contains("search cannot move to node n3: search needs 12", Mbr(cluster, "whatif move search n3"), StringComparison.Ordinal);

        Assert.Equal("cache@n1 is stopped", Mbr(cluster, "resource stop cache@n1").Trim());
        await Eventually.HoldsAsync("web has left n1", WaitTimeout, () => ReadOwners(cluster).GetValueOrDefault("web") is "n2" or "n3");
        Assert.Contains("web needs a copy of cache, and none runs on node n1", Mbr(cluster, "why web"), StringComparison.Ordinal);
        Assert.Equal(
            "cache@n1 is running on n1; cache@n2 is running on n2; cache@n3 is running on n3", Mbr(cluster, "resource start cache").Trim());
        Assert.Contains("; web is running on n", Mbr(cluster, "resource restart cache"), StringComparison.Ordinal);
        Assert.Contains("cache cannot move", Execute(cluster, "resource move cache n2").Error, StringComparison.Ordinal);
        using (var shown = JsonDocument.Parse(Mbr(cluster, "resource show cache --json")))
            Assert.Equal(3, shown.RootElement.GetProperty("copies").GetArrayLength());

        Mbr(cluster, "resource move backup n2");
        await File.WriteAllTextAsync(Path.Combine(AgentFolder, "n2"), "");
        await AwaitOwnersAsync(cluster, "backup=n1 search=n2 cache@n2=n2 smart@n2=n2");
        Assert.Contains("n2 is unhealthy: #health-smart is red", Execute(cluster, "status --json").Output, StringComparison.Ordinal);

        Mbr(cluster, "node standby n3");
        Assert.Equal("cache@n1 is stopped; cache@n2 is stopped; cache@n3 is stopped", Mbr(cluster, "resource stop cache").Trim());
        Mbr(cluster, "resource start cache");
        await Eventually.HoldsAsync("copies in standby are no fault", WaitTimeout, () => Execute(cluster, "check resources").Code == 0);
    }

    private LoopbackCluster CreateCluster()
    {
        var page = File.ReadAllText(Path.Combine(ExecutablesUnderTest.RepositoryRoot, "docs/recipes/placement.md"));
        var resources = string.Concat(ResourceLine().Matches(page).Select(line => $"{line.Value}\n"));
        var daemon = WriteScript(
            Path.Combine(_folder, "membershipd"), $"#!/bin/sh\nOCF_ROOT='{_folder}' exec '{ExecutablesUnderTest.DaemonPath}' \"$@\"\n");
        WriteScript(Path.Combine(Directory.CreateDirectory(AgentFolder).FullName, "HealthSMART"), HealthAgent);
        resources = Unit().Replace(resources, "type: process, command: [/usr/bin/sleep, infinity]");
        var cluster = new LoopbackCluster(3, $"resources:\n{resources}") { DaemonExecutablePath = daemon };
        var file = Path.Combine(cluster.Folder, "membership.yaml");
        File.WriteAllText(file, NodeLine().Matches(page).Aggregate(File.ReadAllText(file), (text, node) =>
            text.Replace($"{node.Groups["name"]}", $"{node.Groups["name"]} {node.Groups["has"]},", StringComparison.Ordinal)));
        return cluster;
    }

    private static string WriteScript(string path, string text)
    {
        File.WriteAllText(path, text);
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        return path;
    }

    /// <param name="expected">Pairs of a resource and the node on which it must be running, such as <c>web=n1 db=n2</c>.</param>
    private static Task AwaitOwnersAsync(LoopbackCluster cluster, string expected) => Eventually.HoldsAsync(
        expected, WaitTimeout,
        () => Task.FromResult(!expected.Split(' ').Except(ReadOwners(cluster).Select(each => $"{each.Key}={each.Value}")).Any()),
        () => $"{Mbr(cluster, "resource list")}\n{cluster.Log}");

    private static Dictionary<string, string> ReadOwners(LoopbackCluster cluster)
    {
        using var list = JsonDocument.Parse(Mbr(cluster, "resource list --json"));
        return list.RootElement.GetProperty("resources").EnumerateArray()
            .Where(resource => resource.GetProperty("state").GetString() == "running")
            .ToDictionary(resource => $"{resource.GetProperty("name")}", resource => $"{resource.GetProperty("owner")}");
    }

    private static string Mbr(LoopbackCluster cluster, string command) =>
        ExternalCommand.Run(ExecutablesUnderTest.CliPath, [.. command.Split(' '), "--socket", cluster.GetSocketPath(1)]);

    private static (int Code, string Output, string Error) Execute(LoopbackCluster cluster, string command) =>
        ExternalCommand.Execute(ExecutablesUnderTest.CliPath, [.. command.Split(' '), "--socket", cluster.GetSocketPath(1)]);

    [GeneratedRegex(@"^  - \{ name: \w+, type: .*$", RegexOptions.Multiline)]
    private static partial Regex ResourceLine();

    [GeneratedRegex(@"(?<name>name: n\d,) id: .*(?<has>has: \{.*?\})")]
    private static partial Regex NodeLine();

    [GeneratedRegex(@"type: systemd, unit: [\w-]+")]
    private static partial Regex Unit();
}
