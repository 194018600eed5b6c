using Membership.Daemon.Configuration;
using Membership.Daemon.Ring;
using Membership.Quorum;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Reconfiguration;

/// <summary>Applies the cluster's committed configuration (nodes, addresses, votes and timing) to this daemon. Only node-local settings come from the local file.</summary>
/// <param name="host">The ring thread.</param>
/// <param name="start">The configuration file as it was when the daemon started.</param>
/// <param name="self">The local node, with the addresses that it has bound.</param>
/// <param name="current">Receives the configuration that applies from now on.</param>
/// <param name="reload">Provides the latest file and the keys.</param>
/// <param name="feed">Signals when the configuration may have changed.</param>
/// <param name="told">Called with the active configuration after each check.</param>
/// <param name="logger">Logs each change.</param>
internal sealed class ConfigurationFollower(
    RingHost host, ClusterConfiguration start, NodeConfiguration self, CurrentConfiguration current, ConfigurationReload reload, ConfigurationFeed feed, Action<ClusterConfiguration> told, ILogger logger)
{
    private static readonly TimeSpan WaitsLongAfter = TimeSpan.FromSeconds(3);

    private readonly ClusterConfiguration _running = current.Value;
    private string _waits = "";
    private string _toldWaits = "";
    private Electorate? _toldInForce;

    /// <summary>Returns the configuration to start with. The committed configuration takes precedence over the file, but the file supplies any further nodes and addresses that this node needs to reach the cluster.</summary>
    /// <param name="file">This node's configuration file.</param>
    /// <param name="record">The persisted quorum record; null on the first start.</param>
    /// <param name="why">The reason that the committed configuration cannot be parsed; empty if it can.</param>
    public static ClusterConfiguration AtStart(ClusterConfiguration file, QuorumRecord? record, out string why)
    {
        why = "";
        if (record?.Terms.Electorate is not { Text.Length: > 0 } inForce || SharedText.Apply(file, inForce.Text, out why) is not { } agreed) return file;
        var links = file.Nodes[0].Links.Count;
        var addresses = file.Nodes.ToDictionary(static node => node.Id, static node => node.Links);
        return (agreed with { Nodes = [.. agreed.Nodes.Select(node => node with { Links = addresses.GetValueOrDefault(node.Id) ?? WithLinks(node.Links, links, node.Links) })] })
            .With(file.Nodes).With(record.Pending.SelectMany(terms => NodesOf(file, terms.Electorate)).Select(node => node with { Links = WithLinks(node.Links, links, node.Links) }));
    }

    /// <summary>Applies configuration changes until cancelled or until the ring thread stops.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (await feed.Changes.WaitToReadAsync(cancellationToken))
            {
                while (feed.Changes.TryRead(out _)) await FollowAsync(cancellationToken);
                await TellWaitsAsync(cancellationToken);
            }
        }
        catch (Exception ends) when (ends is OperationCanceledException or RingStoppedException)
        {
            // The daemon is shutting down.
        }
    }

    private async Task FollowAsync(CancellationToken cancellationToken)
    {
        var state = await host.QueryAsync(static ring => ring.Node.Configuration, cancellationToken);
        Tell(state);
        var local = start with { Quorum = reload.File.Quorum };   // the node-local witness settings come from the latest file
        if (SharedText.Apply(local, state.InForce.Text, out var why) is not { } inForce)
        {
            Log.ConfigurationNotUnderstood(logger, self.Name, why);
            return;
        }

        NodeConfiguration[] known = [self, .. state.Coming.SelectMany(electorate => NodesOf(local, electorate)), .. reload.File.Nodes];
        await host.ActAsync(
            loop =>
            {
                var wanted = loop.Node.NodesWanted;
                var next = OfThisMachine(inForce.With(known.Concat(current.Value.Nodes).Where(node => wanted.Contains(node.Id)))).WithPowerOf(reload.File);
                if (!IsSame(next, current.Value)) loop.Reconfigure(next, reload.Keys, current);
            },
            cancellationToken);
        told(inForce);
    }

    /// <summary>Keeps the running values of the settings that need a restart: message sizes, the link policy, this node's own addresses and the number of links.</summary>
    private ClusterConfiguration OfThisMachine(ClusterConfiguration configuration) => configuration with
    {
        Ring = _running.Ring,
        LinkPolicy = _running.LinkPolicy,
        LinkPriorities = _running.LinkPriorities,
        DatagramBytesMax = _running.DatagramBytesMax,
        Nodes = [.. configuration.Nodes.Select(node => node with { Links = node.Id == self.Id ? self.Links : WithLinks(node.Links, self.Links.Count, current.Value.Find(node.Id)?.Links ?? node.Links) })],
    };

    private static IReadOnlyList<System.Net.IPEndPoint> WithLinks(IReadOnlyList<System.Net.IPEndPoint> links, int count, IReadOnlyList<System.Net.IPEndPoint> before) =>
        links.Count == count ? links : [.. links.Concat(before.Skip(links.Count)).Concat(Enumerable.Repeat(links[^1], count)).Take(count)];

    private static IEnumerable<NodeConfiguration> NodesOf(ClusterConfiguration local, Electorate? electorate) =>
        electorate is null ? [] : SharedText.Apply(local, electorate.Text, out _)?.Nodes ?? [];

    private static bool IsSame(ClusterConfiguration left, ClusterConfiguration right) =>
        left.Digest == right.Digest && left.Nodes.Select(Describe).SequenceEqual(right.Nodes.Select(Describe));

    private static string Describe(NodeConfiguration node) => $"{node.Id} {node.Name} {node.IsListener} {string.Join(' ', node.Links)}";

    private void Tell(ClusterConfigurationState state)
    {
        if (_toldInForce is not null && _toldInForce != state.InForce)
            Log.ConfigurationInForce(logger, self.Name, string.Join(", ", NodesOf(start, state.InForce).Select(static node => node.Name)));
        _toldInForce = state.InForce;
        _waits = state.Waits;
    }

    /// <summary>Logs why the files have not taken effect, if that state persists. Nodes reload one after another, so every change passes through such a state briefly.</summary>
    private async Task TellWaitsAsync(CancellationToken cancellationToken)
    {
        if (_waits == _toldWaits) return;
        if (_waits.Length > 0)
        {
            using var lasts = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            lasts.CancelAfter(WaitsLongAfter);
            try
            {
                await feed.Changes.WaitToReadAsync(lasts.Token);
                return;
            }
            catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
            {
                Log.ConfigurationWaits(logger, self.Name, QuorumSentence.WithNames(_waits, current.NameOf));
            }
        }

        _toldWaits = _waits;
    }
}
