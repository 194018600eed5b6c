using Membership.Namespaces;

namespace Membership.Bench.Failover.Systems;

/// <summary>
/// A high-availability system that fails a virtual IP over between machines. Subclasses define how to install, start and query it.
/// </summary>
/// <param name="Name">The name that selects this system on the command line.</param>
/// <param name="Title">A short description of the system and its settings.</param>
/// <param name="MachineCount">The number of machines that share the virtual IP.</param>
internal abstract record FailoverSystem(string Name, string Title, int MachineCount)
{
    /// <summary>The systems that are measured by default, in the order of the result table.</summary>
    public static IReadOnlyList<FailoverSystem> All { get; } =
    [
        new MembershipSystem("lan"), new MembershipSystem("fast"), new KeepalivedSystem(IsFast: false), new KeepalivedSystem(IsFast: true),
        new UcarpSystem(),
        new HeartbeatSystem(), new PacemakerSystem(),
    ];

    /// <summary>
    /// The systems that are measured only on request: a virtual IP colocated with three processes, as ordinary and as exclusive resources,
    /// Pacemaker with the timeouts of the profile <c>lan</c>, on corosync and on Membership, and the import of keepalived's files.
    /// </summary>
    public static IReadOnlyList<FailoverSystem> OptionalSystems { get; } =
    [
        new MembershipSystem("lan", ResourceGroupKind.Ordinary), new MembershipSystem("lan", ResourceGroupKind.Exclusive),
        new PacemakerSystem(IsTuned: true), new PacemakerOnMembershipSystem(), new ImportedKeepalivedSystem(),
    ];

    /// <summary>The files that the system requires, each with the Debian package that provides it.</summary>
    public abstract IReadOnlyList<(string File, string Package)> RequiredFiles { get; }

    /// <summary>The number of virtual IPs that the machines share.</summary>
    public int VirtualIpCount { get; init; } = 1;

    /// <summary>Whether the machines have a web server behind the virtual IP, and who starts it.</summary>
    public WebServerRole WebServerRole { get; init; }

    /// <summary>The files that the web server and its disk require.</summary>
    protected IReadOnlyList<(string File, string Package)> WebServerFiles => WebServerRole switch
    {
        WebServerRole.None => [],
        WebServerRole.ManagedOnSharedDisk => [WebServer.RequiredFile, .. SharedDisk.RequiredFiles],
        _ => [WebServer.RequiredFile],
    };

    /// <summary>Returns this system configured for a setup, or null if it is not measured in that setup.</summary>
    public virtual FailoverSystem? ForSetup(ClusterSetupKind setup) => setup == ClusterSetupKind.Default ? this : null;

    /// <summary>How long the owner must have been powered on before a failure may be injected.</summary>
    public virtual TimeSpan MinimumUptime => TimeSpan.Zero;

    /// <summary>Writes the configuration to a machine's disk.</summary>
    public abstract void WriteConfiguration(FailoverTestBed bed, EmulatedMachine machine);

    /// <summary>Returns the shell script that starts the system on a machine.</summary>
    public abstract string GetBootScript(FailoverTestBed bed, EmulatedMachine machine);

    /// <summary>Completes the configuration. Called once, after all machines of a new test bed are powered on.</summary>
    public virtual Task PrepareAsync(FailoverTestBed bed, CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>
    /// Returns whether all machines have joined the cluster and no further change of owner is expected. Called when
    /// <paramref name="owner"/> is the only responder.
    /// </summary>
    public abstract bool IsSettled(FailoverTestBed bed, EmulatedMachine owner);

    /// <summary>Moves the virtual IP to another machine as an operator would. Returns when the command exits.</summary>
    public abstract void MoveVirtualIp(FailoverTestBed bed, EmulatedMachine owner);

    /// <summary>Removes any constraint that <see cref="MoveVirtualIp"/> left behind.</summary>
    public virtual void ClearMoveConstraint(FailoverTestBed bed, EmulatedMachine previousOwner)
    {
    }

    /// <summary>Makes the system forget the failed health checks of a round, so that every round starts from the same state.</summary>
    public virtual void ClearFailures(EmulatedMachine machine)
    {
    }

    /// <summary>Returns the ids of the processes that make up the system's daemon.</summary>
    public virtual IReadOnlyList<int> GetDaemonProcesses(EmulatedMachine machine) => machine.ListProcesses();

    /// <summary>Shuts the system down cleanly on a machine, by sending SIGTERM to the daemon's first process.</summary>
    protected void Stop(EmulatedMachine machine)
    {
        var daemon = GetDaemonProcesses(machine);
        LinuxSystemCalls.Signal(
            daemon.Count > 0 ? daemon.Min() : throw new CommandFailedException($"no daemon is running on {machine.Name}"),
            LinuxSystemCalls.SignalTerminate);
    }
}
