using Membership.Namespaces;

namespace Membership.Bench.Failover.Databases;

/// <summary>PostgreSQL's own synchronous replication from n1 to n2, without a cluster manager.</summary>
internal sealed record PlainDatabase() : DatabaseSystem("plain", "synchronous replication without a cluster manager")
{
    public override void WriteConfiguration(FailoverTestBed bed, EmulatedMachine machine)
    {
        // The boot script has all settings.
    }

    public override EmulatedMachine? FindSettledPrimary(FailoverTestBed bed) =>
        bed.Machines[0].RunShellCommand($"{AsPostgres} {Programs}/psql -XAtc 'select sync_state from pg_stat_replication'") == "sync\n"
            ? bed.Machines[0]
            : null;

    public override void SwitchOver(EmulatedMachine primary, EmulatedMachine secondary) =>
        throw new NotSupportedException("plain replication has no switchover");

    protected override string GetBootScript(FailoverTestBed bed, EmulatedMachine machine) => machine.HostNumber switch
    {
        1 => $"""
            {CreateDatabase}
            echo 'host replication postgres samenet trust' >>{DataDirectory}/pg_hba.conf
            {AsPostgres} {Programs}/postgres -D {DataDirectory} -h '*' -c synchronous_standby_names='*' >>/var/log/postgres.log 2>&1 &
            """,
        2 => $$"""
            {
                until {{AsPostgres}} {{Programs}}/pg_basebackup -R -c fast -h {{VirtualNetwork.Address(1)}} -D {{DataDirectory}}
                do sleep 1; done
                exec {{AsPostgres}} {{Programs}}/postgres -D {{DataDirectory}}
            } >>/var/log/postgres.log 2>&1 &
            """,
        _ => "",
    };
}
