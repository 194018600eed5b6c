using Membership.Daemon.Streams;
using Membership.Quorum;

namespace Membership.Daemon.Configuration;

/// <summary>One revision of the cluster's active configuration and its members' files.</summary>
internal sealed record ConfigurationRevision(ClusterConfigurationState State, ulong Revision) : IRevisioned;

/// <summary>Keeps the most recent revisions of the cluster's configuration state.</summary>
internal sealed class ConfigurationHistory : RevisionHistory<ConfigurationRevision>
{
    /// <summary>Appends a new revision. Called on the ring thread.</summary>
    public void Add(ClusterConfigurationState state) => Append(new ConfigurationRevision(state, NextRevision));
}
