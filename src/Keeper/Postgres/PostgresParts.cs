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
        Programs = new PostgresPrograms(Settings, Data, run, children);
        Server = new PostgresServer(Settings, Data, Files, Programs, run, children);
        Limits = new StandbyLimits(Programs);
        Parameters = new ClusterParameters(Programs, run.Log, run.Time);
        Managed = new ManagedSettings(Settings, Data, Files, Server, Parameters);
        Slots = new LogicalSlots(Data, Server, Managed, run.Log);
        Archive = new WalArchive(Data, Files, Programs);
        Observer = new PostgresObserver(Settings, Data, Files, Server, run.Time);
        KeptWal = new KeptWal(run.Record.Name, Data, Files, Archive, run.Log, run.Time);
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

    public LogicalSlots Slots { get; }

    public WalArchive Archive { get; }

    public KeptWal KeptWal { get; }

    public async Task StopServerAsync(TimeSpan timeout)
    {
        await Server.StopAsync(timeout);
        Observer.OnStopped();
    }
}
