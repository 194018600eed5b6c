using System.Diagnostics;
using System.Text.RegularExpressions;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>
/// Runs docs/operating/two-node.md as written: installs its files and runs its commands in order, each on the host that it names.
/// </summary>
public sealed partial class TwoNodeDocumentTests(ITestOutputHelper output) : ClusterTest(output)
{
    private const string CertificateAuthorityHost = "authority";
    private static readonly TimeSpan CommandTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan RetryTimeout = TimeSpan.FromSeconds(40);

    private readonly Dictionary<string, DaemonProcess> _services = [];

    [RootFact]
    [Trait("Depth", "system")]
    public async Task Files_and_commands_in_the_two_node_manual_work_as_written()
    {
        Prepare(new NamespaceClusterOptions { NodeCount = 2, ExternalHostCount = 1, ClusterName = "web" });
        foreach (var machine in new[] { CertificateAuthorityHost, "n1", "n2", "witness" })
            Directory.CreateDirectory(Path.Combine(FolderOf(machine), "etc"));
        var document = await File.ReadAllTextAsync(Path.Combine(ExecutablesUnderTest.RepositoryRoot, "docs", "operating", "two-node.md"));
        var run = 0;
        foreach (Match block in CodeBlock().Matches(document))
        {
            var info = block.Groups["info"].Value.Split(' ');
            var machines = GetAnnotation(info, "on").Split(',');
            foreach (var machine in machines)
            {
                var text = MapToTestHost(machine, block.Groups["text"].Value);
                if (info[0] == "yaml") await File.WriteAllTextAsync(MapToTestHost(machine, GetAnnotation(info, "file")), text);
                else if (info.Contains("service")) Start(machine, text);
                else await RunAsync(machine, text, retryUntilSuccess: info.Contains("eventually"));
                run++;
            }
        }

        Assert.Equal(11, run); // A code block without annotations would not be run.
        Assert.Equal(
            run, CodeBlock().Matches(document).Sum(block => GetAnnotation(block.Groups["info"].Value.Split(' '), "on").Split(',').Length));
        Assert.DoesNotContain(document.Split('\n'), line => line is "```sh" or "```yaml" or "```bash");
        Assert.All(["n1", "n2"], (string node) =>
            Assert.Contains("heuristics: all commands succeeded", _services[node].Log, StringComparison.Ordinal));
        Assert.All(_services, service => Assert.True(service.Value.IsRunning, $"{service.Key}: {service.Value.Log}"));
    }

    /// <inheritdoc/>
    protected override void BeforeClusterDisposal()
    {
        foreach (var (machine, service) in _services)
        {
            Output.WriteLine($"---- {machine} ----\n{service.Log}");
            service.Dispose();
        }
    }

    private void Start(string machine, string command)
    {
        var words = command.Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries);
        Assert.Equal("membershipd", words[0]);
        _services.Add(
            machine, DaemonProcess.StartProgram(ExecutablesUnderTest.DaemonPath, NamespaceOf(machine), Cluster.Errors, words.AsSpan(1)));
    }

    private async Task RunAsync(string machine, string script, bool retryUntilSuccess)
    {
        var (code, stdout, error) = Execute(machine, script);
        for (var from = Stopwatch.GetTimestamp(); retryUntilSuccess && code != 0 && Stopwatch.GetElapsedTime(from) < RetryTimeout;
            (code, stdout, error) = Execute(machine, script))
            await Task.Delay(TimeSpan.FromMilliseconds(200));
        Output.WriteLine($"{machine}$ {script}\n{stdout}{error}");
        Assert.True(code == 0, $"{machine}: exit {code}: {script}\n{stdout}{error}");
        if (machine != CertificateAuthorityHost) return;
        foreach (var to in new[] { "n1", "n2", "witness" })
        {
            foreach (var file in Directory.GetFiles(Path.Combine(FolderOf(CertificateAuthorityHost), "etc", to)))
                File.Copy(file, Path.Combine(FolderOf(to), "etc", Path.GetFileName(file)));
        }
    }

    private (int Code, string Output, string Error) Execute(string machine, string script)
    {
        var path = $"PATH={Path.GetDirectoryName(ExecutablesUnderTest.DaemonPath)}:{Path.GetDirectoryName(ExecutablesUnderTest.CliPath)}:{Environment.GetEnvironmentVariable("PATH")}";
        var root = $"DOTNET_ROOT={ExecutablesUnderTest.DotnetRoot}";
        var inFolder = $"cd {Path.Combine(FolderOf(machine), "etc")}\n{script}";
        return NamespaceOf(machine) is { } name
            ? ExternalCommand.Execute("ip", CommandTimeout, "netns", "exec", name, "env", path, root, "sh", "-euc", inFolder)
            : ExternalCommand.Execute("env", CommandTimeout, path, root, "sh", "-euc", inFolder);
    }

    /// <summary>Replaces the manual's addresses and paths with those of a host in this test.</summary>
    private string MapToTestHost(string machine, string text) => text
        .Replace("10.0.0.", "10.98.0.", StringComparison.Ordinal)
        .Replace("/eth0/", "/l0/", StringComparison.Ordinal)
        .Replace("/etc/membership", Path.Combine(FolderOf(machine), "etc"), StringComparison.Ordinal)
        .Replace("/var/lib/membership", Path.Combine(FolderOf(machine), "state"), StringComparison.Ordinal)
        .Replace("/run/membership/api.sock", Path.Combine(FolderOf(machine), "api.sock"), StringComparison.Ordinal);

    private string FolderOf(string machine) => Path.Combine(Cluster.Folder, machine);

    private string? NamespaceOf(string machine) => machine switch
    {
        "n1" => Cluster.Network.GetNamespaceName(1),
        "n2" => Cluster.Network.GetNamespaceName(2),
        "witness" => Cluster.Network.GetNamespaceName(VirtualNetwork.FirstExternalHost),
        _ => null,
    };

    private static string GetAnnotation(string[] info, string key) =>
        info.FirstOrDefault(word => word.StartsWith($"{key}=", StringComparison.Ordinal))?[(key.Length + 1)..]
        ?? throw new InvalidDataException($"a code block has no {key}= annotation: {string.Join(' ', info)}");

    [GeneratedRegex(@"^```(?<info>(?:sh|yaml) [^\n]+)\n(?<text>.*?)^```$", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex CodeBlock();
}
