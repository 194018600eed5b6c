using System.Diagnostics;
using System.Net;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>Runs fault scenarios one after another on a cluster with a service. For each, checks that <c>mbr status</c> names the cause and the node, that the suggested command repairs the fault, and that the service is available.</summary>
internal sealed class BrokenCluster : IAsyncDisposable
{
    private const string Service = "10.98.0.100";

    /// <summary>The status reports a failed write for a minute after the disk is repaired; the rest is for the repair itself.</summary>
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60 + 40);
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(300);   // Each poll starts two processes.

    private readonly BootedMachines _machines;
    private readonly ServiceClient _client;
    private readonly Action<string> _output;

    private BrokenCluster(ClusterKind kind, Action<string> output)
    {
        _output = output;
        _machines = new BootedMachines(kind.Machines, kind.Links, output);
        kind.Prepare(_machines);
        _client = new ServiceClient(_machines.Network, new IPEndPoint(IPAddress.Parse(Service), 80));
    }

    /// <summary>Runs all scenarios in order, and fails the test at the end if any of them failed.</summary>
    public static async Task TryAsync(ClusterKind kind, IEnumerable<Way> ways, Action<string> output)
    {
        var failed = new List<string>();
        BrokenCluster? cluster = null;
        try
        {
            foreach (var way in ways)
            {
                cluster ??= await StartAsync(kind, output);
                try
                {
                    output($"==== {way.Name}: {await cluster.TryAsync(way)}");
                }
                catch (Exception e) when (e is TimeoutException or CommandFailedException or Xunit.Sdk.XunitException)
                {
                    failed.Add($"{way.Name}: {e.Message}");
                    output($"==== {way.Name}: FAILED: {e.Message}");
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
        await _machines.DisposeAsync();
    }

    private static async Task<BrokenCluster> StartAsync(ClusterKind kind, Action<string> output)
    {
        var cluster = new BrokenCluster(kind, output);
        try
        {
            await Task.WhenAll(cluster._machines.Names.Select(cluster._machines.BootAsync));
            await cluster.IsWellAsync("n1");
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    private async Task<string> TryAsync(Way way)
    {
        _client.TakeLongestSilence();
        var started = Stopwatch.GetTimestamp();
        await way.Break(_machines);
        if (way.MendsItself)
        {
            await Eventually.HoldsAsync("a service outage", Limit, () => _client.Answers is null);
            await IsWellAsync(way.SeenOn);
            return $"recovered automatically after {Stopwatch.GetElapsedTime(started).TotalSeconds:0.0} s";
        }

        var (problem, screen) = await NamedAsync(way);
        var told = Stopwatch.GetElapsedTime(started);
        _output($"{way.SeenOn}# mbr status\n{screen.Text}");
        await Eventually.HoldsAsync(way.IsOutage ? "a service outage" : "a response from the service", Limit, () => _client.Answers is null == way.IsOutage);

        if (way.Hands is { } hands) await hands(_machines);
        if (way.Hands is null || way.IsCommandNeeded) _machines.Type(problem.On.Length > 0 ? _machines.Named(problem.On) : way.SeenOn, problem.Command);
        if (way.Later is { } later)
        {
            await LookAsync($"a status that no longer reports {string.Join(", ", way.Told)}", () => !FirstScreen.Of(_machines, way.SeenOn).Says(way.Told), static () => "the problem is still reported");
            await later(_machines);
        }

        await IsWellAsync(way.SeenOn, way.Told);
        return $"reported after {told.TotalSeconds:0.0} s: \"{problem.Text}\", repaired by {(way.Hands is null || way.IsCommandNeeded ? $"`{problem.Command}`" : "hand")} after {Stopwatch.GetElapsedTime(started).TotalSeconds:0.0} s; longest downtime {_client.TakeLongestSilence().TotalSeconds:0.0} s";
    }

    private async Task<(Problem Problem, FirstScreen Screen)> NamedAsync(Way way)
    {
        FirstScreen? screen = null;
        await LookAsync($"a status on {way.SeenOn} that reports {string.Join(", ", way.Told)}", () => (screen = FirstScreen.Of(_machines, way.SeenOn)).Naming(way.Told) is not null, () => $"\n{screen}");
        return (screen!.Naming(way.Told)!, screen);
    }

    /// <summary>Waits until the cluster is healthy, the problem is no longer reported, and the service responds from its preferred node.</summary>
    private async Task IsWellAsync(string seenOn, params string[] told)
    {
        FirstScreen? screen = null;
        await LookAsync($"a healthy cluster{(told.Length > 0 ? $" that does not report {string.Join(", ", told)}" : "")}", () => (screen = FirstScreen.Of(_machines, seenOn)).State == "healthy" && !(told.Length > 0 && screen.Says(told)), () => $"\n{screen}");
        await Eventually.HoldsAsync("the service on its preferred node", Limit, () => _client.Answers == "n1", () => $"the service responds from {_client.Answers ?? "nowhere"}");
    }

    private static async Task LookAsync(string what, Func<bool> isSeen, Func<string> seen)
    {
        var from = Stopwatch.GetTimestamp();
        while (!isSeen())
        {
            if (Stopwatch.GetElapsedTime(from) > Limit) throw new TimeoutException($"timed out after {Limit.TotalSeconds} s waiting for: {what}; last observed: {seen()}");
            await Task.Delay(Pace);
        }
    }
}
