namespace Membership.Bench.Failover.Databases;

/// <summary>A manager of synchronous PostgreSQL replication. The machines n1 and n2 have the database, and n3 only votes.</summary>
/// <param name="Name">The heading of the system's column.</param>
/// <param name="Title">A short description of the system and its settings.</param>
internal abstract record DatabaseSystem(string Name, string Title)
{
    public const int MachineCount = 3, ServerCount = 2;

    public const string Programs = "/usr/lib/postgresql/15/bin", Home = "/var/lib/postgresql", DataDirectory = $"{Home}/data";
    public const string AsPostgres = "setpriv --reuid postgres --regid postgres --init-groups";

    /// <summary>The line of <c>pg_hba.conf</c> that admits the clients.</summary>
    protected const string ClientAccess = "host postgres postgres samenet trust";

    /// <summary>The shell commands that create a database which admits the client.</summary>
    protected static string CreateDatabase => $"""
        {AsPostgres} {Programs}/initdb --data-checksums --auth-host=scram-sha-256 {DataDirectory}
        echo '{ClientAccess}' >>{DataDirectory}/pg_hba.conf
        """;

    /// <summary>The test bed's virtual IP follows the primary.</summary>
    public bool HasVirtualIp { get; init; }

    /// <summary>The files that the system requires, each with the Debian package that provides it.</summary>
    public virtual IReadOnlyList<(string File, string Package)> RequiredFiles => [($"{Programs}/postgres", "postgresql-15")];

    /// <summary>Writes the configuration to a machine's disk.</summary>
    public abstract void WriteConfiguration(FailoverTestBed bed, EmulatedMachine machine);

    /// <summary>Powers a machine on, with PostgreSQL's home directory on its own disk.</summary>
    public void PowerOn(FailoverTestBed bed, EmulatedMachine machine) => machine.PowerOn($"""
        cd /
        install -d -o postgres -g postgres /run/postgresql '{machine.DiskDirectory}{Home}'
        mount --bind '{machine.DiskDirectory}{Home}' {Home}
        {GetBootScript(bed, machine)}
        """);

    /// <summary>Chooses the first primary, if the system needs that. Returns false if it is too early.</summary>
    public virtual bool TryInitialize(EmulatedMachine machine) => true;

    /// <summary>Returns the primary if the other copy is in sync with it, or else null.</summary>
    public abstract EmulatedMachine? FindSettledPrimary(FailoverTestBed bed);

    /// <summary>Makes the secondary the primary, as an operator would.</summary>
    public abstract void SwitchOver(EmulatedMachine primary, EmulatedMachine secondary);

    /// <summary>Returns the shell script that starts the system on a machine.</summary>
    protected abstract string GetBootScript(FailoverTestBed bed, EmulatedMachine machine);
}
