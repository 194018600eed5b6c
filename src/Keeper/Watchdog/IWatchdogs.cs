namespace Membership.Keeper.Watchdog;

/// <summary>The only way to a watchdog. Tests have watchdogs of their own: a real one would reset the machine on which they run.</summary>
internal interface IWatchdogs
{
    /// <summary>Opens one. It counts from this moment on.</summary>
    /// <exception cref="ResourceException">It cannot be opened, or is none.</exception>
    IWatchdog Open(string path);

    /// <summary>Goes on with one that an earlier keeper has opened.</summary>
    /// <exception cref="ResourceException">It is none.</exception>
    IWatchdog Adopt(int descriptor);
}

/// <summary>An open watchdog: it resets the machine when it was not fed for its time.</summary>
internal interface IWatchdog
{
    /// <summary>By which the service manager keeps it open.</summary>
    int Descriptor { get; }

    /// <summary>What its driver says of itself.</summary>
    WatchdogTraits Traits { get; }

    /// <summary>Its time as read back from the driver; null: that does not say it.</summary>
    TimeSpan? Time { get; }

    /// <summary>How long before the timeout the driver takes a first action, such as a kernel panic; zero if it takes none.</summary>
    TimeSpan Pretimeout { get; }

    /// <summary>Asks the driver to take no action before the timeout. <see cref="Pretimeout"/> shows whether it has agreed.</summary>
    void DisablePretimeout();

    /// <summary>Asks for another time. The driver may refuse it (false), or take the next one that it can.</summary>
    bool Ask(TimeSpan time);

    /// <summary>Begins its time anew. False: the driver did not take it.</summary>
    bool Feed();

    /// <summary>Stops it and closes it. As long as another process has it open it goes on, and stops with the last of them.</summary>
    void Disarm();
}

/// <summary>What a driver says of its watchdog.</summary>
/// <param name="Identity">Its name, as <c>iTCO_wdt</c>.</param>
/// <param name="IsAlarm">It calls somebody, and resets nothing.</param>
/// <param name="OutlivesClose">It goes on when a program that has it open dies.</param>
/// <param name="IsEndless">Once it counts nothing can stop it (<c>nowayout</c>).</param>
internal sealed record WatchdogTraits(string Identity, bool IsAlarm, bool OutlivesClose, bool IsEndless)
{
    /// <summary>The driver <c>softdog</c>: a timer of the kernel, which ends nothing when the kernel itself hangs.</summary>
    public bool IsSoftware => Identity == "Software Watchdog";
}
