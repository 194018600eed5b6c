namespace Membership.Cli.Import;

/// <summary>A fence device of heartbeat or Pacemaker, in the terms of a fence agent, before it is assigned to nodes.</summary>
/// <param name="Origin">Its line, without parameters.</param>
/// <param name="Agent">The fence agent.</param>
internal sealed record PowerPlugin(OriginalLine Origin, string Agent)
{
    /// <summary>
    /// The nodes that it fences, as the file spells them, each with its plug if one is mapped. Empty: the file names none.
    /// </summary>
    public IReadOnlyList<(string Node, string? Plug)> Targets { get; init; } = [];

    /// <summary>Parameters for the agent, secrets included.</summary>
    public IReadOnlyList<(string Key, string Value)> Parameters { get; init; } = [];

    /// <summary>The parameter that selects the node. Null: the device always switches the same machine.</summary>
    public string? PlugParameter { get; init; }

    /// <summary>The plug that <see cref="Parameters"/> select, if they select one.</summary>
    public string? FixedPlug { get; init; }

    /// <summary>The time that it needs. Null: the default is enough, or nothing is known.</summary>
    public TimeSpan? OffWithin { get; init; }

    /// <summary>How long the old cluster waited before it used the device.</summary>
    public TimeSpan Delay { get; init; }

    /// <summary>A fenced node is not switched on again.</summary>
    public bool StaysOff { get; init; }
}
