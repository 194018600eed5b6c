using System.Text.Json;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd;

/// <summary>Reads the output of a failed service with <c>mbr</c> on other nodes, in a cluster of real daemons and keepers.</summary>
[Trait("Depth", "system")]
public sealed class RecentOutputTests
{
    // The service fails at its first start, and then runs on the next node.
    private const string Configuration = """
        api: { tcp: "{api}", roles: { read: ["cert:reader"], operate: ["cert:ops"] } }
        resources:
          - name: web
            type: process
            restarts: 0
            environment: { DB_PASSWORD: tr0ub4dor, MARK: "{mark}" }
            command: [/bin/sh, -c, 'test -e $MARK && echo ready && exec sleep 1000; touch $MARK; echo login $DB_PASSWORD; echo no; exit 3']

        """;

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task Output_of_the_failed_run_is_readable_on_every_node_after_the_service_has_moved()
    {
        var folder = Directory.CreateTempSubdirectory("membership-mark-");
        await using var cluster = new LoopbackCluster(
            3, Configuration.Replace("{mark}", Path.Combine(folder.FullName, "failed"), StringComparison.Ordinal), timing: "wan");
        cluster.CreateCertificates();
        await cluster.StartAllAsync();
        var web = default(JsonElement);
        await Eventually.HoldsAsync("web has failed and runs on another node", WaitTimeout, () =>
            ExternalCommand.Execute(ExecutablesUnderTest.CliPath, "resource", "show", "web", "--json", "--socket", cluster.GetSocketPath(1))
                is { Code: 0 } shown
            && (web = JsonElement.Parse(shown.Output)).GetProperty("state").ToString() == "running"
            && web.GetProperty("failures") is var failures && failures.GetArrayLength() == 1
            && failures[0].GetProperty("node").ToString() != web.GetProperty("owner").ToString());
        var failed = web.GetProperty("failures")[0].GetProperty("node").ToString()[1] - '0';
        var other = (failed % 3) + 1;

        var expected = $" output of the run that failed last, on n{failed}:\n > login (hidden)\n > no";
        Assert.All([1, 2, 3], node => Assert.EndsWith(expected, Show(cluster, node), StringComparison.Ordinal));
        Assert.EndsWith(expected, ShowRemotely(cluster, other, "ops"), StringComparison.Ordinal);
        Assert.Contains("needs the role operate", ShowRemotely(cluster, other, "reader"), StringComparison.Ordinal);
        Assert.DoesNotContain("login", RunMbr("history", "--json", "--socket", cluster.GetSocketPath(other)), StringComparison.Ordinal);

        cluster.Daemon(failed).Pause();
        await Eventually.HoldsAsync("the hung node is named", WaitTimeout, () =>
            Show(cluster, other).Contains($"No output from n{failed}:", StringComparison.Ordinal));
        cluster.Daemon(failed).Resume();
        await cluster.WaitForQuorateViewAsync();

        await Eventually.HoldsAsync("the failure is cleared", WaitTimeout, () => ExternalCommand.Execute(
            ExecutablesUnderTest.CliPath, "resource", "clear", "web", "--socket", cluster.GetSocketPath(other)).Code == 0);
        await Eventually.HoldsAsync("the current run is shown", WaitTimeout, () =>
            Show(cluster, failed).EndsWith(":\n > ready", StringComparison.Ordinal));
        folder.Delete(recursive: true);
    }

    private static string Show(LoopbackCluster cluster, int node) =>
        RunMbr("resource", "show", "web", "--socket", cluster.GetSocketPath(node));

    private static string ShowRemotely(LoopbackCluster cluster, int node, string user)
    {
        var tls = cluster.IssueClientCertificate(user);
        return RunMbr(
            "resource", "show", "web", "--socket", cluster.GetRemoteApiUri(node).ToString(), "--tls-ca", tls.Authorities,
            "--tls-cert", tls.Certificate, "--tls-key", tls.Key);
    }

    private static string RunMbr(params string[] arguments) => ExternalCommand.Run(ExecutablesUnderTest.CliPath, arguments).TrimEnd();
}
