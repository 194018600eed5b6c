using System.Threading.Channels;

namespace Membership.Cli.Demo;

/// <summary>Runs the unscripted demo: starts all nodes and the message load, then handles key presses (if there is a keyboard) until the user quits.</summary>
internal sealed class DemoDriver(DemoSession session)
{
    /// <summary>How long a node stays frozen.</summary>
    private static readonly TimeSpan Freeze = TimeSpan.FromSeconds(5);

    private const double LossShare = 0.2;

    /// <summary>Runs until the user quits or, without keyboard input, until cancelled.</summary>
    public async Task RunAsync(ChannelReader<char>? keys, CancellationToken cancellationToken)
    {
        await session.StartAsync(session.Nodes);
        session.Pump(DemoSession.DefaultPumpRate);
        if (keys is null)
        {
            await Task.Delay(Timeout.InfiniteTimeSpan, cancellationToken);
            return;
        }

        var meaning = new DemoKeys(session.Nodes.Count);
        while (await keys.WaitToReadAsync(cancellationToken))
        {
            while (keys.TryRead(out var key))
            {
                if (meaning.Press(key) is not { } action) continue;
                if (action is DemoAction.Quit) return;
                await session.BeginCountAsync(); // The screen shows this key's effect on the service.
                await DoAsync(action, cancellationToken);
            }
        }
    }

    /// <summary>Returns the nodes of the smaller partition. For example, 5 nodes are split into 3 and 2.</summary>
    internal static IReadOnlyList<int> Minority(int nodes) => [.. Enumerable.Range(1, nodes).Skip((nodes + 2) / 2)];

    private Task DoAsync(DemoAction action, CancellationToken cancellationToken) => action switch
    {
        DemoAction.Toggle toggle => session.ToggleAsync(toggle.Node),
        DemoAction.Freeze freeze => FreezeAsync(freeze.Node, cancellationToken),
        DemoAction.Split => session.SetFaultsAsync(session.Faults with { Minority = Minority(session.Nodes.Count) }, cancellationToken),
        DemoAction.OneWay when session.Nodes.Count >= 2 => session.SetFaultsAsync(session.Faults with { OneWay = (1, 2) }, cancellationToken),
        DemoAction.OneWay => session.NoteAsync("a one-way link failure needs at least two nodes").AsTask(),
        DemoAction.Lose => session.SetFaultsAsync(session.Faults with { Loss = LossShare }, cancellationToken),
        DemoAction.Move => MoveAsync(cancellationToken),
        DemoAction.Heal => session.SetFaultsAsync(FaultPlan.None, cancellationToken),
        _ => throw new System.Diagnostics.UnreachableException($"unknown action: {action}"),
    };

    private async Task MoveAsync(CancellationToken cancellationToken)
    {
        var owner = await session.ReadAsync(picture => (int)(picture.Service?.Owner ?? 0), cancellationToken);
        var next = session.Nodes.Where(session.IsRunning).OrderBy(node => node <= owner).FirstOrDefault(node => node != owner);
        if (next != 0) await session.MoveServiceAsync(next, cancellationToken);
        else await session.NoteAsync("cannot move the service: no other node is running");
    }

    private async Task FreezeAsync(int? node, CancellationToken cancellationToken)
    {
        var target = node ?? session.Nodes.LastOrDefault(session.IsRunning);
        if (target != 0 && session.IsRunning(target)) await session.FreezeAsync(target, Freeze, cancellationToken);
        else await session.NoteAsync("cannot freeze the node: it is not running");
    }
}
