using Membership.Keeper.Processes;
using Membership.Keeper.Resources;

namespace Membership.Keeper.Postgres;

/// <summary>The objects through which the keeper works on one copy. They last as long as its hold.</summary>
internal sealed class PostgresParts
{
    /// <exception cref="ResourceException">The settings are invalid.</exception>
    public PostgresParts(HoldContext hold, ChildProcesses children)
    {
        (Hold, Settings) = (hold, PostgresSettings.Parse(hold.Record.Settings));
        Files = new OwnedFiles(Settings.User);
        Data = new DataDirectory(Settings.Data, Files, Settings.StateId);
        Programs = new PostgresPrograms(Settings, Data, hold, children);
        Server = new PostgresServer(Settings, Data, Files, Programs, hold, children);
        Limits = new StandbyLimits(Programs);
        Parameters = new ClusterParameters(Programs, hold.Log, hold.Time);
        Managed = new ManagedSettings(Settings, Data, Files, Server, Parameters);
        Slots = new LogicalSlots(Data, Server, Managed, hold.Log);
        Archive = new WalArchive(Data, Files, Programs);
        Observer = new PostgresObserver(Settings, Data, Files, Server, hold.Time);
        KeptWal = new KeptWal(hold.Record.Name, Data, Files, Archive, hold.Log, hold.Time);
    }

    public HoldContext Hold { get; }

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
