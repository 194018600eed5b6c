using System.Globalization;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Fencing;

/// <summary>Reads the nodes' fencing state from a daemon and looks up nodes named on the command line.</summary>
internal static class FencingStateReader
{
    /// <summary>
    /// Reads the fencing state of all nodes within the command's timeout. If the daemon is too old, the error names the node to upgrade.
    /// </summary>
    public static Task<MachineTable> ReadAsync(CommandContext context, MembershipClient daemon, CancellationToken cancellationToken) =>
        CallAsync(context, daemon, "reading the fencing state", daemon.Fencing.ListAsync, cancellationToken);

    /// <summary>Calls the fencing service, and throws MB1323 if the daemon is too old to support it.</summary>
    public static async Task<T> CallAsync<T>(
        CommandContext context,
        MembershipClient daemon,
        string operation,
        Func<CancellationToken, Task<T>> call,
        CancellationToken cancellationToken)
    {
        try
        {
            return await context.WithinTimeoutAsync(operation, call, cancellationToken);
        }
        catch (CliException unsupported) when (unsupported.Entry == ErrorCatalogue.Unsupported)
        {
            var status = await context.ReadStatusAsync(daemon, cancellationToken);
            throw new CliException(ErrorCatalogue.FencingUnsupported, unsupported, ("node", status.NodeName), ("version", status.Version));
        }
    }

    /// <summary>Finds a node by name or ID. Throws MB1013 if there is no such node.</summary>
    public static Machine FindNode(MachineTable table, string nameOrId) =>
        table.Machines.FirstOrDefault(machine => machine.Name == nameOrId)
        ?? table.Machines.FirstOrDefault(machine => machine.Node.ToString(CultureInfo.InvariantCulture) == nameOrId)
        ?? throw new CliException(
            ErrorCatalogue.NoSuchNode, ("node", nameOrId),
            ("names", string.Join(", ", table.Machines.Select(static machine => machine.Name))));
}
