using System.Diagnostics;
using System.Net;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>A cluster with a service that is broken and mended in one way after the other, and asked each time: does the first screen name cause and machine, does the named command mend it, is the service there?</summary>
internal sealed class BrokenCluster : IAsyncDisposable
{
    private const string Service = "10.98.0.100";

    /// <summary>The status reports a failed write for a minute after the disk is repaired; the rest is for the repair itself.</summary>
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60 + 40);
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(300);   // each look starts two programs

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

    /// <summary>Goes through all ways, one after the other; the test fails when one of them did.</summary>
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
                    cluster = null;   // the next way begins with machines that are well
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
            await Eventually.HoldsAsync("silence", Limit, () => _client.Answers is null);
            await IsWellAsync(way.SeenOn);
            return $"mended itself after {Stopwatch.GetElapsedTime(started).TotalSeconds:0.0} s";
        }

        var (problem, screen) = await NamedAsync(way);
        var told = Stopwatch.GetElapsedTime(started);
        _output($"{way.SeenOn}# mbr status\n{screen.Text}");
        await Eventually.HoldsAsync(way.IsOutage ? "silence" : "an answer of the service", Limit, () => _client.Answers is null == way.IsOutage);

        if (way.Hands is { } hands) await hands(_machines);
        if (way.Hands is null || way.IsCommandNeeded) _machines.Type(problem.On.Length > 0 ? _machines.Named(problem.On) : way.SeenOn, problem.Command);
        if (way.Later is { } later)
        {
            await LookAsync($"a screen that does not say {string.Join(", ", way.Told)}", () => !FirstScreen.Of(_machines, way.SeenOn).Says(way.Told), static () => "it still does");
            await later(_machines);
        }

        await IsWellAsync(way.SeenOn, way.Told);
        return $"told after {told.TotalSeconds:0.0} s: \"{problem.Text}\", mended by {(way.Hands is null || way.IsCommandNeeded ? $"`{problem.Command}`" : "hand")} after {Stopwatch.GetElapsedTime(started).TotalSeconds:0.0} s; longest silence {_client.TakeLongestSilence().TotalSeconds:0.0} s";
    }

    private async Task<(Problem Problem, FirstScreen Screen)> NamedAsync(Way way)
    {
        FirstScreen? screen = null;
        await LookAsync($"a screen of {way.SeenOn} that says {string.Join(", ", way.Told)}", () => (screen = FirstScreen.Of(_machines, way.SeenOn)).Naming(way.Told) is not null, () => $"\n{screen}");
        return (screen!.Naming(way.Told)!, screen);
    }

    /// <summary>The cluster is healthy, nothing is left of what was broken, and the service is at home.</summary>
    private async Task IsWellAsync(string seenOn, params string[] told)
    {
        FirstScreen? screen = null;
        await LookAsync($"a healthy cluster{(told.Length > 0 ? $" where nothing says {string.Join(", ", told)}" : "")}", () => (screen = FirstScreen.Of(_machines, seenOn)).State == "healthy" && !(told.Length > 0 && screen.Says(told)), () => $"\n{screen}");
        await Eventually.HoldsAsync("the service at home", Limit, () => _client.Answers == "n1", () => $"it answers from {_client.Answers ?? "nowhere"}");
    }

    private static async Task LookAsync(string what, Func<bool> isSeen, Func<string> seen)
    {
        var from = Stopwatch.GetTimestamp();
        while (!isSeen())
        {
            if (Stopwatch.GetElapsedTime(from) > Limit) throw new TimeoutException($"never saw {what} within {Limit.TotalSeconds} s; seen: {seen()}");
            await Task.Delay(Pace);
        }
    }
}
