using System.Globalization;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Fencing;

/// <summary>Reads the nodes' fencing state from a daemon and looks up nodes named on the command line.</summary>
internal static class MachineReader
{
    /// <summary>Reads the fencing state of all nodes within the command's timeout. If the daemon is too old, the error names the node to upgrade.</summary>
    public static Task<MachineTable> ReadAsync(CommandContext context, MembershipClient daemon, CancellationToken cancellationToken) =>
        AskAsync(context, daemon, "reading the fencing state", daemon.Fencing.ListAsync, cancellationToken);

    /// <summary>Calls the fencing service, and throws MB1323 if the daemon is too old to support it.</summary>
    public static async Task<T> AskAsync<T>(CommandContext context, MembershipClient daemon, string doing, Func<CancellationToken, Task<T>> call, CancellationToken cancellationToken)
    {
        try
        {
            return await context.WithinTimeoutAsync(doing, call, cancellationToken);
        }
        catch (CliException older) when (older.Entry == ErrorCatalogue.NotOffered)
        {
            var status = await context.ReadStatusAsync(daemon, cancellationToken);
            throw new CliException(ErrorCatalogue.NoFencing, older, ("node", status.NodeName), ("version", status.Version));
        }
    }

    /// <summary>Finds a node by name or ID. Throws MB1013 if there is no such node.</summary>
    public static Machine Find(MachineTable table, string asked) =>
        table.Machines.FirstOrDefault(machine => machine.Name == asked)
        ?? table.Machines.FirstOrDefault(machine => machine.Node.ToString(CultureInfo.InvariantCulture) == asked)
        ?? throw new CliException(ErrorCatalogue.NoSuchNode, ("node", asked), ("names", string.Join(", ", table.Machines.Select(static machine => machine.Name))));
}
