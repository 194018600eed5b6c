using System.Collections.Concurrent;
using Membership.Configuration;
using Membership.Links;

namespace Membership.Daemon.Infrastructure;

/// <summary>Holds the configuration that the daemon currently uses.</summary>
/// <remarks>
/// May be read on any thread. Only the driver replaces the value, on the ring thread, so each ring event is described with the node list
/// that it refers to.
/// </remarks>
internal sealed class CurrentConfiguration
{
    private readonly ConcurrentDictionary<NodeId, string> _names = [];
    private ClusterConfiguration _value;

    public CurrentConfiguration(ClusterConfiguration initial)
    {
        _value = initial;
        RecordNodeNames(initial);
    }

    /// <summary>The current configuration. To get several consistent values, read this property once and keep the result.</summary>
    public ClusterConfiguration Value
    {
        get => Volatile.Read(ref _value);
        set
        {
            RecordNodeNames(value);
            Volatile.Write(ref _value, value);
        }
    }

    /// <summary>The addresses behind the host names in links. The instance is replaced only when its content changes.</summary>
    public ResolvedNames ResolvedNames
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    } = ResolvedNames.None;

    /// <summary>
    /// Returns the name of a current or former node, because older views and quorum states may refer to removed nodes. Returns null if the
    /// node was never configured.
    /// </summary>
    public string? NameOf(NodeId node) => _names.GetValueOrDefault(node);

    /// <summary>Returns the name of a node for use in messages, or <c>node-ID</c> if the node was never configured.</summary>
    public string GetDisplayName(NodeId node) => NameOf(node) ?? $"node-{node}";

    private void RecordNodeNames(ClusterConfiguration configuration)
    {
        foreach (var node in configuration.Nodes) _names[node.Id] = node.Name;
    }
}
