using System.Threading.Channels;
using Membership.Configuration;
using Membership.Daemon.Resources;
using Membership.Daemon.Views;
using Membership.Failover;
using Membership.KeeperContract;

namespace Membership.Daemon.Keeper;

/// <summary>
/// Sends changes of the cluster's state to the keeper over one connection, if any resource has roles or the type <c>ocf</c>.
/// </summary>
/// <param name="node">The name of the local node.</param>
internal sealed class ClusterStatePublisher(
    KeeperConnection link, string node, CurrentConfiguration configuration, QuorumHistory quorumStates, ResourceHistory resourceStates)
{
    private readonly Channel<bool> _sendingSlot = Channel.CreateBounded<bool>(1);
    private ClusterConfiguration? _sentConfiguration;
    private ResolvedNames? _sentNames;
    private (ulong Quorum, ulong Resources) _sentRevisions;

    /// <summary>Sends the current state unless the keeper already has it. Thread-safe.</summary>
    public async Task SendIfChangedAsync(CancellationToken cancellationToken)
    {
        await _sendingSlot.Writer.WriteAsync(true, cancellationToken);
        try
        {
            var (current, revisions) = (configuration.Value, (quorumStates.LastRevision, resourceStates.LastRevision));
            var names = configuration.ResolvedNames;
            if (ReferenceEquals(current, _sentConfiguration) && ReferenceEquals(names, _sentNames) && revisions == _sentRevisions) return;
            (_sentConfiguration, _sentNames, _sentRevisions) = (current, names, revisions);
            var state = resourceStates.Current?.State ?? FailoverState.Unknown;
            var specs = state.Resources.Select(static each => each.Spec).Concat(current.Resources);
            if (specs.Any(static spec => spec.Capabilities.ReadsClusterState || spec.Replication is not null))
                await link.SendAsync(
                    KeeperClusterState.CreateCommand(node, current, names, quorumStates.Current?.State, state), cancellationToken);
        }
        finally
        {
            _sendingSlot.Reader.TryRead(out _);
        }
    }
}
