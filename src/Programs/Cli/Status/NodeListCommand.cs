using System.CommandLine;

namespace Membership.Cli.Status;

/// <summary><c>mbr node list</c>: lists every configured node, including unreachable ones.</summary>
internal static class NodeListCommand
{
    /// <summary>Builds <c>mbr node list</c>.</summary>
    public static Command Create(CliHost host) =>
        new Command("list", "List every configured node with its state, votes, version and links.")
            .WithDaemon(host, async (context, _, cancellationToken) =>
            {
                await using var daemon = await context.ConnectAsync(cancellationToken);
                var status = await context.ReadStatusAsync(daemon, cancellationToken);
                context.WriteResult(
                    () => new NodeListJson(status.Nodes.Select(node => NodeJson.From(node, context.Socket))),
                    () => new StatusScreen(context.Socket, host.Terminal) { IsVerbose = true }
                        .CreateNodeTable(status, status.Nodes).ToScreen(host.Terminal));
                return ExitCode.Ok;
            });
}
