using Membership.Failover.Table;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover;

/// <summary>Creates the table with which a node starts after a restore (I127).</summary>
/// <remarks>
/// The table has no resources and era 0, so every table of a running cluster outranks it. Its commands wait for the configuration like
/// those of a merge, and take effect in the step that activates it, before the first placement.
/// </remarks>
public static class RestoredTable
{
    /// <param name="backupNumber">Differs between backups, and is higher for a later one, which then prevails.</param>
    /// <param name="commands">Stops, holds, moves, standby and the settings of balancers' servers.</param>
    public static PersistedTableState Create(ulong backupNumber, IEnumerable<Operation> commands)
    {
        var (state, position) = (new TableState(), new LogPosition(0, backupNumber));
        foreach (var command in commands)
        {
            if (command is Operation.Standby standby) state.Standby.Add(standby.Node);
            else state.History.Record(position, command);
        }

        var writer = new StateWriter { ProtocolVersion = ProtocolVersions.Oldest };
        TableCodec.Write(writer, state, isDurable: true);
        return new PersistedTableState(position, [writer.ToArray()]) { ProtocolVersion = ProtocolVersions.Oldest };
    }
}
