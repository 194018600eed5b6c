using System.CommandLine;
using Membership.V1;

namespace Membership.Cli.Status;

/// <summary><c>mbr link matrix</c>: shows which node (row) receives packets from which (column), so that one-way links stand out.</summary>
internal static class LinkMatrixCommand
{
    /// <summary>Builds <c>mbr link matrix</c>.</summary>
    public static Command Create(CliHost host) =>
        new Command(
            "matrix",
            "Show the connectivity matrix: whether each node (row) receives packets from each other node (column), "
            + "with round-trip times in ms.")
            .WithDaemon(host, async (context, _, cancellationToken) =>
            {
                await using var daemon = await context.ConnectAsync(cancellationToken);
                var status = await context.ReadStatusAsync(daemon, cancellationToken);
                var matrix = new LinkStateMatrix(status);
                context.WriteResult(() => ToJson(status, matrix), () => Draw(status, matrix, host.Terminal));
                return ExitCode.Ok;
            });

    private static LinkMatrixJson ToJson(GetStatusResponse status, LinkStateMatrix matrix) => new(
        status.Node,
        matrix.Nodes.Select(receiver => new LinkMatrixRowJson(
            receiver.Node,
            receiver.Name,
            matrix.Nodes.Where(sender => sender.Node != receiver.Node).Select(sender => new LinkMatrixCellJson(
                sender.Node, FormatReception(matrix.GetReception(receiver, sender)), matrix.RoundTripUs(receiver, sender))))),
        matrix.FindOneWayPairs().Select(static pair => new OneWayPairJson(pair.Receiver.Node, pair.Sender.Node, pair.Links)));

    private static Screen Draw(GetStatusResponse status, LinkStateMatrix matrix, Terminal terminal)
    {
        var symbols = TerminalSymbols.ForTerminal(terminal);
        var table = new Table(["hears", .. matrix.Nodes.Select(static node => node.Name)]);
        foreach (var receiver in matrix.Nodes)
            table.AddRow(
                [new StyledSpan(receiver.Name), .. matrix.Nodes.Select(sender => CreateCell(status, matrix, receiver, sender, symbols))]);

        var screen = table.ToScreen(terminal);
        foreach (var oneWay in matrix.FindOneWayPairs())
            screen.AddLine(new StyledSpan(
                $" {symbols.Triangle} one-way: {DescribeOneWayPair(oneWay)}. The usual cause is a firewall or a wrong port.",
                TextStyle.Warning));
        return screen;
    }

    private static StyledSpan CreateCell(
        GetStatusResponse status, LinkStateMatrix matrix, NodeStatus receiver, NodeStatus sender, TerminalSymbols symbols)
    {
        if (receiver.Node == sender.Node)
            return new StyledSpan("-");
        return matrix.GetReception(receiver, sender) switch
        {
            PacketReceptionState.Yes =>
                new StyledSpan(
                    matrix.RoundTripUs(receiver, sender) is { } us ? StatusScreen.FormatMilliseconds(us) : "yes", TextStyle.Good),
            PacketReceptionState.No =>
                new StyledSpan(symbols.Cross + (receiver.Node == status.Node ? FormatSilenceDuration(sender) : ""), TextStyle.Bad),
            _ => new StyledSpan("?", TextStyle.Dim),
        };
    }

    private static string FormatSilenceDuration(NodeStatus peer)
    {
        var lastReceivedMs = LinkStateMatrix.GetSilentLinks(peer)
            .Where(static link => link.LastHeardMs >= 0)
            .Select(static link => link.LastHeardMs)
            .ToList();
        return lastReceivedMs.Count > 0 ? DurationAndSizeText.FormatAge(lastReceivedMs.Min()) : "";
    }

    private static string DescribeOneWayPair(OneWayConnectivity oneWay)
    {
        var links = oneWay.Links.Count > 0 ? $" (link {string.Join(", ", oneWay.Links)})" : "";
        return $"{oneWay.Receiver.Name} receives nothing from {oneWay.Sender.Name}, but {oneWay.Sender.Name} receives packets from "
            + $"{oneWay.Receiver.Name}{links}";
    }

    private static string FormatReception(PacketReceptionState reception) => reception switch
    {
        PacketReceptionState.Yes => "yes",
        PacketReceptionState.No => "no",
        _ => "unknown",
    };
}
