using System.Globalization;
using Membership.Failover;
using Membership.Tests;

namespace Membership.Daemon.Tests.History;

/// <summary>
/// Pins the history, the alerts and the problems of four incidents. The ids must stay, because members on release 0.3.0 derive the same.
/// </summary>
public sealed class PinnedRecordTests : IDisposable
{
    private readonly RecordingCluster _lab = new("web-ip prefer=1; web with=web-ip; mail prefer=3");
    private readonly List<string> _problems = [];

    public void Dispose() => _lab.Dispose();

    [Fact]
    public void Crash_loop()
    {
        for (var second = 3; second < 60; second += 3)
        {
            if (_lab.Cluster.StatusOf("web") is { State: ResourceState.Running, Owner: { } owner }) _lab[owner.Value].CrashOnce("web");
            _lab.Cluster.Settle();
            RunUntil(second);
        }

        foreach (var second in (int[])[70, 100, 700]) RunUntil(second);
        AssertPinned("crash-loop", 2);
    }

    [Fact]
    public void Daemon_restart()
    {
        Assert.True(_lab[1].AnnounceRestart(TimeSpan.FromSeconds(10)));
        _lab.FormViews([2, 3]);
        RunUntil(4);
        _lab.RestartDaemon(1);
        _lab.FormViews([1, 2, 3]);
        RunUntil(20);

        AssertPinned("daemon-restart", 1, 2);
    }

    [Fact]
    public void Partition()
    {
        _lab.FormViews([1], [2, 3]);
        RunUntil(2.5);
        RunUntil(30);
        _lab.FormViews([1, 2, 3]);
        RunUntil(40);

        AssertPinned("partition", 1, 2);
    }

    [Fact]
    public void Full_restart()
    {
        _lab.FormViews([1], [2], [3]);
        RunUntil(20);
        foreach (var node in (int[])[1, 2, 3]) _lab.RestartDaemon(node);
        _lab.FormViews([1, 2, 3]);
        RunUntil(40);

        AssertPinned("full-restart", 1, 2);
    }

    private void RunUntil(double second)
    {
        _lab.RunUntil(second);
        var problems = _lab.DetectProblems(2).Select(static each => $" {each.Id} ({each.Level})");
        _problems.Add(string.Create(CultureInfo.InvariantCulture, $"{second}:{string.Concat(problems)}"));
    }

    private void AssertPinned(string name, params int[] nodes)
    {
        List<string> lines = ["# problems on n2", .. _problems];
        foreach (var node in nodes)
        {
            lines.Add($"# history of n{node}");
            lines.AddRange(_lab.History(node).Select(static each => string.Create(
                CultureInfo.InvariantCulture,
                $"{(each.At - RecordingCluster.Start).TotalSeconds:F3} {each.Kind} [{each.Id}] {each.Text} ({each.State} {each.Cause} "
                + $"{each.SilentMs} {each.DownMs}{(each.LearnedLate ? " late" : "")})")));
            lines.Add($"# alerts of n{node}");
            lines.AddRange(_lab.Alerts(node).Select(static each => $"{each.Kind} [{each.Key}] {each.Text}"));
        }

        GoldenFile.AssertMatches(lines, $"Pinned/{name}.txt");
    }
}
