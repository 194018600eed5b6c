using System.Globalization;
using System.Text.Json;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd;

/// <summary>Checks with real daemons what the history reports about outages and about nodes that stop in an orderly way.</summary>
[Trait("Depth", "system")]
public sealed class OutageHistoryTests : IDisposable
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("membership-outage-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task Why_at_is_right_before_during_and_after_a_service_fails_to_start_on_all_nodes()
    {
        var (broken, pidFile) = (Path.Combine(_directory.FullName, "broken"), Path.Combine(_directory.FullName, "pid"));
        var script = $"if test -e {broken}; then echo unknown directive >&2; exit 1; fi; echo $$ >{pidFile}; exec sleep 100000";
        await using var cluster = new LoopbackCluster(
            3,
            $$"""
            resources:
              - { name: other, type: process, command: [/usr/bin/sleep, "100000"], prefer: [n3] }
              - name: web
                type: process
                prefer: [n3]
                restarts: 0
                command: [/usr/bin/sh, -c, "{{script}}"]
                check_command: [/usr/bin/test, "!", -e, "{{broken}}"]

            """);
        await cluster.StartAllAsync();
        var first = await WaitForEventAsync(cluster, 1, static entry => entry.Text == "web is running on n3");

        await File.WriteAllTextAsync(broken, "");
        ExternalCommand.Run("/usr/bin/sh", ["-c", $"kill -KILL $(cat {pidFile})"]);
        var failed = await WaitForEventAsync(cluster, 1, static entry => entry is { State: "failed", Resource: "web" });
        File.Delete(broken);
        RunMbr(cluster, 1, "resource", "clear", "web");
        var end = await WaitForEventAsync(cluster, 1, entry => entry is { State: "running", Resource: "web" } && entry.At > failed.At);

        var events = ReadHistory(cluster, 1);
        var crash = events.First(static entry => entry.Text == "web failed on n3");
        Assert.Equal(("running", "n3", null), Why(cluster, "web", first.At));
        Assert.Equal(("failed", null, "failed"), Why(cluster, "web", failed.At));
        Assert.Equal(("running", end.Owner, null), Why(cluster, "web", end.At));
        var retry = events.First(entry => entry is { State: "starting", Resource: "web", Owner: not "n3" } && entry.At >= crash.At);
        Assert.Equal(("starting", retry.Owner, "failed"), Why(cluster, "web", retry.At));
        Assert.Equal(("running", "n3", null), Why(cluster, "other", retry.At));
        Assert.InRange(end.At.AddMilliseconds(-end.SilentMs), first.At, crash.At.AddMilliseconds(1));
        Assert.Equal(["n1", "n2"], events.Where(static entry => entry.Text.StartsWith("web failed to start on n", StringComparison.Ordinal))
            .Select(static entry => entry.Text[^2..]).Where(static node => node != "n3").Order());

        foreach (var node in new[] { 2, 3 }) await WaitForEventAsync(cluster, node, entry => entry.Id == end.Id);
        var merged = ReadHistory(cluster, 1, "--also", cluster.GetSocketPath(2), "--also", cluster.GetSocketPath(3));
        Assert.Distinct(merged.Where(static entry => entry.Resource is not null).Select(static entry => (entry.Id, entry.Text)));
        Assert.Single(merged, static entry => entry.Text == "web failed on n3");
    }

    [Theory]
    [InlineData("")]
    [InlineData("resources:\n  - { name: web, type: process, command: [/usr/bin/sleep, \"100000\"], prefer: [n3] }\n")]
    public async Task Orderly_stops_and_restarts_are_recorded_as_left_and_a_crash_as_lost(string resources)
    {
        // Long timeouts, so that a daemon that starts on a busy host is not really lost for a moment.
        await using var cluster = new LoopbackCluster(3, resources, timing: "wan");
        await cluster.StartAllAsync();
        string[] expected = ["left the cluster", "left the cluster", "left the cluster", "left the cluster", "is lost"];

        for (var round = 0; round < expected.Length; round++)
        {
            if (expected[round] == "is lost") cluster.Kill(3);
            else if (round % 2 == 0) cluster.Daemon(3).Terminate();
            else RunMbr(cluster, 3, "node", "stop");
            foreach (var node in new[] { 1, 2 })
                await Eventually.HoldsAsync($"departure {round + 1} on n{node}", WaitTimeout, () => ReadDepartures(node).Count > round);
            cluster.Kill(3);
            cluster.Start(3);
            await cluster.WaitForQuorateViewAsync();
        }

        Assert.All(
            [1, 2],
            node => Assert.True(ReadDepartures(node).SequenceEqual(expected), $"{RunMbr(cluster, node, "history")}\n{cluster.Log}"));

        List<string> ReadDepartures(int node) =>
            [.. from entry in ReadHistory(cluster, node) where entry.Text is "n3 left the cluster" or "n3 is lost" select entry.Text[3..]];
    }

    private sealed record Entry(DateTimeOffset At, string? Id, string Text, string? State, string? Owner, string? Resource, long SilentMs);

    private static async Task<Entry> WaitForEventAsync(LoopbackCluster cluster, int node, Func<Entry, bool> matches)
    {
        await Eventually.HoldsAsync(
            "a history event", WaitTimeout, () => ReadHistory(cluster, node).Any(matches), () => RunMbr(cluster, node, "history", "--all"));
        return ReadHistory(cluster, node).First(matches);
    }

    private static List<Entry> ReadHistory(LoopbackCluster cluster, int node, params string[] options)
    {
        using var history = JsonDocument.Parse(RunMbr(cluster, node, ["history", "--all", "--last", "1000", "--json", .. options]));
        return [.. history.RootElement.GetProperty("events").EnumerateArray().Select(Parse)];

        static Entry Parse(JsonElement entry) => new(
            entry.GetProperty("at").GetDateTimeOffset(), entry.GetProperty("id").GetString(), entry.GetProperty("text").ToString(),
            entry.GetProperty("state").GetString(), entry.GetProperty("owner").GetString(),
            entry.GetProperty("kind").GetString() is "resource" or "transition" or "failure"
                ? entry.GetProperty("about")[0].GetString()
                : null,
            entry.GetProperty("silent_ms").GetInt64());
    }

    private static (string? State, string? Owner, string? OutageCause) Why(LoopbackCluster cluster, string name, DateTimeOffset at)
    {
        var time = at.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture);
        using var why = JsonDocument.Parse(RunMbr(cluster, 1, "why", name, "--at", time, "--json"));
        var outage = why.RootElement.GetProperty("outage");
        return (why.RootElement.GetProperty("state").GetString(), why.RootElement.GetProperty("owner").GetString(),
            outage.ValueKind == JsonValueKind.Null ? null : outage.GetProperty("cause").GetString());
    }

    private static string RunMbr(LoopbackCluster cluster, int node, params string[] arguments) =>
        ExternalCommand.Run(ExecutablesUnderTest.CliPath, [.. arguments, "--socket", cluster.GetSocketPath(node)]);
}
