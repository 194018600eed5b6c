using System.Threading.Channels;
using Membership.Daemon.Resources;
using Membership.Daemon.Ring;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.ResourceTypes;
using Membership.Settings;

namespace Membership.Daemon.Keeper;

/// <summary>Exchanges the state of the balancers' servers between the resource table and the keeper, over one connection.</summary>
/// <param name="getConfigured">Returns the resources in this node's file. An address may start before the table is published.</param>
internal sealed class KeeperBalancerClient(
    KeeperConnection link, NodeId self, RingHost host, ResourceHistory states, Func<IReadOnlyList<ResourceSpec>> getConfigured,
    Func<string, string> resolvePath)
{
    private readonly Channel<bool> _sendingSlot = Channel.CreateBounded<bool>(1);
    private volatile bool _isSupported;
    private ulong? _sentRevision;
    private byte[] _sent = [];

    /// <summary>Sends each change until the connection ends. The keeper must support balancers.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        _isSupported = true;
        try
        {
            while (true)
            {
                var revision = states.LastRevision;
                await SendIfChangedAsync(cancellationToken);
                await states.WaitForNewerRevisionAsync(revision, cancellationToken);
            }
        }
        catch (OperationCanceledException)
        {
            // The connection has ended.
        }
    }

    /// <summary>Sends the current definitions unless the keeper already has them. Thread-safe.</summary>
    public async Task SendIfChangedAsync(CancellationToken cancellationToken)
    {
        if (!_isSupported) return;
        await _sendingSlot.Writer.WriteAsync(true, cancellationToken);
        try
        {
            if (_sentRevision == states.LastRevision) return;
            _sentRevision = states.LastRevision;
            var command = CreateCommand(states.Current?.State.Resources ?? []);
            var line = KeeperJson.SerializeLine(command);
            if (line.AsSpan().SequenceEqual(_sent)) return;
            _sent = line;
            await link.SendAsync(command, cancellationToken);
        }
        finally
        {
            _sendingSlot.Reader.TryRead(out _);
        }
    }

    /// <summary>Submits an observation that the table lacks. The keeper repeats it, so one that cannot be ordered now is dropped.</summary>
    public Task ReportAsync(KeeperEvent.ServersObserved observed, CancellationToken cancellationToken)
    {
        var servers = observed.Servers.Select(ToObservation).ToList();
        if (states.Current?.State is not { IsPrimary: true } state
            || state.Resources.FirstOrDefault(each => each.Spec.Name == observed.Name)?.Servers is not { } known
            || (known.ObservedBy == observed.StartNumber && known.Observations.SequenceEqual(servers)))
            return Task.CompletedTask;
        return host.InvokeAsync(
            loop => loop.Node.OnServersObserved(loop.Now, new Operation.ServerReport(observed.Name, observed.StartNumber, servers), loop),
            cancellationToken);
    }

    private KeeperCommand.SetBalancers CreateCommand(IReadOnlyList<ResourceStatus> resources)
    {
        var specs = resources.Select(static each => each.Spec).UnionBy(getConfigured(), static spec => spec.Name).ToList();
        var balancers = specs.FindAll(static spec => spec.Capabilities is ResourceDescriptor<BalancerSettings>);
        if (balancers.Count == 0) return new([]);

        // Under NAT, the servers' gateway may start before the balancer's own address.
        var leaders = specs.ToDictionary(static spec => spec.Name, static spec => spec.With);
        var addresses = specs.Where(static spec => spec.Capabilities.IsAddress).Select(static spec => spec.Name).ToLookup(FindHead);
        return new(balancers.ConvertAll(spec =>
        {
            var status = resources.FirstOrDefault(each => each.Spec.Name == spec.Name);
            return new BalancerDefinition(
                spec.Name, status?.StartNumber ?? 0, SecretReferences.Resolve(spec.Settings, resolvePath),
                [.. addresses[FindHead(spec.Name)]], [.. ListConditions(status?.Servers ?? ServerPool.Empty)],
                IsStopped: status?.State is null or ResourceState.Stopped,
                RunsElsewhere: status is { State: ResourceState.Running } && status.Owner != self);
        }));

        // The names come from two configurations, which together might have a cycle.
        string FindHead(string name)
        {
            for (var left = specs.Count; left > 0 && leaders.GetValueOrDefault(name) is { } leader; left--) name = leader;
            return name;
        }
    }

    private static IEnumerable<ServerCondition> ListConditions(ServerPool pool)
    {
        var observations = pool.Observations.ToLookup(static each => each.Applied.Server);
        return
            from intent in pool.Intents.UnionBy(observations.Select(static each => new ServerIntent(each.Key)), static each => each.Server)
            select new ServerCondition(
                intent.Server, intent.Mode == ServerMode.Drained, intent.Mode == ServerMode.Disabled, intent.Weight,
                observations[intent.Server].FirstOrDefault()?.Failure);
    }

    private static ServerObservation ToObservation(ServerCondition server)
    {
        var mode = server.IsDisabled ? ServerMode.Disabled : server.IsDrained ? ServerMode.Drained : ServerMode.Enabled;
        return new ServerObservation(new ServerIntent(server.Name, mode, server.Weight), server.Failure, server.Connections);
    }
}
