using Membership.Keeper.Processes;

namespace Membership.Keeper.Resources;

/// <summary>What one type of resource does to the machine. <see cref="Holding"/> decides when.</summary>
/// <remarks>Calls come one after the other, except <see cref="LetGo"/>, which may come at any time from another thread.</remarks>
internal interface IResource
{
    /// <summary>Time between two checks; null: there is nothing to check.</summary>
    TimeSpan? CheckInterval { get; }

    /// <summary>A resource whose check has not succeeded by then has failed to start.</summary>
    TimeSpan StartLimit { get; }

    /// <summary>Completes with a reason when the resource ends without having been asked.</summary>
    Task<string> Ended { get; }

    /// <summary>What a later keeper needs to find it again; null when its record says enough.</summary>
    ProcessKey? Trace { get; }

    /// <summary>See <see cref="StopAttempt.RanBeforeStart"/>. Recorded for a later keeper.</summary>
    bool RanBeforeStart => false;

    /// <summary>Starts it. After <see cref="LetGo"/> it must refuse.</summary>
    /// <exception cref="ResourceException">It cannot be started.</exception>
    Task StartAsync(CancellationToken cancellationToken);

    /// <summary>Goes on with what an earlier keeper has started; what is missing of it shows in <see cref="Ended"/>.</summary>
    void Adopt(ProcessKey? trace);

    /// <summary>Looks whether it does its work.</summary>
    Task<HealthFinding> CheckAsync(CancellationToken cancellationToken);

    /// <summary>Returns after this time, or as soon as a check is worth while.</summary>
    Task RestAsync(TimeSpan time, CancellationToken cancellationToken) => Task.Delay(time, cancellationToken);

    /// <summary>Who else says that he has it, a sentence; null: nobody does. Any thread.</summary>
    string? Rival => null;

    /// <summary>From now on this is called when somebody else says that he has it. Any thread.</summary>
    void OnRival(Action came)
    {
    }

    /// <summary>Others may have been told that it is elsewhere: says again that it is here. Any thread, at any time; returns at once.</summary>
    void Announce()
    {
    }

    /// <summary>The machine has what it needs, as far as that can be seen without a start: a cable, an interface, a program. Any thread, also after its end.</summary>
    bool IsPossible { get; }

    /// <summary>Stops it and returns when nothing of it is left, also after a start that failed. What has not ended after the limit is forced to. Called again when it throws.</summary>
    Task StopAsync(TimeSpan limit);

    /// <summary>The lease is over: forces it to end and waits for nothing.</summary>
    void LetGo();
}
