using Membership.Keeper.Processes;

namespace Membership.Keeper.Resources;

/// <summary>What a service is.</summary>
internal enum ServiceState
{
    /// <summary>Nobody could say.</summary>
    Unknown,

    Stopped,

    /// <summary>Somebody stops or starts it right now.</summary>
    Changing,

    /// <summary>It has ended, and its own manager is about to start it again.</summary>
    ComingBack,

    Running,
}

/// <summary>What a service said when it was asked.</summary>
/// <param name="Said">For a sentence after its name, like <c>is failed (exit-code)</c>.</param>
/// <param name="Restarts">How often its own manager has started it again since somebody did.</param>
/// <param name="Waits">Its manager has to do something to it, and waits for something else before.</param>
internal sealed record ServiceAnswer(ServiceState State, string Said, int Restarts = 0, bool Waits = false);

/// <summary>The commands of one kind of service. <see cref="ServiceResource"/> decides when they run.</summary>
internal interface IService
{
    /// <summary>For sentences, like <c>unit nginx.service</c>.</summary>
    string Name { get; }

    /// <summary>Returns when the service has started.</summary>
    IReadOnlyList<string> Start { get; }

    /// <summary>Returns when the service has stopped.</summary>
    IReadOnlyList<string> Stop { get; }

    /// <summary>Stops it also where its manager lets that wait; null: nobody does.</summary>
    IReadOnlyList<string>? StopAtOnce { get; }

    IReadOnlyList<string> Status { get; }

    /// <summary>The unit of systemd that may have it, whoever started it; null: none can.</summary>
    string? Unit { get; }

    /// <summary>The commands from now on, because its unit has it.</summary>
    /// <param name="parts">Units that run for it, where it has no process itself.</param>
    IService BySystemd(IReadOnlyList<string> parts);

    /// <summary>What has stopped just after a start does not come up any more; false: its status may only be early.</summary>
    bool KnowsItsEnd { get; }

    /// <summary>This machine has what starts it.</summary>
    bool IsInstalled { get; }

    /// <summary>Variables beside those that every program gets.</summary>
    IReadOnlyDictionary<string, string>? Environment { get; }

    /// <summary>Understands what <see cref="Status"/> said.</summary>
    ServiceAnswer Read(ExitStatus how, string text);

    /// <summary>Decides whether the service is stopped, after its stop command has exited.</summary>
    /// <param name="ask">Calls <see cref="Status"/>.</param>
    Task<ServiceAnswer> ConfirmStopAsync(StopAttempt stop, Func<Task<ServiceAnswer>> ask) => ask();
}
