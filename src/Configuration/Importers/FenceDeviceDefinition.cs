namespace Membership.Import;

/// <summary>A heartbeat or Pacemaker fence device, translated to fence agent parameters but not yet assigned to nodes.</summary>
/// <param name="Origin">The source line, with the parameters omitted.</param>
/// <param name="Agent">The name of the fence agent.</param>
internal sealed record FenceDeviceDefinition(ImportSourceLine Origin, string Agent)
{
    /// <summary>
    /// The nodes that the device fences, spelled as in the imported file, each with its mapped plug if any. Empty if the file lists no
    /// nodes.
    /// </summary>
    public IReadOnlyList<(string Node, string? Plug)> Targets { get; init; } = [];

    /// <summary>The fence agent's parameters, including secrets.</summary>
    public IReadOnlyList<(string Key, string Value)> Parameters { get; init; } = [];

    /// <summary>
    /// The name of the agent parameter that selects the target node, or null if the device always controls the same host.
    /// </summary>
    public string? PlugParameter { get; init; }

    /// <summary>The plug that is hard-coded in <see cref="Parameters"/>, or null if there is none.</summary>
    public string? FixedPlug { get; init; }

    /// <summary>The device's power-off timeout (<c>off_within</c>), or null if it is unknown or the default is sufficient.</summary>
    public TimeSpan? PowerOffTimeout { get; init; }

    /// <summary>The fencing delay that the original cluster applied before using the device.</summary>
    public TimeSpan Delay { get; init; }

    /// <summary>Whether a fenced node stays powered off instead of being powered on again.</summary>
    public bool StaysOffAfterFencing { get; init; }
}
