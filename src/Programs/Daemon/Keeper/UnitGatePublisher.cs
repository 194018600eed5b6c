using System.Text;
using System.Threading.Channels;
using Membership.Daemon.Resources;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;
using Membership.ResourceTypes;

namespace Membership.Daemon.Keeper;

/// <summary>Tells the keeper which units only the cluster may start, and the exceptions, over one connection.</summary>
/// <param name="getConfigured">Returns the resources in this node's file.</param>
/// <param name="hasGates">The host has gates, which may have to be removed.</param>
internal sealed class UnitGatePublisher(
    KeeperConnection link, ResourceHistory states, Func<IReadOnlyList<ResourceSpec>> getConfigured, bool hasGates)
{
    private readonly Channel<bool> _sendingSlot = Channel.CreateBounded<bool>(1);
    private KeeperCommand.SetUnitGates? _sent;
    private ulong _seenRevision;

    /// <summary>Returns the command for a state of a primary view.</summary>
    public static KeeperCommand.SetUnitGates CreateCommand(FailoverState state)
    {
        var all = (
            from resource in state.Resources
            where !resource.IsForgotten
            let unit = resource.Spec.FindSettings<SystemdSettings>()?.Unit ?? FindMountUnit(resource.Spec, state.Self)
            where unit is not null
            select (Unit: unit, Resource: resource, resource.Spec.Exclusive, MayRunHere: resource.Spec.MayRunOn(state.Self))).ToList();
        var outside = all.FindAll(static each => each is { Exclusive: true, MayRunHere: true, Resource.PossibleCopies: not null });

        // Resources on different nodes may share a unit. The one that may run here decides.
        var units = all.Where(static each => each.Exclusive || each.MayRunHere).OrderByDescending(static each => each.MayRunHere)
            .DistinctBy(static each => each.Unit).Select(static each => new ClusterUnit(each.Unit, each.Exclusive, each.MayRunHere));
        var allowed = outside.Where(each => each.Resource.PossibleCopies is { } nodes && nodes.All(node => node == state.Self));
        var denied = outside.Where(each => each.Resource.PossibleCopies is [_, ..] nodes && !nodes.Contains(state.Self));
        return new([.. units], [.. allowed.Select(static each => each.Unit)], [.. denied.Select(static each => each.Unit)]);
    }

    /// <summary>Follows the resource table until the connection ends.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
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

    /// <summary>Call before each start, which an outdated gate could prevent. Thread-safe.</summary>
    public async Task SendIfChangedAsync(CancellationToken cancellationToken)
    {
        await _sendingSlot.Writer.WriteAsync(true, cancellationToken);
        try
        {
            if (_seenRevision == states.LastRevision) return;
            _seenRevision = states.LastRevision;
            if (ChooseCommand(states.Current?.State ?? FailoverState.Unknown) is not { } command || !IsNews(command)) return;
            _sent = command;
            await link.SendAsync(command, cancellationToken);
        }
        finally
        {
            _sendingSlot.Reader.TryRead(out _);
        }
    }

    /// <summary>
    /// Returns the unit by which systemd would mount an exclusive file system: for <c>/etc/fstab</c>, or for a service that requires it,
    /// even one that its own gate then skips. The keeper mounts without that unit.
    /// </summary>
    private static string? FindMountUnit(ResourceSpec spec, NodeId node) =>
        spec.Exclusive && spec.MayRunOn(node)
        && (spec.FindSettings<MountSettings>() ?? spec.FindSettings<OcfSettings>()?.FindEquivalentMount()) is { At: ['/', ..] path }
            ? string.Concat(Encoding.UTF8.GetBytes(string.Join('/', path.Split('/', StringSplitOptions.RemoveEmptyEntries))).Select(Escape))
                + ".mount"
            : null;

    /// <summary>Escapes a byte of a path as <c>systemd-escape</c> does.</summary>
    private static string Escape(byte value, int index) => (char)value switch
    {
        '/' => "-",
        var plain when char.IsAsciiLetterOrDigit(plain) || plain is ':' or '_' || (plain == '.' && index > 0) => $"{plain}",
        _ => $@"\x{value:x2}",
    };

    /// <summary>A table that is out of date, or still waits for its configuration, neither removes a gate nor allows a start.</summary>
    private KeeperCommand.SetUnitGates? ChooseCommand(FailoverState state) =>
        state is { IsPrimary: true, ProtocolVersion: >= ProtocolFeatures.UnitGates }
        && (state.ConfigurationDigest != 0 || getConfigured().Count == 0)
            ? CreateCommand(state)
            : _sent is null ? null : _sent with { Allowed = [] };

    private bool IsNews(KeeperCommand.SetUnitGates command) => _sent is null
        ? hasGates || command.Units.Any(static unit => unit.IsExclusive)
        : !(command.Units.SequenceEqual(_sent.Units) && command.Allowed.SequenceEqual(_sent.Allowed)
            && command.Denied.SequenceEqual(_sent.Denied));
}
