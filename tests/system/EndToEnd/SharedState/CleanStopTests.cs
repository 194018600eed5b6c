using System.Diagnostics;
using Membership.Namespaces;
using Membership.Tests;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.SharedState;

/// <summary>Stops ASP.NET processes and their daemons in order, in every combination, and expects the sessions to last.</summary>
[Trait("Depth", "system")]
public sealed class CleanStopTests(ITestOutputHelper output) : ApplicationTest(output)
{
    /// <summary>So many entries of 2 KiB come within 1 % of the default size limit.</summary>
    private const int EntriesIn128MiB = 56_000;

    private static readonly TimeSpan RequestInterval = TimeSpan.FromMilliseconds(100);

    private readonly Random _random = new(TestSeedSource.Next());

    private enum Step { Deploy, ScaleDown, ScaleToZero, RestartDaemonsDuringStops, StopCluster, StopClusterThenApplications }

    private IEnumerable<ApplicationProcess> Running => Applications.Where(static application => application.IsRunning);

    [RootFact(Timeout = 1_200_000)]
    public async Task No_session_is_lost_and_no_logout_is_undone()
    {
        await StartClusterAsync();
        await StartApplicationsAsync([1, 2, 3, RemoteHost], ApplicationProcess.FindProgram("SessionApplication"));
        SessionUser[] users = [.. Applications.Select(avoided => new SessionUser([.. Applications.Except([avoided])]))];
        var lasting = (await Applications[0].TryExchangeAsync("step/1"))?.Cookie;
        var (steps, elapsed) = (Enum.GetValues<Step>(), Stopwatch.StartNew());
        var duration = TimeSpan.FromMinutes(TestVariables.ReadNumber("MEMBERSHIP_FAULT_MINUTES") ?? 2);

        for (var count = 0; count < steps.Length || elapsed.Elapsed < duration; count++)
        {
            if (count % steps.Length == 0) _random.Shuffle(steps);
            var step = steps[count % steps.Length];
            await ClientLoops.RunDuringAsync(
                () => TakeAsync(step), RequestInterval, [.. users.Select(static user => (Func<Task<bool>>)user.WriteAsync)]);
            foreach (var instance in Applications) Assert.Equal("1", await instance.TryPostAsync("read", lasting));
            await Task.WhenAll(users.Zip(Applications, static (user, instance) => user.CheckLogoutsAsync(instance, since: 0)));
            Report($"{step}: done at {elapsed.Elapsed.TotalSeconds:0} s");
        }

        Report($"seed {TestSeedSource.Next()}: no session was lost, and {users.Sum(static user => user.Logouts)} logouts have held");
    }

    [RootFact(Timeout = 600_000)]
    public async Task Full_cache_is_parked_and_continued_on_a_node_without_a_file()
    {
        var program = ApplicationProcess.FindProgram("SessionApplication");
        await StartClusterAsync();
        await StartApplicationsAsync([1], program);
        await Applications[0].PostAsync($"fill/{EntriesIn128MiB}");

        var elapsed = Stopwatch.StartNew();
        await Applications[0].TerminateAsync();
        Report($"the instance has exited after {elapsed.Elapsed.TotalSeconds:0.0} s");
        Report(Node(1).Daemon.LogLines.Last(static line => line.Text.Contains("Parked state @cache/shop:", StringComparison.Ordinal)).Text);
        var empty = Cluster.Nodes.First(static node => !Directory.Exists($"{node.StateDirectory}/parked")
            || new DirectoryInfo($"{node.StateDirectory}/parked").EnumerateFiles().All(static file => file.Length < 1 << 20));
        elapsed.Restart();
        using var successor = new ApplicationProcess(Cluster, empty.Id, program);
        await successor.WaitUntilReadyAsync();
        Report($"a successor is ready after {elapsed.Elapsed.TotalSeconds:0.0} s");

        foreach (var key in new[] { 0, EntriesIn128MiB - 1 }) Assert.Equal($"{key}", (await successor.PostAsync($"get/{key}")).TrimEnd());
    }

    private async Task TakeAsync(Step step)
    {
        var shuffled = Applications.OrderBy(_ => _random.Next()).ToList();
        switch (step)
        {
            case Step.Deploy:
                foreach (var application in shuffled)
                {
                    await application.TerminateAsync();
                    await StartAsync([application]);
                }
                break;
            case Step.ScaleDown:
                foreach (var application in shuffled.Skip(_random.Next(2))) await application.TerminateAsync();
                break;
            case Step.ScaleToZero:
                await StopAllAsync();
                break;
            case Step.RestartDaemonsDuringStops:
                foreach (var application in shuffled)
                    await Task.WhenAll(RestartAsync(Cluster.Nodes[_random.Next(Cluster.Nodes.Count)]), StopSoonAsync(application));
                break;
            default:
                ExternalCommand.Run(
                    ExecutablesUnderTest.CliPath, "cluster", "stop", "--yes", "--socket", Node(1).SocketPath, "--timeout", "60s");
                await Task.WhenAll(Cluster.Nodes.Select(static node => node.Daemon.WaitForExitAsync(Deadline)));
                if (step == Step.StopClusterThenApplications) await StopAllAsync();
                foreach (var node in Cluster.Nodes) node.Start();
                break;
        }
        await Cluster.WaitForViewAsync(Deadline);
        var stopped = shuffled.Except(Running).ToList();
        var first = _random.Next(1, Applications.Count);
        await StartAsync([.. stopped.Take(first)]);
        await StartAsync([.. stopped.Skip(first)]);
        await WaitUntilAllAreReadyAsync();
    }

    private Task StopAllAsync() => Task.WhenAll(Running.ToList().Select(static application => application.TerminateAsync()));

    private async Task StopSoonAsync(ApplicationProcess application)
    {
        await Task.Delay(_random.Next(500));
        await application.TerminateAsync();
    }

    private async Task RestartAsync(ClusterNode node)
    {
        node.Daemon.Terminate();
        await node.Daemon.WaitForExitAsync(Deadline);
        node.Start();
        await Cluster.WaitForViewAsync(Deadline);
    }

    private static Task StartAsync(ApplicationProcess[] applications)
    {
        foreach (var application in applications) application.Start();
        return Task.WhenAll(applications.Select(static application => application.WaitUntilReadyAsync()));
    }
}
