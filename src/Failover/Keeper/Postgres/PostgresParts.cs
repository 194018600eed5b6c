using Membership.Keeper.Processes;
using Membership.Keeper.Resources;

namespace Membership.Keeper.Postgres;

/// <summary>The objects through which the keeper works on one copy. They last as long as its run.</summary>
internal sealed class PostgresParts
{
    /// <exception cref="ResourceException">The settings are invalid.</exception>
    public PostgresParts(RunContext run, ChildProcesses children)
    {
        (Run, Settings) = (run, PostgresSettings.Parse(run.Record.Settings));
        Files = new OwnedFiles(Settings.User);
        Data = new DataDirectory(Settings.Data, Files, Settings.StateId);
        Programs = new PostgresPrograms(Settings, Data, Files, run, children);
        Server = new PostgresServer(Settings, Data, Files, Programs, run, children);
        Limits = new StandbyLimits(Programs);
        Parameters = new ClusterParameters(Programs, run.Log, run.Time);
        Managed = new ManagedSettings(Settings, Data, Files, Server, Parameters);
        Tail = new WalTail(Data, Files);
        Archive = new WalArchive(Data, Files, Programs);
        Closed = new ClosedStandby(Data, Files, Programs);
        Observer = new PostgresObserver(Settings, Data, Files, Server, Tail, Closed, run.Time);
        KeptWal = new KeptWal(run.Record.Name, Data, Files, Archive, run.Log, run.Time);
        (Backlog, Audit, Starter) = (new ArchiveBacklog(this), new ServerAudit(this), new StandbyStarter(this));
    }

    public RunContext Run { get; }

    public PostgresSettings Settings { get; }

    public OwnedFiles Files { get; }

    public DataDirectory Data { get; }

    public PostgresPrograms Programs { get; }

    public PostgresServer Server { get; }

    public ManagedSettings Managed { get; }

    public PostgresObserver Observer { get; }

    public StandbyLimits Limits { get; }

    public ClusterParameters Parameters { get; }

    public WalTail Tail { get; }

    public ClosedStandby Closed { get; }

    public ArchiveBacklog Backlog { get; }

    public ServerAudit Audit { get; }

    public StandbyStarter Starter { get; }

    public WalArchive Archive { get; }

    public KeptWal KeptWal { get; }

    public TimeSpan StopTimeout => TimeSpan.FromMilliseconds(Run.Record.StopTimeoutMs);

    public async Task StopServerAsync(TimeSpan timeout)
    {
        await Backlog.InterruptAsync();
        await Server.StopAsync(timeout);
        Observer.OnStopped();
        Audit.OnStopped();
    }
}
