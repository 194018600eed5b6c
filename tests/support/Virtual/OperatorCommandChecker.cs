using Membership.Failover;
using Membership.Replication;

namespace Membership.Virtual;

/// <summary>
/// Records operator start and stop commands, and checks that every later resource table reflects the acknowledged ones (I43).
/// Draining and enabling a resource's server is checked in the same way (I70).
/// </summary>
/// <param name="world">The simulation that provides the clock.</param>
internal sealed class OperatorCommandChecker(SimulatedCluster world)
{
    /// <summary>How long after a daemon ends, in nanoseconds, the other nodes may still order a command that it submitted.</summary>
    private const long LateOrderingWindow = 10_000_000_000;

    private readonly List<Command> _commands = [];

    /// <summary>An operator command to stop or start a resource.</summary>
    private sealed record Command(SimulatedHost Host, int Generation, ulong Number, string Resource, bool IsStopped, long SubmittedAt)
    {
        /// <summary>The node's table had the resource. Otherwise the daemon refuses the command, so it need not take effect.</summary>
        public required bool IsResourceKnown { get; init; }

        /// <summary>The server that the command drains or enables, or null if it concerns the resource.</summary>
        public string? Server { get; init; }

        public long SettledAt { get; set; } = long.MaxValue;

        /// <summary>The era of the primary view in which the command was acknowledged, or 0 if it never was.</summary>
        public ulong Era { get; set; }
    }

    public void OnSubmitted(SimulatedHost host, Operation operation, ulong number)
    {
        (string? name, string? server, bool isStopped) = operation switch
        {
            Operation.ResourceCommand { Action: ResourceAction.Stop or ResourceAction.Start } act =>
                (act.Name, null, act.Action == ResourceAction.Stop),
            Operation.ServerCommand { SetsWeight: false } act => (act.Name, act.Intent.Server, act.Intent.Mode != ServerMode.Enabled),
            _ => default((string?, string?, bool)),
        };
        if (name is null) return;
        _commands.Add(new Command(host, host.DaemonGeneration, number, name, isStopped, world.Now)
        {
            IsResourceKnown = host.ReportedResources?.Resources.Any(resource => resource.Spec.Name == name) == true,
            Server = server,
        });
    }

    public void OnAcknowledged(SimulatedHost host, ulong number, LogPosition position)
    {
        if (_commands.Find(command => command.Host == host && command.Generation == host.DaemonGeneration && command.Number == number)
            is { } done)
            (done.SettledAt, done.Era) = (world.Now, done.IsResourceKnown ? position.Era : 0);
    }

    /// <summary>Records that a daemon has ended, so the outcome of its pending commands will never be reported.</summary>
    public void OnDaemonEnded(SimulatedHost host)
    {
        foreach (var command in _commands.Where(command => command.Host == host && command.SettledAt == long.MaxValue))
            command.SettledAt = world.Now + LateOrderingWindow;
    }

    /// <summary>
    /// Checks at the start of a primary view that the table reflects the commands acknowledged in earlier views, unless a later or
    /// concurrent command may have overridden them.
    /// </summary>
    public void CheckCommandsAreDurable(SimulatedHost host, FailoverState state)
    {
        foreach (var commands in _commands.GroupBy(static command => (command.Resource, command.Server)))
        {
            var (name, server) = commands.Key;
            if (state.Resources.FirstOrDefault(each => each.Spec.Name == name) is not { } resource) continue;
            var isStopped = server is null ? resource.IsStopped : resource.Servers.GetIntent(server).Mode != ServerMode.Enabled;
            if (commands.Where(command => command.Era > 0 && command.Era < state.Position.Era).MaxBy(command => command.SubmittedAt)
                is not { } last)
                continue;
            if (isStopped == last.IsStopped
                || commands.Any(command => command.IsStopped != last.IsStopped && command.SettledAt > last.SubmittedAt))
                continue;
            throw new InvariantViolationException(
                server is null ? "I43" : "I70",
                $"node {host.Id} has {server ?? name} {(isStopped ? "stopped" : "enabled")} in era {state.Position.Era:x}, "
                + $"but node {last.Host.Id} acknowledged the opposite command in era {last.Era:x}");
        }
    }
}
