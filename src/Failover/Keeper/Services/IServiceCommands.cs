using Membership.Keeper.Processes;

namespace Membership.Keeper.Services;

/// <summary>The state of a systemd unit or script service.</summary>
internal enum ServiceState
{
    /// <summary>The state could not be determined.</summary>
    Unknown,

    Stopped,

    /// <summary>The service is being started or stopped.</summary>
    Transitioning,

    /// <summary>The service has exited by itself, and its service manager is still ending its other processes.</summary>
    Exiting,

    /// <summary>The service has exited, and its service manager is about to restart it.</summary>
    Restarting,

    Running,
}

/// <summary>The result of a service status query.</summary>
/// <param name="Description">A predicate to follow the service's name in a message, such as <c>is failed (exit-code)</c>.</param>
/// <param name="Restarts">The number of automatic restarts by the service manager since the last explicit start.</param>
internal sealed record ServiceStatus(ServiceState State, string Description, int Restarts = 0)
{
    /// <summary>Whether the unit, or a part of it, has stopped or is exiting without an error, and is not about to start.</summary>
    public bool WasStoppedInOrder { get; init; }

    /// <summary>The raw output of systemctl. It changes when the unit is restarted or gains a dependent unit.</summary>
    public string? Report { get; init; }
}

/// <summary>
/// Provides the start, stop and status commands for one kind of service. <see cref="ServiceResource"/> decides when to run them.
/// </summary>
internal interface IServiceCommands
{
    /// <summary>The service's name for messages, such as <c>unit nginx.service</c>.</summary>
    string Name { get; }

    /// <summary>The command that starts the service and exits when it has started.</summary>
    IReadOnlyList<string> StartCommand { get; }

    /// <summary>The command that stops the service and exits when it has stopped.</summary>
    IReadOnlyList<string> StopCommand { get; }

    IReadOnlyList<string> StatusCommand { get; }

    /// <summary>The systemd unit that may be running the service, whoever started it. Null if there can be none.</summary>
    string? Unit { get; }

    /// <summary>Whether the program that starts the service exists on this node.</summary>
    bool IsInstalled { get; }

    /// <summary>Parses the exit status and output of the <see cref="StatusCommand"/> command.</summary>
    ServiceStatus ParseStatus(ExitStatus exitStatus, string text);

    /// <summary>Decides whether the service is stopped, after its stop command has exited.</summary>
    /// <param name="queryStatus">Runs the <see cref="StatusCommand"/> command.</param>
    Task<ServiceStatus> ConfirmStopAsync(StopAttempt stop, Func<Task<ServiceStatus>> queryStatus) => queryStatus();
}
