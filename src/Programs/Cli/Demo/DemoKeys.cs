namespace Membership.Cli.Demo;

/// <summary>An action that the user requests with a key press in the demo.</summary>
internal abstract record DemoAction
{
    private DemoAction()
    {
    }

    /// <summary>Kills a running node or starts a stopped one.</summary>
    public sealed record ToggleNode(int Node) : DemoAction;

    /// <summary>Freezes a node. If the node is null, the demo chooses a running one.</summary>
    public sealed record Freeze(int? Node) : DemoAction;

    /// <summary>Splits the network into two partitions.</summary>
    public sealed record Partition : DemoAction;

    /// <summary>Drops all packets in one direction between two nodes.</summary>
    public sealed record OneWayFailure : DemoAction;

    /// <summary>Drops 20 % of all packets.</summary>
    public sealed record PacketLoss : DemoAction;

    /// <summary>Moves the service to the next node.</summary>
    public sealed record MoveService : DemoAction;

    /// <summary>Removes all injected network faults.</summary>
    public sealed record HealNetwork : DemoAction;

    /// <summary>Ends the demo.</summary>
    public sealed record Quit : DemoAction;
}

/// <summary>Maps key presses to demo actions. The <c>f</c> key (freeze) is followed by a node's digit.</summary>
internal sealed class DemoKeys(int nodes)
{
    private bool _isFreezePending;

    /// <summary>Handles a key press. Returns the requested action, or null if there is none.</summary>
    public DemoAction? HandleKey(char key)
    {
        var node = key - '0';
        var isNode = node >= 1 && node <= nodes;
        var wasFreezePending = _isFreezePending;
        _isFreezePending = !wasFreezePending && key is 'f' or 'F';
        if (isNode) return wasFreezePending ? new DemoAction.Freeze(node) : new DemoAction.ToggleNode(node);
        return char.ToLowerInvariant(key) switch
        {
            'z' => new DemoAction.Freeze(null),
            'p' => new DemoAction.Partition(),
            'a' => new DemoAction.OneWayFailure(),
            'l' => new DemoAction.PacketLoss(),
            'm' => new DemoAction.MoveService(),
            'h' => new DemoAction.HealNetwork(),
            'q' => new DemoAction.Quit(),
            _ => null,
        };
    }
}
