using System.CommandLine;
using System.Globalization;
using Membership.V1;

namespace Membership.Cli.Status;

/// <summary><c>mbr link list</c>: lists this node's links to every peer, with their measurements.</summary>
internal static class LinkListCommand
{
    /// <summary>Builds <c>mbr link list</c>.</summary>
    public static Command Create(CliHost host) =>
        new Command("list", "List this node's links with state, round-trip time, packet loss and UDP packet size.")
            .WithDaemon(host, async (context, _, cancellationToken) =>
            {
                await using var daemon = await context.ConnectAsync(cancellationToken);
                var status = await context.ReadStatusAsync(daemon, cancellationToken);
                context.WriteResult(
                    () => ToJson(status, context.Socket),
                    () => CreateTable(status, new StatusScreen(context.Socket, host.Terminal)).ToScreen(host.Terminal));
                return ExitCode.Ok;
            });

    private static LinkListJson ToJson(GetStatusResponse status, string socket) => new(
        from peer in status.Nodes
        from link in peer.Links
        select new PeerLinkJson(status.Node, peer.Node, peer.Name, LinkJson.From(link, socket)));

    private static Table CreateTable(GetStatusResponse status, StatusScreen cells)
    {
        var table = new Table("PEER", "LINK", "STATE", "LOSS", "HEARS", "HEARD", "LAST HEARD", "DATAGRAM");
        foreach (var node in status.Nodes)
            foreach (var link in node.Links)
                table.AddRow(
                    new StyledSpan(node.Name),
                    new StyledSpan(link.Name),
                    cells.CreateLinkCell(link),
                    new StyledSpan(
                        link.Loss.ToString("0.0 %", CultureInfo.InvariantCulture), link.Loss > 0 ? TextStyle.Warning : TextStyle.Normal),
                    FormatYesNo(link.Hears),
                    FormatYesNo(link.HeardByPeer),
                    new StyledSpan(link.LastHeardMs < 0 ? "never" : $"{DurationAndSizeText.FormatAge(link.LastHeardMs)} ago"),
                    new StyledSpan(link.DatagramBytes > 0 ? $"{link.DatagramBytes} B" : "-"));
        return table;
    }

    private static StyledSpan FormatYesNo(bool value) =>
        value ? new StyledSpan("yes", TextStyle.Good) : new StyledSpan("no", TextStyle.Bad);
}
