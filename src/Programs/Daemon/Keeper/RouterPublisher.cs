using System.Threading.Channels;
using Membership.Daemon.Resources;
using Membership.Daemon.Ring;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Daemon.Keeper;

/// <summary>Keeps the keeper's list of VRRP and CARP routers current, for one connection.</summary>
/// <param name="getConfigured">Returns the resources in this node's file. They apply until the cluster has a resource table.</param>
internal sealed class RouterPublisher(
    KeeperConnection link, NodeId self, RingHost host, ResourceHistory states, Func<IReadOnlyList<ResourceSpec>> getConfigured,
    Func<string, string> resolvePath)
{
    private readonly Channel<bool> _sendingSlot = Channel.CreateBounded<bool>(1);
    private byte[] _sent = [];

    /// <summary>Whether the keeper has any routers, which may have to be removed.</summary>
    public bool KeeperHasRouters
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>Call before each start, stop and scan, whose handling depends on the routers, and periodically for reloads.</summary>
    public async Task SendIfChangedAsync(CancellationToken cancellationToken)
    {
        var active = states.Current?.State.Resources.Select(static each => each.Spec) ?? [];
        if (!KeeperHasRouters && getConfigured().Concat(active).All(static spec => spec.Router is null)) return;
        await _sendingSlot.Writer.WriteAsync(true, cancellationToken);
        try
        {
            // The published state can be older than the command that is about to be sent.
            var command = CreateCommand(await host.QueryAsync(static ring => ring.Node.Resources, cancellationToken));
            var line = KeeperJson.SerializeLine(command);
            if (line.AsSpan().SequenceEqual(_sent)) return;
            (_sent, KeeperHasRouters) = (line, command.Routers.Count > 0);
            await link.SendAsync(command, cancellationToken);
        }
        catch (RingStoppedException)
        {
            // The daemon is stopping. The keeper keeps its routers.
        }
        finally
        {
            _sendingSlot.Reader.TryRead(out _);
        }
    }

    private KeeperCommand.SetRouters CreateCommand(FailoverState state)
    {
        var specs = state.ConfigurationDigest == 0 ? getConfigured() : state.Resources.Select(static each => each.Spec);
        var routers = specs.Where(spec => spec.MayRunOn(self)).Select(static spec => spec.Router).OfType<string>()
            .Select(VirtualRouterSpec.Parse)
            .Select(router => router.SecretFile is { } file ? router with { SecretFile = resolvePath(file) } : router);
        var ending = state.Resources.Where(each => state.IsPrimary && each is { Spec.Router: not null, Wanted: null });
        return new KeeperCommand.SetRouters([.. routers], [.. ending.Select(static each => each.Spec.Name)]);
    }
}
