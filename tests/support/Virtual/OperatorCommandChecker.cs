using Membership.Failover;
using Membership.Links;
using Membership.Replication;

namespace Membership.Virtual;

/// <summary>
/// Checks that every later resource table reflects the acknowledged commands to stop, hold or put into standby, and their opposites (I43).
/// Draining and enabling a resource's server is checked in the same way (I70).
/// </summary>
/// <param name="world">The simulation that provides the clock.</param>
internal sealed class OperatorCommandChecker(SimulatedCluster world)
{
    /// <summary>How long after a daemon ends, in nanoseconds, the other nodes may still order a command that it submitted.</summary>
    private const long LateOrderingWindow = 10_000_000_000;

    private readonly List<Command> _commands = [];

    private enum Mark
    {
        Stopped,
        Held,
        Drained,
        Standby,
    }

    /// <summary>The flag of a resource, server or node that a command sets or clears.</summary>
    private readonly record struct Subject(Mark Mark, string? Resource, string? Server = null, NodeId Node = default)
    {
        /// <summary>Returns whether the table has the mark, or null if it does not have the resource.</summary>
        public bool? IsSetIn(FailoverState state)
        {
            if (Resource is not { } name) return state.Standby.Contains(Node);
            if (state.Resources.FirstOrDefault(each => each.Spec.Name == name) is not { IsRemoved: false } resource) return null;
            if (Server is not null) return resource.Servers.GetIntent(Server).Mode != ServerMode.Enabled;
            return Mark == Mark.Held ? resource.IsHeld : resource.IsStopped;
        }
    }

    private sealed record Command(SimulatedHost Host, int Generation, ulong Number, Subject Subject, bool IsOn, long SubmittedAt)
    {
        /// <summary>The resource has been configured since the command. Otherwise it is refused, or has ended with the resource.</summary>
        public bool IsBinding { get; set; }

        /// <summary>Another command may have this effect too. It can override an earlier command, but is never checked itself.</summary>
        public bool IsImplied { get; init; }

        public long SettledAt { get; set; } = long.MaxValue;

        /// <summary>The era of the primary view in which the command was acknowledged, or 0 if it never was.</summary>
        public ulong Era { get; set; }
    }

    public void OnSubmitted(SimulatedHost host, Operation operation, ulong number)
    {
        (Subject, bool)? change = operation switch
        {
            Operation.ResourceCommand { Action: ResourceAction.Stop or ResourceAction.Start } act =>
                (new(Mark.Stopped, act.Name), act.Action == ResourceAction.Stop),
            Operation.ResourceCommand { Action: ResourceAction.Hold or ResourceAction.Release } act =>
                (new(Mark.Held, act.Name), act.Action == ResourceAction.Hold),
            Operation.ServerCommand { SetsWeight: false } act =>
                (new(Mark.Drained, act.Name, act.Intent.Server), act.Intent.Mode != ServerMode.Enabled),
            Operation.Standby act => (new(Mark.Standby, null, Node: act.Node), act.IsOn),
            _ => null,
        };
        if (change is not var (subject, isOn)) return;
        _commands.Add(new Command(host, host.DaemonGeneration, number, subject, isOn, world.Now)
        {
            IsBinding = host.ReportedResources is { } state && subject.IsSetIn(state) is not null,
        });
        if (operation is not Operation.Standby { IsOn: true }) return;

        // The standby of the last absent node keeps the nodes online that this history knows as online.
        var online = world.Hosts.Select(static each => each.Id).Except([subject.Node, .. host.ReportedResources?.Standby ?? []]);
        foreach (var node in online)
            _commands.Add(new Command(host, host.DaemonGeneration, number, subject with { Node = node }, IsOn: false, world.Now)
            {
                IsImplied = true,
            });
    }

    public void OnAcknowledged(SimulatedHost host, ulong number, LogPosition position)
    {
        foreach (var done in _commands.Where(each => (each.Host, each.Generation, each.Number) == (host, host.DaemonGeneration, number)))
            (done.SettledAt, done.Era) = (world.Now, done.IsImplied ? 0 : position.Era);
    }

    /// <summary>Records that a daemon has ended, so the outcome of its pending commands will never be reported.</summary>
    public void OnDaemonEnded(SimulatedHost host)
    {
        foreach (var command in _commands.Where(command => command.Host == host && command.SettledAt == long.MaxValue))
            command.SettledAt = world.Now + LateOrderingWindow;
    }

    /// <summary>Notes the resources that a table has removed.</summary>
    public void OnResourcesChanged(SimulatedHost host, FailoverState state)
    {
        if (!state.IsPrimary || state.ConfigurationDigest == host.ReportedResources?.ConfigurationDigest) return;
        foreach (var command in _commands) command.IsBinding &= command.Subject.IsSetIn(state) is not null;
    }

    /// <summary>Checks at the start of a primary view that the table reflects the commands acknowledged in earlier views.</summary>
    public void CheckCommandsAreDurable(SimulatedHost host, FailoverState state)
    {
        if (world.Exemptions.VoidsCommandDurability) return;
        foreach (var commands in _commands.GroupBy(static command => command.Subject))
        {
            if (commands.LastOrDefault(command => command.Era > 0 && command.Era < state.Position.Era) is not { IsBinding: true } last
                || commands.Key.IsSetIn(state) != !last.IsOn
                || MayNotKnow(host, state, last)
                || commands.Any(command => command.IsOn != last.IsOn && MayOverride(command, last)))
                continue;
            var (mark, resource, server, node) = commands.Key;
            throw new InvariantViolationException(
                server is null ? "I43" : "I70",
                $"on node {host.Id}, {server ?? resource ?? $"node {node}"} is {(last.IsOn ? "not " : "")}{mark} in era "
                + $"{state.Position.Era:x}, but node {last.Host.Id} acknowledged the opposite command in era {last.Era:x}");
        }
    }

    /// <summary>A view without the acknowledging node may lack a command, but only while it reports that it may have missed some.</summary>
    private static bool MayNotKnow(SimulatedHost host, FailoverState state, Command command) =>
        host.Node is { Quorum: var quorum } && !quorum.Members.Any(member => member.IsPresent && member.Node == command.Host.Id)
        && (state.NodesWithUnknownCommands.Count > 0 || quorum.NodesQuorateAlone.Contains(command.Host.Id));

    /// <summary>The log positions of two nodes that were each quorate alone do not show which of their commands came later.</summary>
    private bool MayOverride(Command opposite, Command last) =>
        opposite.SettledAt > last.SubmittedAt || (world.Exemptions.Has(Exemption.TwoNodePartition) && opposite.Host != last.Host);
}
