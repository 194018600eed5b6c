using Membership.Configuration;
using Membership.Daemon.Configuration;
using Membership.Daemon.Ring;
using Membership.Quorum;
using Membership.Settings;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Reconfiguration;

/// <summary>
/// Applies the cluster's committed configuration (nodes, addresses, votes and timing) to this daemon. Only node-local settings come from
/// the local file.
/// </summary>
/// <param name="host">The ring thread.</param>
/// <param name="start">The configuration file as it was when the daemon started.</param>
/// <param name="self">The local node, with the addresses that it has bound.</param>
/// <param name="current">Receives the configuration that applies from now on.</param>
/// <param name="reload">Provides the latest file and the keys.</param>
/// <param name="signals">Signals when the configuration may have changed.</param>
/// <param name="onApplied">Called with the active configuration after each check.</param>
/// <param name="logger">Logs each change.</param>
internal sealed class CommittedConfigurationApplier(
    RingHost host,
    ClusterConfiguration start,
    NodeConfiguration self,
    CurrentConfiguration current,
    ConfigurationReloader reload,
    ConfigurationSignals signals,
    Action<ClusterConfiguration> onApplied,
    ILogger logger)
{
    private static readonly TimeSpan WaitWarningDelay = TimeSpan.FromSeconds(3);

    private readonly ClusterConfiguration _runningConfiguration = current.Value;
    private NodeText _waitReason = NodeText.Empty;
    private NodeText _loggedWaitReason = NodeText.Empty;
    private VoterSet? _loggedActiveVoterSet;
    private ClusterConfiguration? _fileWithWitness;
    private (QuorumConfiguration LocalQuorum, string Text, ClusterConfiguration Result)? _lastParsed;

    /// <summary>
    /// Returns the configuration to start with. The committed configuration takes precedence over the file, but the file supplies any
    /// further nodes and addresses that this node needs to reach the cluster.
    /// </summary>
    /// <param name="file">This node's configuration file.</param>
    /// <param name="record">The persisted quorum record; null on the first start.</param>
    /// <param name="error">The reason that the committed configuration cannot be parsed; empty if it can.</param>
    public static ClusterConfiguration ResolveStartupConfiguration(ClusterConfiguration file, QuorumRecord? record, out string error)
    {
        error = "";
        if (record?.Voting.VoterSet is not { ClusterConfigurationText.Length: > 0 } active
            || CanonicalConfigurationParser.Parse(file, active.ClusterConfigurationText, out error) is not { } committed)
            return file;
        var links = file.Nodes[0].Links.Count;
        var addresses = file.Nodes.ToDictionary(static node => node.Id, static node => node.Links);
        return (committed with
        {
            Nodes =
            [
                .. committed.Nodes.Select(
                    node => node with { Links = addresses.GetValueOrDefault(node.Id) ?? ResizeLinks(node.Links, links, node.Links) }),
            ],
        })
            .WithNonVotingNodes(file.Nodes)
            .WithNonVotingNodes(
                record.Pending.SelectMany(voting => NodesOf(file, voting.VoterSet))
                    .Select(node => node with { Links = ResizeLinks(node.Links, links, node.Links) }));
    }

    /// <summary>Applies configuration changes until cancelled or until the ring thread stops.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (await signals.Changes.WaitToReadAsync(cancellationToken))
            {
                while (signals.Changes.TryRead(out _)) await ApplyChangesAsync(cancellationToken);
                await LogWhyChangeIsPendingAsync(cancellationToken);
            }
        }
        catch (Exception stopped) when (stopped is OperationCanceledException or RingStoppedException)
        {
            // The daemon is shutting down.
        }
    }

    private async Task ApplyChangesAsync(CancellationToken cancellationToken)
    {
        var state = await host.QueryAsync(static ring => ring.Node.Configuration, cancellationToken);
        LogActiveChange(state);
        var local = start with { Quorum = ChooseLocalQuorumSettings() };
        if (ParseActive(local, state.Active.ClusterConfigurationText) is not { } active) return;
        NodeConfiguration[] known =
            [self, .. state.Upcoming.SelectMany(voterSet => NodesOf(local, voterSet)), .. reload.LastValidFile.Nodes];
        await host.InvokeAsync(
            loop =>
            {
                var wanted = loop.Node.RequiredNodes;
                var next = KeepRestartOnlySettings(
                    active.WithNonVotingNodes(known.Concat(current.Value.Nodes).Where(node => wanted.Contains(node.Id))))
                    .WithFencingFrom(reload.LastValidFile);
                next = next with { Resources = current.Value.Resources };
                if (!IsSame(next, current.Value)) loop.Reconfigure(next, reload.Keys, current);
                // The credentials and heuristics for the witness are local, and their change needs no new ring.
                else if (next.Quorum.Witness is not null) current.Value = current.Value with { Quorum = next.Quorum };
            },
            cancellationToken);
        onApplied(active);
    }

    /// <summary>Every view signals a change, so the result is kept until its inputs differ. Returns null after logging an error.</summary>
    private ClusterConfiguration? ParseActive(ClusterConfiguration local, string text)
    {
        if (_lastParsed is var (quorum, lastText, result) && ReferenceEquals(quorum, local.Quorum) && lastText == text) return result;
        var active = CanonicalConfigurationParser.Parse(local, text, out var error);
        if (active is null) Log.ConfigurationNotUnderstood(logger, self.Name, error);
        else _lastParsed = (local.Quorum, text, active);
        return active;
    }

    /// <summary>
    /// The credentials for the witness come from the latest file that has one. They outlast a file without it, because the change that
    /// removes the witness may need its votes.
    /// </summary>
    private QuorumConfiguration ChooseLocalQuorumSettings()
    {
        if (reload.LastValidFile is { Quorum.Witness: not null } file) _fileWithWitness = file;
        return (_fileWithWitness ?? start).Quorum;
    }

    /// <summary>
    /// Keeps the running values of the settings that need a restart: message sizes, the link policy, this node's own addresses and the
    /// number of links.
    /// </summary>
    private ClusterConfiguration KeepRestartOnlySettings(ClusterConfiguration configuration) => configuration with
    {
        Ring = _runningConfiguration.Ring,
        LinkPolicy = _runningConfiguration.LinkPolicy,
        LinkPriorities = _runningConfiguration.LinkPriorities,
        LinkRates = _runningConfiguration.LinkRates,
        Dscp = _runningConfiguration.Dscp,
        DatagramBytesMax = _runningConfiguration.DatagramBytesMax,
        Nodes =
        [
            .. configuration.Nodes.Select(node =>
                node with
                {
                    Links = node.Id == self.Id
                        ? self.Links
                        : ResizeLinks(node.Links, self.Links.Count, current.Value.FindNode(node.Id)?.Links ?? node.Links),
                }),
        ],
    };

    private static IReadOnlyList<LinkAddress> ResizeLinks(
        IReadOnlyList<LinkAddress> links, int count, IReadOnlyList<LinkAddress> before) =>
        links.Count == count ? links : [.. links.Concat(before.Skip(links.Count)).Concat(Enumerable.Repeat(links[^1], count)).Take(count)];

    private static IEnumerable<NodeConfiguration> NodesOf(ClusterConfiguration local, VoterSet? voterSet) =>
        voterSet is null ? [] : CanonicalConfigurationParser.Parse(local, voterSet.ClusterConfigurationText, out _)?.Nodes ?? [];

    private static bool IsSame(ClusterConfiguration left, ClusterConfiguration right) =>
        left.Digest == right.Digest && left.Nodes.Select(Describe).SequenceEqual(right.Nodes.Select(Describe));

    private static string Describe(NodeConfiguration node) =>
        $"{node.Id} {node.Name} {node.IsNonVotingMember} {string.Join(' ', node.Links)}";

    private void LogActiveChange(ClusterConfigurationState state)
    {
        if (_loggedActiveVoterSet is not null && _loggedActiveVoterSet != state.Active)
            Log.ConfigurationActivated(logger, self.Name, string.Join(", ", NodesOf(start, state.Active).Select(static node => node.Name)));
        _loggedActiveVoterSet = state.Active;
        _waitReason = state.WaitExplanation;
    }

    /// <summary>
    /// Logs why the files have not taken effect, if that state persists. Nodes reload one after another, so every change passes through
    /// such a state briefly.
    /// </summary>
    private async Task LogWhyChangeIsPendingAsync(CancellationToken cancellationToken)
    {
        if (_waitReason.Equals(_loggedWaitReason)) return;
        if (!_waitReason.IsEmpty)
        {
            using var delay = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            delay.CancelAfter(WaitWarningDelay);
            try
            {
                await signals.Changes.WaitToReadAsync(delay.Token);
                return;
            }
            catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
            {
                Log.ConfigurationNotApplied(logger, self.Name, _waitReason.Format(current.NameOf));
            }
        }

        _loggedWaitReason = _waitReason;
    }
}
