using System.Diagnostics;
using Membership.Namespaces;
using Membership.Tests;

namespace Membership.EndToEnd.SharedState;

/// <summary>Injects and repairs each kind of fault in a shuffled order, with random victims and durations.</summary>
internal sealed class ApplicationFaults(NamespaceCluster cluster, IReadOnlyList<ApplicationProcess> applications, Action<string> report)
{
    private readonly Random _random = new(TestSeedSource.Next());

    private enum Kind
    {
        KillApplication,
        FreezeApplication,
        RollingDeployment,
        KillDaemon,
        FreezeDaemon,
        RestartDaemon,
        KillAllDaemons,
        Partition,
        CutOffRemoteHost,
        SilentSwitch,
    }

    /// <summary>If set, a rolling deployment goes back to the earlier program, and then wholly or partly forward again.</summary>
    public (string Earlier, string Current)? Releases { get; init; }

    /// <summary>Returns faults for MEMBERSHIP_FAULT_MINUTES, and each kind at least once. A fault's task ends with its repair.</summary>
    public IEnumerable<Func<Task>> Draw()
    {
        var duration = TimeSpan.FromMinutes(TestVariables.ReadNumber("MEMBERSHIP_FAULT_MINUTES") ?? 2);
        var order = Enum.GetValues<Kind>();
        report($"seed {TestSeedSource.Next()}, {duration.TotalMinutes} min");
        var elapsed = Stopwatch.StartNew();
        for (var count = 0; count < order.Length || elapsed.Elapsed < duration; count++)
        {
            if (count % order.Length == 0) _random.Shuffle(order);
            var kind = order[count % order.Length];
            yield return () => RunAsync(kind);
        }
    }

    /// <summary>Restarts the first applications one by one, each when the previous one is ready.</summary>
    public async Task DeployAsync(int count, string? program = null)
    {
        foreach (var application in applications.Take(count).Where(application => application.Program != program))
        {
            await application.TerminateAsync();
            application.Program = program ?? application.Program;
            application.Start();
            await application.WaitUntilReadyAsync();
        }
    }

    private async Task RunAsync(Kind kind)
    {
        var (victim, node) = (_random.Next(applications.Count), cluster.Nodes[_random.Next(cluster.Nodes.Count)]);
        var (application, duration) = (applications[victim], TimeSpan.FromMilliseconds(_random.Next(8000)));
        int[] nodes = [.. cluster.Nodes.Select(static each => each.Id)];
        report($"{kind} (application {victim + 1}, node {node.Id}, {duration.TotalSeconds:0.0} s)");
        switch (kind)
        {
            case Kind.KillApplication:
                await application.KillAsync();
                await Task.Delay(duration);
                application.Start();
                break;
            case Kind.FreezeApplication:
                await HoldAsync(application.Pause, application.Resume);
                break;
            case Kind.RollingDeployment:
                await DeployAsync(applications.Count, Releases?.Earlier);
                if (Releases is { } releases) await DeployForwardAsync(releases.Current);
                break;
            case Kind.KillDaemon:
                await HoldAsync(node.Daemon.Stop, StartDaemons);
                break;
            case Kind.FreezeDaemon:
                await HoldAsync(node.Daemon.Pause, node.Daemon.Resume);
                break;
            case Kind.RestartDaemon:
                node.Daemon.Terminate();
                await node.Daemon.WaitForExitAsync(ApplicationTest.Deadline);
                node.Start();
                break;
            case Kind.KillAllDaemons:
                await HoldAsync(() => Parallel.ForEach(cluster.Nodes, static each => each.Daemon.Stop()), StartDaemons);
                break;
            case Kind.Partition:
                await PartitionAsync([node.Id], [.. nodes.Except([node.Id])]);
                break;
            case Kind.CutOffRemoteHost:
                await PartitionAsync([VirtualNetwork.FirstExternalHost], nodes);
                break;
            case Kind.SilentSwitch:
                await PartitionAsync([.. nodes.Append(VirtualNetwork.FirstExternalHost).Select(static host => new[] { host })]);
                break;
            default:
                throw new UnreachableException($"unknown fault: {kind}");
        }

        await cluster.WaitForViewAsync(ApplicationTest.Deadline);

        Task PartitionAsync(params int[][] partitions) => HoldAsync(() => cluster.Network.Partition(partitions), Heal);

        async Task HoldAsync(Action inject, Action repair)
        {
            inject();
            await Task.Delay(duration);
            repair();
        }
    }

    /// <summary>Every second deployment stops halfway, so that the following faults meet both releases.</summary>
    private Task DeployForwardAsync(string program)
    {
        var count = _random.Next(2) == 0 ? applications.Count : _random.Next(1, applications.Count);
        report($"  all run the earlier release; {count} go forward");
        return DeployAsync(count, program);
    }

    private void Heal()
    {
        cluster.Network.Heal();
        cluster.Network.RemoveFaultRules(VirtualNetwork.FirstExternalHost);
    }

    private void StartDaemons()
    {
        foreach (var node in cluster.Nodes.Where(static node => !node.IsRunning)) node.Start();
    }
}
