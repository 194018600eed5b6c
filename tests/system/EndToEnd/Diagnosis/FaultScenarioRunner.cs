using System.Diagnostics;
using System.Net;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>
/// Runs fault scenarios one after another on a cluster with a service. For each, checks that <c>mbr status</c> names the cause and the
/// node, that the suggested command repairs the fault, and that the service is available.
/// </summary>
internal sealed class FaultScenarioRunner : IAsyncDisposable
{
    private const string ServiceAddress = "10.0.0.100";

    /// <summary>The status reports a failed write for a minute after the disk is repaired; the rest is for the repair itself.</summary>
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60 + 40);

    private readonly DebianLab _hosts;
    private readonly ServiceDowntimeMonitor _client;
    private readonly Action<string> _output;

    private FaultScenarioRunner(ClusterTopology topology, Action<string> output)
    {
        _output = output;
        _hosts = topology.CreateHosts(output);
        _client = new ServiceDowntimeMonitor(_hosts.GetNetwork(DebianLab.Client), new IPEndPoint(IPAddress.Parse(ServiceAddress), 80));
    }

    /// <summary>Runs all scenarios in order, and fails the test at the end if any of them failed.</summary>
    public static async Task RunAllAsync(ClusterTopology topology, IEnumerable<FaultScenario> scenarios, Action<string> output)
    {
        var failed = new List<string>();
        FaultScenarioRunner? cluster = null;
        try
        {
            foreach (var scenario in scenarios)
            {
                cluster ??= await StartAsync(topology, output);
                try
                {
                    output($"==== {scenario.Name}: {await cluster.RunScenarioAsync(scenario)}");
                }
                catch (Exception e) when (e is TimeoutException or CommandFailedException or Xunit.Sdk.XunitException)
                {
                    failed.Add($"{scenario.Name}: {e.Message}");
                    output($"==== {scenario.Name}: FAILED: {e.Message}");
                    var broken = cluster;
                    cluster = null;   // The next scenario starts with a fresh, healthy cluster.
                    await broken.DisposeAsync();
                }
            }
        }
        finally
        {
            if (cluster is not null) await cluster.DisposeAsync();
        }

        Assert.True(failed.Count == 0, string.Join("\n\n", failed));
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _client.DisposeAsync();
        _hosts.Dispose();
    }

    private static async Task<FaultScenarioRunner> StartAsync(ClusterTopology topology, Action<string> output)
    {
        var cluster = new FaultScenarioRunner(topology, output);
        try
        {
            // A scenario fills this disk. None powers n2 off.
            cluster._hosts.Run("n2", "mount --mkdir -t tmpfs -o size=64m,mode=700 tmpfs /var/lib/membership");
            await ClusterTopology.StartAsync(cluster._hosts, topology.HostNames);
            await cluster.WaitUntilHealthyAsync("n1");
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    private async Task<string> RunScenarioAsync(FaultScenario scenario)
    {
        _client.TakeLongestDowntime();
        var started = Stopwatch.GetTimestamp();
        await scenario.Inject(_hosts);
        if (scenario.RecoversAutomatically)
        {
            await Eventually.HoldsAsync("a service outage", WaitTimeout, () => _client.RespondingHost is null);
            await WaitUntilHealthyAsync(scenario.ObserverNodeName);
            return $"recovered automatically after {Stopwatch.GetElapsedTime(started).TotalSeconds:0.0} s";
        }

        var (problem, screen) = await WaitForProblemAsync(scenario);
        var reportedAt = Stopwatch.GetTimestamp();
        var timeToReport = Stopwatch.GetElapsedTime(started, reportedAt);
        _output($"{scenario.ObserverNodeName}# mbr status\n{screen.Text}");
        scenario.CheckWhileReported?.Invoke(_hosts);
        // A response from before the fault proves nothing, and would let the repair overtake the cluster's restarts and failover.
        await Eventually.HoldsAsync(scenario.ExpectsOutage ? "a service outage" : "a response from the service", WaitTimeout, () =>
            scenario.ExpectsOutage ? _client.RespondingHost is null : _client.HasAnsweredRequestSince(reportedAt));

        if (scenario.ManualRepair is { } manualRepair) await manualRepair(_hosts);
        if (scenario.ManualRepair is null || scenario.NeedsSuggestedCommand)
            _hosts.Run(problem.On.Length > 0 ? ResolveHost(problem.On) : scenario.ObserverNodeName, problem.Command);
        if (scenario.FinalRepair is { } finalRepair)
        {
            await Eventually.HoldsAsync(
                $"a status that no longer reports {string.Join(", ", scenario.ExpectedKeywords)}", WaitTimeout,
                () => !StatusScreen.Capture(_hosts, scenario.ObserverNodeName).HasProblem(scenario.ExpectedKeywords),
                static () => "the problem is still reported");
            await finalRepair(_hosts);
        }

        await WaitUntilHealthyAsync(scenario.ObserverNodeName, scenario.ExpectedKeywords);
        return $"reported after {timeToReport.TotalSeconds:0.0} s: "
            + $"\"{problem.Text}\", repaired by "
            + $"{(scenario.ManualRepair is null || scenario.NeedsSuggestedCommand ? $"`{problem.Command}`" : "hand")} after "
            + $"{Stopwatch.GetElapsedTime(started).TotalSeconds:0.0} s; "
            + $"longest downtime {_client.TakeLongestDowntime().TotalSeconds:0.0} s";
    }

    private string ResolveHost(string nameOrAddress) =>
        _hosts.Names.Where((name, index) => nameOrAddress == name || nameOrAddress == $"10.0.0.{index + 1}").Single();

    private async Task<(ReportedProblem Problem, StatusScreen Screen)> WaitForProblemAsync(FaultScenario scenario)
    {
        StatusScreen? screen = null;
        await Eventually.HoldsAsync(
            $"a status on {scenario.ObserverNodeName} that reports {string.Join(", ", scenario.ExpectedKeywords)}", WaitTimeout,
            () => (screen = StatusScreen.Capture(_hosts, scenario.ObserverNodeName)).FindDisplayedProblem(scenario.ExpectedKeywords)
                is { } problem && problem.Command.Contains(scenario.ExpectedCommand, StringComparison.Ordinal),
            () => $"\n{screen}");
        return (screen!.FindDisplayedProblem(scenario.ExpectedKeywords)!, screen);
    }

    /// <summary>
    /// Waits until the cluster is healthy, the problem is no longer reported, and the service responds from its preferred node.
    /// </summary>
    private async Task WaitUntilHealthyAsync(string observer, params string[] problemKeywords)
    {
        StatusScreen? screen = null;
        await Eventually.HoldsAsync(
            $"a healthy cluster{(problemKeywords.Length > 0 ? $" that does not report {string.Join(", ", problemKeywords)}" : "")}",
            WaitTimeout,
            () => (screen = StatusScreen.Capture(_hosts, observer)).State == "healthy"
                && !(problemKeywords.Length > 0 && screen.HasProblem(problemKeywords)),
            () => $"\n{screen}");
        await Eventually.HoldsAsync("the service on its preferred node", WaitTimeout, () => _client.RespondingHost == "n1", () =>
            $"the service responds from {_client.RespondingHost ?? "nowhere"}");
    }
}
