using System.Threading.Channels;
using Membership.Keeper.HealthChecks;
using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper.Balancing;

/// <summary>
/// Runs the <c>notify</c> commands of a balancer, one at a time and in the order of the events. A failure is only logged.
/// </summary>
internal sealed class ServerNotifier(BalancerSettings settings, RunContext run, ChildProcesses children, AvailabilityRecord record)
{
    /// <summary>Further events are logged and dropped.</summary>
    private const int QueuedMax = 4096;

    private static readonly TimeSpan CommandTimeout = TimeSpan.FromSeconds(30);

    private readonly Channel<Notification> _queue = Channel.CreateBounded<Notification>(QueuedMax);
    private bool[] _wasDown = [];
    private bool? _wasAvailable;

    private sealed record Notification(string Event, IReadOnlyList<string>? Command, ServerSettings? Server, bool? IsAvailable)
    {
        /// <summary>The command is the server's own, not the balancer's.</summary>
        public bool IsOverride { get; init; }
    }

    /// <summary>Call after each load of the rules.</summary>
    public void OnLoaded(IReadOnlyList<PlannedServer> plan, IReadOnlyList<ServerCondition> conditions)
    {
        bool[] isDown = [.. conditions.Select(static each => each.Failure is { Length: > 0 })];
        foreach (var (server, was, now) in settings.Servers.Zip(_wasDown, isDown))
        {
            if (now && !was) Enqueue("server_down", static each => each?.ServerDown, server);
            else if (was && !now) Enqueue("server_up", static each => each?.ServerUp, server);
        }

        var isAvailable = plan.Any(server => server.Weight > 0 && server.Settings != settings.Fallback);
        if (isAvailable != _wasAvailable && settings.Notify is { } notify && (notify.Available ?? notify.Unavailable) is not null)
            Enqueue(isAvailable ? new("available", notify.Available, null, true) : new("unavailable", notify.Unavailable, null, false));
        (_wasDown, _wasAvailable) = (isDown, isAvailable);
    }

    /// <summary>Sets what the previous director or keeper has reported. Only changes from that are events.</summary>
    public void Inherit(IEnumerable<ServerCondition> conditions)
    {
        _wasDown = [.. conditions.Select(static each => each.Failure is { Length: > 0 })];
        if (run.Record.State is RunState.Running) _wasAvailable = record.Read();
    }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            var notification = await _queue.Reader.ReadAsync(cancellationToken);
            if (notification.IsAvailable is not null) record.Delete();
            if (notification.Command is { } command && await RunCommandAsync(notification, command, cancellationToken) is { } failure)
                run.Log($"the {notification.Event} command {command[0]} failed: {failure}");
            if (notification.IsAvailable is { } isAvailable) record.Write(isAvailable);
        }
    }

    public void OnStopped() => record.Delete();

    private void Enqueue(string name, Func<BalancerNotifications?, IReadOnlyList<string>?> select, ServerSettings server)
    {
        var own = select(server.Notify);
        if ((own ?? select(settings.Notify)) is { } command)
            Enqueue(new(name, command, server, IsAvailable: null) { IsOverride = own is not null });
    }

    private void Enqueue(Notification notification)
    {
        if (!_queue.Writer.TryWrite(notification))
            run.Log($"the {notification.Event} command is skipped, because {QueuedMax} commands are waiting");
    }

    private async Task<string?> RunCommandAsync(
        Notification notification, IReadOnlyList<string> command, CancellationToken cancellationToken)
    {
        Dictionary<string,
            string> environment = new() { ["MEMBERSHIP_EVENT"] = notification.Event, ["MEMBERSHIP_ADDRESS"] = settings.Address };
        if (notification.Server is { } server)
            (environment["MEMBERSHIP_SERVER"], environment["MEMBERSHIP_PORT"]) = (server.Address, $"{server.Port ?? settings.FirstPort}");
        var own = notification.IsOverride ? notification.Server?.Notify : null;
        var common = new ResourceCommonSettings(
            Environment: environment, User: own?.User ?? settings.Notify?.User,
            Group: own?.Group ?? (own?.User is null ? settings.Notify?.Group : null));
        var program = new CommandCheck(command, common, run.MarkerVariable, children, () => run.OpenCommandOutput("notify"), run.Time);
        using var timeout = new CancellationTokenSource(CommandTimeout, run.Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            return await program.RunAsync(either.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return $"it was killed after {CommandTimeout.TotalSeconds} s";
        }
        catch (ResourceException e)
        {
            return e.Message;
        }
    }
}
