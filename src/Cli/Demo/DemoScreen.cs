using System.Globalization;
using Membership.V1;

namespace Membership.Cli.Demo;

/// <summary>The demo's live terminal screen. Shows nodes, links, partitions, the message order check and recent events, and is redrawn on changes.</summary>
internal sealed class DemoScreen : IDemoOutput
{
    private const string Enter = "\x1b[?1049h\x1b[?25l";
    private const string Leave = "\x1b[?25h\x1b[?1049l";
    private const string Home = "\x1b[H";
    private const string ClearLine = "\x1b[K";
    private const string ClearBelow = "\x1b[J";
    private const int HappeningsShown = 10;
    private static readonly TimeSpan DrawPace = TimeSpan.FromMilliseconds(100);
    private readonly TextWriter _writer;
    private readonly Terminal _terminal;
    private readonly string _folder;
    private TimeSpan _lastDraw = TimeSpan.MinValue;
    private string _lastLine = "";

    /// <summary>Switches the terminal to its alternate screen until this object is disposed.</summary>
    public DemoScreen(TextWriter writer, Terminal terminal, string folder)
    {
        _writer = writer;
        _terminal = terminal;
        _folder = folder;
        _writer.Write(Enter);
    }

    public void Line(TimeSpan at, string text, DemoEvent about) => _lastLine = text; // The cluster state stores the log, and Refresh draws its newest entries.

    public void Show(ClusterPicture picture)
    {
        if (_lastDraw != TimeSpan.MinValue && picture.Elapsed - _lastDraw < DrawPace) return;
        _lastDraw = picture.Elapsed;
        using var text = new StringWriter();
        Draw(picture, _terminal.Resized(), _folder).WriteTo(text);
        _writer.Write(Home + text.ToString().ReplaceLineEndings(ClearLine + "\n") + ClearBelow);
    }

    /// <summary>Restores the terminal's normal screen and prints the last log line on it.</summary>
    public void Dispose() => _writer.Write($"{Leave}{_lastLine}\n");

    /// <summary>Draws the whole screen. If it is too tall for the terminal, the event log is shortened first.</summary>
    internal static Screen Draw(ClusterPicture picture, Terminal terminal, string folder)
    {
        var keys = new Screen(terminal);
        keys.Line();
        keys.Line(new Span($" 1-{picture.Nodes.Count} kill/start   f+digit or z freeze 5 s   p partition   a one-way link   l 20% loss   m move service   h heal   q quit"));

        var screen = new Screen(terminal);
        screen.Line(new Span($" membership demo  {picture.Nodes.Count} nodes on this host  {folder}"));
        screen.Line(new Span(" faults: "), picture.Faults.IsNone ? new Span("none") : new Span(picture.Faults.Describe(picture.Nodes.Count), Tone.Warning));
        screen.Line();
        NodeTable(picture).WriteTo(screen);
        screen.Line();
        foreach (var component in picture.Order.Components())
            screen.Line(new Span($" {DemoText.Order(component, picture.Order)}", picture.Order.DifferenceCount > 0 ? Tone.Bad : Tone.Good));
        screen.Line(new Span($" total: {DemoText.Count(picture.Order.Confirmed)} messages compared between nodes, {DemoText.Count(picture.Receipts)} sends confirmed, {DemoText.Count(picture.Failed)} sends failed"));
        if (picture.Service is { } service)
        {
            screen.Line(new Span($" http://{picture.ServiceAddress} is served by resource {DemoText.Service(service)}"));
            screen.Line(new Span($" since the last key press: {DemoText.Answers(picture.Answers.Count)}", picture.Answers.Count.Stale > 0 ? Tone.Bad : Tone.Good));
        }

        screen.Line();
        screen.Latest(
            picture.Happenings.TakeLast(HappeningsShown).Select(static happening => (IReadOnlyList<Span>)
                [new Span(happening.At.TotalSeconds.ToString("0.00", CultureInfo.InvariantCulture).PadLeft(9), Tone.Dim), new Span($"  {happening.Text}")]),
            below: keys.Height);
        screen.Below(keys);
        return screen;
    }

    private static Table NodeTable(ClusterPicture picture)
    {
        var table = new Table("NODE", "STATE", "PROCESS", "VIEW", "MEMBERS", "QUORUM", "LINK A", "LINK B", "MSG/s");
        foreach (var node in picture.Nodes)
        {
            table.Row(
                new Span($"n{node.Id}"),
                State(node),
                new Span(node.ProcessId?.ToString(CultureInfo.InvariantCulture) ?? "-"),
                new Span(node.View?.Number.ToString(CultureInfo.InvariantCulture) ?? "-"),
                new Span(node.View is null ? "-" : DemoText.Nodes(node.Members)),
                Quorum(node),
                Links(node, "A"),
                Links(node, "B"),
                new Span(node.View is null ? "-" : node.Rate.ToString("0", CultureInfo.InvariantCulture)));
        }

        return table;
    }

    private static Span State(NodePicture node)
    {
        if (node.ProcessId is null) return new Span("stopped", Tone.Bad);
        if (node.FrozenUntil is not null) return new Span("frozen", Tone.Warning);
        if (node.View is null) return new Span("starting", Tone.Warning);
        if (node.Status is null) return new Span("no response", Tone.Warning);
        return node.InTransition || node.Status.RingState != "operational" ? new Span(node.Status.RingState, Tone.Warning) : new Span("member", Tone.Good);
    }

    private static Span Quorum(NodePicture node) => node.Status switch
    {
        null => new Span("-"),
        { Quorate: true } status => new Span($"yes {status.Votes}/{status.VotesExpected}", Tone.Good),
        var status => new Span($"no {status.Votes}/{status.VotesExpected}", Tone.Bad),
    };

    // Summarizes the named link to all peers, with the median of the measured round-trip times. Example: "4 up 180 us".
    private static Span Links(NodePicture node, string name)
    {
        if (node.Status is null) return new Span("-");
        var links = node.Status.Nodes.SelectMany(peer => peer.Links).Where(link => link.Name == name).ToList();
        var parts = new List<string>();
        foreach (var (state, word) in ((LinkState, string)[])[(LinkState.Up, "up"), (LinkState.OneWay, "one-way"), (LinkState.Down, "down")])
        {
            var count = links.Count(link => link.State == state);
            if (count > 0) parts.Add($"{count.ToString(CultureInfo.InvariantCulture)} {word}");
        }

        var trips = links.Where(link => link.RttUs > 0).Select(link => link.RttUs).Order().ToList();
        if (trips.Count > 0) parts.Add($"{trips[trips.Count / 2].ToString(CultureInfo.InvariantCulture)} us");
        var tone = links.Exists(static link => link.State == LinkState.Down) ? Tone.Bad : links.Exists(static link => link.State == LinkState.OneWay) ? Tone.Warning : Tone.Good;
        return parts.Count == 0 ? new Span("-") : new Span(string.Join(' ', parts), tone);
    }
}
