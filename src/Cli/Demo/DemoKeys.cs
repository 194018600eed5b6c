namespace Membership.Cli.Demo;

/// <summary>An action that the user requests with a key press in the demo.</summary>
internal abstract record DemoAction
{
    private DemoAction()
    {
    }

    /// <summary>Kills a running node or starts a stopped one.</summary>
    public sealed record Toggle(int Node) : DemoAction;

    /// <summary>Freezes a node. If the node is null, the demo chooses a running one.</summary>
    public sealed record Freeze(int? Node) : DemoAction;

    /// <summary>Splits the network into two partitions.</summary>
    public sealed record Split : DemoAction;

    /// <summary>Drops all packets in one direction between two nodes.</summary>
    public sealed record OneWay : DemoAction;

    /// <summary>Drops 20 % of all packets.</summary>
    public sealed record Lose : DemoAction;

    /// <summary>Moves the service to the next node.</summary>
    public sealed record Move : DemoAction;

    /// <summary>Removes all injected network faults.</summary>
    public sealed record Heal : DemoAction;

    /// <summary>Ends the demo.</summary>
    public sealed record Quit : DemoAction;
}

/// <summary>Maps key presses to demo actions. The <c>f</c> key (freeze) is followed by a node's digit.</summary>
internal sealed class DemoKeys(int nodes)
{
    private bool _freezes;

    /// <summary>Handles a key press. Returns the requested action, or null if there is none.</summary>
    public DemoAction? Press(char key)
    {
        var node = key - '0';
        var isNode = node >= 1 && node <= nodes;
        var freezes = _freezes;
        _freezes = !freezes && key is 'f' or 'F';
        if (isNode) return freezes ? new DemoAction.Freeze(node) : new DemoAction.Toggle(node);
        return char.ToLowerInvariant(key) switch
        {
            'z' => new DemoAction.Freeze(null),
            'p' => new DemoAction.Split(),
            'a' => new DemoAction.OneWay(),
            'l' => new DemoAction.Lose(),
            'm' => new DemoAction.Move(),
            'h' => new DemoAction.Heal(),
            'q' => new DemoAction.Quit(),
            _ => null,
        };
    }
}
