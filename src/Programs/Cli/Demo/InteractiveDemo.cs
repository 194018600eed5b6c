using System.Threading.Channels;

namespace Membership.Cli.Demo;

/// <summary>
/// Runs the unscripted demo: starts all nodes and the message load, then handles key presses (if there is a keyboard) until the user quits.
/// </summary>
internal sealed class InteractiveDemo(DemoSession session)
{
    /// <summary>How long a node stays frozen.</summary>
    private static readonly TimeSpan FreezeDuration = TimeSpan.FromSeconds(5);

    private const double PacketLossRatio = 0.2;

    /// <summary>Runs until the user quits or, without keyboard input, until cancelled.</summary>
    public async Task RunAsync(ChannelReader<char>? keys, CancellationToken cancellationToken)
    {
        await session.StartNodesAsync(session.Nodes);
        session.SetMessageRate(DemoSession.DefaultMessageRate);
        if (keys is null)
        {
            await Task.Delay(Timeout.InfiniteTimeSpan, cancellationToken);
            return;
        }

        var keyMap = new DemoKeys(session.Nodes.Count);
        while (await keys.WaitToReadAsync(cancellationToken))
        {
            while (keys.TryRead(out var key))
            {
                if (keyMap.HandleKey(key) is not { } action) continue;
                if (action is DemoAction.Quit) return;
                await session.ResetStatisticsAsync(); // The screen shows this key's effect on the service.
                await ExecuteAsync(action, cancellationToken);
            }
        }
    }

    /// <summary>Returns the nodes of the smaller partition. For example, 5 nodes are split into 3 and 2.</summary>
    internal static IReadOnlyList<int> GetMinorityNodes(int nodes) => [.. Enumerable.Range(1, nodes).Skip((nodes + 2) / 2)];

    private Task ExecuteAsync(DemoAction action, CancellationToken cancellationToken) => action switch
    {
        DemoAction.ToggleNode toggle => session.KillOrStartNodeAsync(toggle.Node),
        DemoAction.Freeze freeze => FreezeAsync(freeze.Node, cancellationToken),
        DemoAction.Partition =>
            session.SetFaultsAsync(session.Faults with { Minority = GetMinorityNodes(session.Nodes.Count) }, cancellationToken),
        DemoAction.OneWayFailure when session.Nodes.Count >= 2 =>
            session.SetFaultsAsync(session.Faults with { OneWay = (1, 2) }, cancellationToken),
        DemoAction.OneWayFailure => session.LogAsync("a one-way link failure needs at least two nodes").AsTask(),
        DemoAction.PacketLoss => session.SetFaultsAsync(session.Faults with { Loss = PacketLossRatio }, cancellationToken),
        DemoAction.MoveService => MoveServiceAsync(cancellationToken),
        DemoAction.HealNetwork => session.SetFaultsAsync(FaultPlan.None, cancellationToken),
        _ => throw new System.Diagnostics.UnreachableException($"unknown action: {action}"),
    };

    private async Task MoveServiceAsync(CancellationToken cancellationToken)
    {
        var owner = await session.ReadStateAsync(state => (int)(state.ServiceStatus?.Owner ?? 0), cancellationToken);
        var next = session.Nodes.Where(session.IsNodeRunning).OrderBy(node => node <= owner).FirstOrDefault(node => node != owner);
        if (next != 0) await session.MoveServiceAsync(next, cancellationToken);
        else await session.LogAsync("cannot move the service: no other node is running");
    }

    private async Task FreezeAsync(int? node, CancellationToken cancellationToken)
    {
        var target = node ?? session.Nodes.LastOrDefault(session.IsNodeRunning);
        if (target != 0 && session.IsNodeRunning(target)) await session.FreezeNodeAsync(target, FreezeDuration, cancellationToken);
        else await session.LogAsync("cannot freeze the node: it is not running");
    }
}
