using System.Text;
using System.Text.Json;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests what an operator and a monitoring system see when a web server hangs.</summary>
public class HealthCheckTests(ITestOutputHelper output) : ClusterTest(output)
{
    private const string Cause = "health check http://127.0.0.1:8080/ failed";
    private const string Secret = "s3cr3t";

    /// <summary>A web server that requires the credentials of the check's URL, and that handles SIGTERM itself, as nginx does.</summary>
    private const string WebServer = """
        use IO::Socket::INET;
        $SIG{TERM} = sub { exit };
        my $port = IO::Socket::INET->new(LocalAddr => '127.0.0.1:8080', Listen => 20, ReuseAddr => 1) or die "$!\n";
        while (my $client = $port->accept) {
            local $/ = "\r\n\r\n";
            print $client 'HTTP/1.0 ', (<$client> =~ /token=s3cr3t.*Basic YW5uOnMzY3IzdA==/s ? 200 : 401), "\r\n\r\n";
        }
        """;

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(30);

    [RootFact("perl")]
    [Trait("Depth", "system")]
    public async Task Hung_web_server_is_restarted_then_moved_and_each_time_reported_without_the_credentials()
    {
        Prepare(NamespaceClusterOptions.Wan with
        {
            ExtraConfiguration = $$"""
                resources:
                  - name: web
                    type: process
                    command: [/usr/bin/perl, web.pl]
                    directory: {folder}
                    prefer: n1
                    restarts: 1
                    stop_timeout: 1h
                    health: { http: "http://ann:{{Secret}}@127.0.0.1:8080/?token={{Secret}}", every: 500ms, fall: 2 }

                """,
        });
        await File.WriteAllTextAsync(Path.Combine(Cluster.Folder, "web.pl"), WebServer);
        var configuration = await File.ReadAllTextAsync(Cluster.ConfigurationPath);
        await File.WriteAllTextAsync(
            Cluster.ConfigurationPath, configuration.Replace("{folder}", Cluster.Folder, StringComparison.Ordinal));
        foreach (var node in Cluster.Nodes) node.Start();
        await Cluster.WaitForViewAsync(NamespaceCluster.FormationTimeout);
        var first = await WaitForServerAsync(except: 0);

        ExternalCommand.Run("kill", "-STOP", $"{first.Process}");
        var restarted = await WaitForServerAsync(except: first.Process);
        Assert.Equal(first.Node, restarted.Node);
        await AssertReportedAsync();

        ExternalCommand.Run("kill", "-STOP", $"{restarted.Process}");
        Assert.NotEqual(first.Node, (await WaitForServerAsync(except: restarted.Process)).Node);
        await AssertReportedAsync();

        AssertNoOutputHasTheCredentials();
    }

    private async Task AssertReportedAsync()
    {
        // Any other warning would also change the exit code, so wait for this one.
        (int Code, string Output, string Error) check = default;
        await Eventually.HoldsAsync(
            "the failed health check be a problem", WaitTimeout,
            () => (check = RunMbr("check", "problems")).Output.Contains(Cause, StringComparison.Ordinal), () => check.Output + check.Error);
        Assert.NotEqual(0, check.Code);
        var status = string.Join(' ', RunMbr("status").Output.Split((char[])[' ', '\n'], StringSplitOptions.RemoveEmptyEntries));
        Assert.Matches($@"{Cause} \d+ times in a row: no response within 0\.5 s", status);
        Output.WriteLine(check.Output + status);
    }

    private void AssertNoOutputHasTheCredentials()
    {
        var record = Path.Combine(Cluster.Folder, "record");
        Assert.Equal(0, RunMbr("record", record).Code);
        ExternalCommand.Run(ExecutablesUnderTest.DaemonPath, "--replay", record);
        var steps = File.ReadLines(record).Skip(1).Select(static line => JsonSerializer.Deserialize<JsonElement>(line));
        string[] outputs =
        [
            string.Concat(steps.Select(static step => Encoding.UTF8.GetString(step.GetProperty("bytes").GetBytesFromBase64()))),
            ExternalCommand.Run(ExecutablesUnderTest.CliPath, "config", "show", Cluster.ConfigurationPath),
            RunMbr("status", "--json").Output, RunMbr("history", "--json").Output, Cluster.FormatAllLogs(),
        ];

        Assert.All(outputs, static text => Assert.Contains("127.0.0.1:8080", text, StringComparison.Ordinal));
        Assert.All(outputs, static text => Assert.DoesNotContain(Secret, text, StringComparison.Ordinal));
    }

    private (int Code, string Output, string Error) RunMbr(params string[] arguments) =>
        ExternalCommand.Execute(ExecutablesUnderTest.CliPath, [.. arguments, "--socket", Node(3).SocketPath]);

    /// <summary>Waits until the cluster reports the web server as running, in another process than the given one.</summary>
    private async Task<(int Node, int Process)> WaitForServerAsync(int except)
    {
        (int Node, int Process) found = default;
        await Eventually.HoldsAsync("a new web server run", WaitTimeout, () =>
        {
            found = Cluster.Nodes.SelectMany(node => FindServers(node.Id)).FirstOrDefault(server => server.Process != except);
            if (found == default) return false;
            var web = JsonSerializer.Deserialize<JsonElement>(RunMbr("why", "web", "--json").Output);
            return web.GetProperty("state").GetString() == "running" && web.GetProperty("owner").GetString() == Node(found.Node).Name;
        });
        return found;
    }

    private IEnumerable<(int Node, int Process)> FindServers(int node) =>
        ExternalCommand.Run("ip", "netns", "exec", Cluster.Network.GetNamespaceName(node), "ss", "-Hltnp", "sport = :8080")
            .Split(',')
            .Where(static field => field.StartsWith("pid=", StringComparison.Ordinal))
            .Select(field => (node, int.Parse(field["pid=".Length..], null)));
}
