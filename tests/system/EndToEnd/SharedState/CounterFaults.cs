using Membership.Namespaces;

namespace Membership.EndToEnd.SharedState;

/// <summary>Injects and repairs each kind of fault in a shuffled order, with random victims and durations.</summary>
internal sealed class CounterFaults(NamespaceCluster cluster, StateApplicationProcess[] applications, Random random)
{
    private static readonly TimeSpan ExitTimeout = TimeSpan.FromSeconds(60);

    private readonly Kind[] _order = Enum.GetValues<Kind>();
    private int _count;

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
        SilentSwitch,
    }

    public bool HasRunEachKind => _count >= _order.Length;

    public Task RunNextAsync(Action<string> report)
    {
        if (_count % _order.Length == 0) random.Shuffle(_order);
        var (kind, victim, duration) = (_order[_count++ % _order.Length], random.Next(3), TimeSpan.FromMilliseconds(random.Next(8000)));
        var (application, node) = (applications[victim], cluster.Nodes[victim]);
        report($"{_count}: {kind}, victim {node.Id}, {duration.TotalSeconds:0.0} s");
        return kind switch
        {
            Kind.KillApplication => HoldAsync(application.Process.Stop, application.Start),
            Kind.FreezeApplication => HoldAsync(application.Process.Pause, application.Process.Resume),
            Kind.RollingDeployment => DeployAsync(),
            Kind.KillDaemon => HoldAsync(node.Daemon.Stop, StartDaemons),
            Kind.FreezeDaemon => HoldAsync(node.Daemon.Pause, node.Daemon.Resume),
            Kind.RestartDaemon => RestartAsync(node.Daemon, StartDaemons),
            Kind.KillAllDaemons => HoldAsync(() => Parallel.ForEach(cluster.Nodes, static each => each.Daemon.Stop()), StartDaemons),
            Kind.Partition => HoldAsync(
                () => cluster.Network.Partition([node.Id], [.. Enumerable.Range(1, 3).Except([node.Id])]), Heal),
            _ => HoldAsync(() => cluster.Network.Partition([1], [2], [3], [VirtualNetwork.FirstExternalHost]), Heal),
        };

        async Task HoldAsync(Action inject, Action repair)
        {
            inject();
            await Task.Delay(duration);
            repair();
        }
    }

    private static async Task RestartAsync(DaemonProcess process, Action start)
    {
        process.Terminate();
        await process.WaitForExitAsync(ExitTimeout);
        start();
    }

    private async Task DeployAsync()
    {
        foreach (var application in applications)
        {
            await RestartAsync(application.Process, application.Start);
            await application.WaitUntilReadyAsync();
        }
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
