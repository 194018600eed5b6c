using System.CommandLine;
using System.Text.Json;
using Membership.V1;

namespace Membership.Cli.Status;

/// <summary><c>mbr link matrix</c>: shows which node (row) receives packets from which (column), so that one-way links stand out.</summary>
internal static class LinkMatrixCommand
{
    /// <summary>Builds <c>mbr link matrix</c>.</summary>
    public static Command Create(CliHost host) =>
        new Command("matrix", "Show the connectivity matrix: whether each node (row) receives packets from each other node (column), with round-trip times in ms.").WithDaemon(host, async (context, _, cancellationToken) =>
        {
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var status = await context.ReadStatusAsync(daemon, cancellationToken);
            var matrix = new HearingTable(status);
            context.Answer(json => Write(json, status, matrix), () => Draw(status, matrix, host.Terminal));
            return ExitCode.Ok;
        });

    private static void Write(Utf8JsonWriter json, GetStatusResponse status, HearingTable matrix)
    {
        json.WriteNumber("seen_from", status.Node);
        json.WriteObjects("rows", matrix.Nodes, listener =>
        {
            json.WriteNumber("node", listener.Node);
            json.WriteString("name", listener.Name);
            json.WriteObjects("hears", matrix.Nodes.Where(speaker => speaker.Node != listener.Node), speaker =>
            {
                json.WriteNumber("node", speaker.Node);
                json.WriteString("state", Word(matrix.Of(listener, speaker)));
                if (matrix.RoundTripUs(listener, speaker) is { } roundTrip)
                    json.WriteNumber("rtt_us", roundTrip);
                else
                    json.WriteNull("rtt_us");
            });
        });
        json.WriteObjects("one_way", matrix.OneWays(), oneWay =>
        {
            json.WriteNumber("deaf", oneWay.Deaf.Node);
            json.WriteNumber("unheard", oneWay.Unheard.Node);
            json.WriteArray("links", oneWay.Links, json.WriteStringValue);
        });
    }

    private static Screen Draw(GetStatusResponse status, HearingTable matrix, Terminal terminal)
    {
        var symbols = Symbols.Of(terminal);
        var table = new Table(["hears", .. matrix.Nodes.Select(static node => node.Name)]);
        foreach (var listener in matrix.Nodes)
            table.Row([new Span(listener.Name), .. matrix.Nodes.Select(speaker => Cell(status, matrix, listener, speaker, symbols))]);

        var screen = table.ToScreen(terminal);
        foreach (var oneWay in matrix.OneWays())
            screen.Line(new Span($" {symbols.Triangle} one-way: {Sentence(oneWay)}. The usual cause is a firewall or a wrong port.", Tone.Warning));
        return screen;
    }

    private static Span Cell(GetStatusResponse status, HearingTable matrix, NodeStatus listener, NodeStatus speaker, Symbols symbols)
    {
        if (listener.Node == speaker.Node)
            return new Span("-");
        return matrix.Of(listener, speaker) switch
        {
            Hearing.Yes => new Span(matrix.RoundTripUs(listener, speaker) is { } us ? StatusScreen.Milliseconds(us) : "yes", Tone.Good),
            Hearing.No => new Span(symbols.Cross + (listener.Node == status.Node ? Silence(speaker) : ""), Tone.Bad),
            _ => new Span("?", Tone.Dim),
        };
    }

    private static string Silence(NodeStatus peer)
    {
        var heard = HearingTable.Silent(peer).Where(static link => link.LastHeardMs >= 0).Select(static link => link.LastHeardMs).ToList();
        return heard.Count > 0 ? Durations.Age(heard.Min()) : "";
    }

    private static string Sentence(OneWay oneWay)
    {
        var links = oneWay.Links.Count > 0 ? $" (link {string.Join(", ", oneWay.Links)})" : "";
        return $"{oneWay.Deaf.Name} receives nothing from {oneWay.Unheard.Name}, but {oneWay.Unheard.Name} receives packets from {oneWay.Deaf.Name}{links}";
    }

    private static string Word(Hearing hearing) => hearing switch
    {
        Hearing.Yes => "yes",
        Hearing.No => "no",
        _ => "unknown",
    };
}
