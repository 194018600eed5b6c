namespace Membership.Keeper.Watchdog;

/// <summary>
/// The keeper's only access to watchdog devices. Tests substitute fakes, because a real watchdog would reset the test host.
/// </summary>
internal interface IWatchdogProvider
{
    /// <summary>Opens a watchdog device, which starts its countdown.</summary>
    /// <exception cref="ResourceException">The device cannot be opened or is not a watchdog.</exception>
    IWatchdog Open(string path);

    /// <summary>Adopts a watchdog descriptor that a previous keeper opened.</summary>
    /// <exception cref="ResourceException">The descriptor is not a watchdog.</exception>
    IWatchdog Adopt(int descriptor);
}

/// <summary>An open watchdog device, which resets the host unless it is fed within its timeout.</summary>
internal interface IWatchdog
{
    /// <summary>The device's file descriptor, which is passed to systemd to keep it open.</summary>
    int Descriptor { get; }

    /// <summary>The capabilities that the watchdog's driver reports.</summary>
    WatchdogTraits Traits { get; }

    /// <summary>The timeout as read back from the driver, or null if the driver does not report it.</summary>
    TimeSpan? Timeout { get; }

    /// <summary>
    /// How long before the timeout the driver takes a first action, such as a kernel panic. Zero if there is no pretimeout.
    /// </summary>
    TimeSpan Pretimeout { get; }

    /// <summary>Requests that the driver disable its pretimeout. <see cref="Pretimeout"/> shows whether it did.</summary>
    void DisablePretimeout();

    /// <summary>
    /// Requests a new timeout. Returns false if the driver rejects it. The driver may also round it to a supported value.
    /// </summary>
    bool TrySetTimeout(TimeSpan timeout);

    /// <summary>Restarts the countdown. Returns false if the driver rejected the write.</summary>
    bool Feed();

    /// <summary>
    /// Stops and closes the watchdog. If another process also has it open, it keeps running until the last one closes it.
    /// </summary>
    void Disarm();
}

/// <summary>The capabilities that a watchdog driver reports.</summary>
/// <param name="Identity">The driver's name, such as <c>iTCO_wdt</c>.</param>
/// <param name="IsAlarmOnly">Whether the watchdog only raises an alarm instead of resetting the host.</param>
/// <param name="OutlivesClose">Whether the watchdog keeps running when the process that has it open dies.</param>
/// <param name="IsNoWayOut">Whether the watchdog cannot be stopped once it has started (<c>nowayout</c>).</param>
internal sealed record WatchdogTraits(string Identity, bool IsAlarmOnly, bool OutlivesClose, bool IsNoWayOut)
{
    /// <summary>Whether this is the <c>softdog</c> driver, a kernel timer that cannot reset the host if the kernel itself hangs.</summary>
    public bool IsSoftdog => Identity == "Software Watchdog";
}
