using System.Globalization;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Fencing;

/// <summary>Reads the nodes' fencing state from a daemon and looks up nodes named on the command line.</summary>
internal static class FencingStateReader
{
    /// <summary>Reads the fencing state of all nodes within the command's timeout.</summary>
    public static Task<MachineTable> ReadAsync(CommandContext context, MembershipClient daemon, CancellationToken cancellationToken) =>
        context.WithinTimeoutAsync("reading the fencing state", daemon.Fencing.ListAsync, cancellationToken);

    /// <summary>Finds a node by name or ID. Throws MB1013 if there is no such node.</summary>
    public static Machine FindNode(MachineTable table, string nameOrId) =>
        table.Machines.FirstOrDefault(machine => machine.Name == nameOrId)
        ?? table.Machines.FirstOrDefault(machine => machine.Node.ToString(CultureInfo.InvariantCulture) == nameOrId)
        ?? throw new CliException(
            ErrorCatalogue.NoSuchNode, ("node", nameOrId),
            ("names", string.Join(", ", table.Machines.Select(static machine => machine.Name))));
}
