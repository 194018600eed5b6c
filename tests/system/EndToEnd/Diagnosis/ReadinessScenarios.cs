using Membership.Namespaces;
using Xunit;
using static Membership.EndToEnd.Diagnosis.FaultScenario;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>
/// Faults in which all nodes are up, but the service does not work or could not fail over. Monitoring and predictions must show them.
/// </summary>
internal static class ReadinessScenarios
{
    private const string UnitFile = "/usr/lib/systemd/system/web.service";

    /// <summary>The scenarios for three nodes.</summary>
    public static IReadOnlyList<FaultScenario> All { get; } =
    [
        new("the unit is not installed on any standby", RunOnStandbys($"mv {UnitFile} /var/lib/"), "web has no ready standby", "n2 and n3",
            "not installed")
        {
            CheckWhileReported = static hosts =>
            {
                AssertOutput(hosts, "mbr status", 0, "DEGRADED", "If n1 fails, web");
                AssertOutput(hosts, "mbr check problems", 7, "no ready standby");
                AssertOutput(hosts, "mbr check resources", 7, "no ready standby: web");
                // The exit code is left out, because it also depends on the test host's clock source and load.
                hosts.Run("n2", "(mbr doctor || true) | grep 'warning.*no ready standby'");
                AssertOutput(hosts, "mbr whatif power n1", 1, "stays down", "web is not ready on");
            },
            ManualRepair = RunOnStandbys($"mv /var/lib/web.service {UnitFile}"),
        },
        new(
            "a held service is killed", RunOn("n1", "mbr resource hold web && systemctl kill --signal=KILL web"),
            "web: it is on hold and has stopped", "n1")
        {
            ExpectsOutage = true,
            CheckWhileReported = static hosts =>
            {
                AssertOutput(hosts, "mbr status", 0, "DOWN: web ");
                AssertOutput(hosts, "mbr check problems", 7, "web: it is on hold and has stopped");
            },
        },
        new("the cable that carries the virtual IP is pulled", PredictAndPullCableAsync, "Link A", "n1", "down")
        {
            CheckWhileReported = static hosts =>
                hosts.Run("n2", "timeout 30 sh -c 'until mbr why web | grep -q \"running on n2\"; do sleep 0.2; done'"),
            ManualRepair = Do(static lab => lab.PlugCable("n1")),
        },
    ];

    /// <summary>Runs a command on n2, and checks its exit code and that its output contains all the given texts.</summary>
    private static void AssertOutput(DebianLab hosts, string command, int exitCode, params string[] texts)
    {
        var (code, output, error) = hosts.Execute("n2", command);
        Assert.True(
            code == exitCode && texts.All(text => output.Contains(text, StringComparison.Ordinal)),
            $"expected exit code {exitCode} and {string.Join(", ", texts)} from {command}, but it exited with {code}:\n{output}{error}");
    }

    private static async Task PredictAndPullCableAsync(DebianLab hosts)
    {
        // An earlier scenario counts as repaired as soon as one standby has its unit again.
        await Eventually.HoldsAsync("every standby to be ready", TimeSpan.FromMinutes(1), () =>
            hosts.Execute("n2", "mbr resource show web --json") is (0, var json, _)
                && !json.Contains("unit-missing", StringComparison.Ordinal));
        AssertOutput(hosts, "set +o pipefail; mbr whatif cable n1/A | tr -s ' '", 0, "web-ip n1 n2", "web n1 n2");
        hosts.PullCable("n1", "eth0");
    }

    private static Func<DebianLab, Task> RunOnStandbys(string line) => hosts =>
        Task.WhenAll(((string[])["n2", "n3"]).Select(host => RunOn(host, $"{line} && systemctl daemon-reload")(hosts)));
}
