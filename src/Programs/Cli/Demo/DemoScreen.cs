using System.Globalization;
using Membership.V1;

namespace Membership.Cli.Demo;

/// <summary>
/// The demo's live terminal screen. Shows nodes, links, partitions, the message order check and recent events, and is redrawn on changes.
/// </summary>
internal sealed class DemoScreen : IDemoOutput
{
    private const string EnterAlternateScreen = "\x1b[?1049h\x1b[?25l";
    private const string LeaveAlternateScreen = "\x1b[?25h\x1b[?1049l";
    private const string CursorHome = "\x1b[H";
    private const string ClearLine = "\x1b[K";
    private const string ClearBelow = "\x1b[J";
    private const int LogEntriesShown = 10;
    private static readonly TimeSpan RedrawInterval = TimeSpan.FromMilliseconds(100);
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
        _writer.Write(EnterAlternateScreen);
    }

    // The cluster state stores the log, and Refresh draws its newest entries.
    public void WriteEvent(TimeSpan at, string text, DemoEvent demoEvent) => _lastLine = text;

    public void Refresh(DemoClusterState state)
    {
        if (_lastDraw != TimeSpan.MinValue && state.Elapsed - _lastDraw < RedrawInterval) return;
        _lastDraw = state.Elapsed;
        using var text = new StringWriter();
        Draw(state, _terminal.WithCurrentSize(), _folder).WriteTo(text);
        _writer.Write(CursorHome + text.ToString().ReplaceLineEndings(ClearLine + "\n") + ClearBelow);
    }

    /// <summary>Restores the terminal's normal screen and prints the last log line on it.</summary>
    public void Dispose() => _writer.Write($"{LeaveAlternateScreen}{_lastLine}\n");

    /// <summary>Draws the whole screen. If it is too tall for the terminal, the event log is shortened first.</summary>
    internal static Screen Draw(DemoClusterState cluster, Terminal terminal, string folder)
    {
        var keys = new Screen(terminal);
        keys.AddLine();
        keys.AddLine(new StyledSpan(
            $" 1-{cluster.Nodes.Count} kill/start   f+digit or z freeze 5 s   p partition   a one-way link   l 20% loss   m move service   "
            + $"h heal   q quit"));

        var screen = new Screen(terminal);
        screen.AddLine(new StyledSpan($" membership demo  {cluster.Nodes.Count} nodes on this host  {folder}"));
        screen.AddLine(
            new StyledSpan(" faults: "),
            cluster.Faults.IsNone
                ? new StyledSpan("none")
                : new StyledSpan(cluster.Faults.Describe(cluster.Nodes.Count), TextStyle.Warning));
        screen.AddLine();
        BuildNodeTable(cluster).WriteTo(screen);
        screen.AddLine();
        foreach (var component in cluster.OrderVerifier.GetPartitions())
            screen.AddLine(new StyledSpan(
                $" {DemoText.FormatOrder(component, cluster.OrderVerifier)}",
                cluster.OrderVerifier.DifferenceCount > 0 ? TextStyle.Bad : TextStyle.Good));
        screen.AddLine(new StyledSpan(
            $" total: {DemoText.FormatCount(cluster.OrderVerifier.ConfirmedMessageCount)} messages compared between nodes, "
            + $"{DemoText.FormatCount(cluster.ReceiptCount)} sends confirmed, {DemoText.FormatCount(cluster.FailedMessageCount)} "
            + $"sends failed"));
        if (cluster.ServiceStatus is { } service)
        {
            screen.AddLine(new StyledSpan($" http://{cluster.ServiceAddress} is served by resource {DemoText.FormatService(service)}"));
            screen.AddLine(new StyledSpan(
                $" since the last key press: {DemoText.FormatRequestStatistics(cluster.Availability.Statistics)}",
                cluster.Availability.Statistics.SplitBrainResponses > 0 ? TextStyle.Bad : TextStyle.Good));
        }

        screen.AddLine();
        screen.AddMostRecentLines(
            cluster.LogEntries.TakeLast(LogEntriesShown).Select(static entry => (IReadOnlyList<StyledSpan>)
                [
                    new StyledSpan(entry.At.TotalSeconds.ToString("0.00", CultureInfo.InvariantCulture).PadLeft(9), TextStyle.Dim),
                    new StyledSpan($"  {entry.Text}"),
                ]),
            reservedRows: keys.Height);
        screen.Append(keys);
        return screen;
    }

    private static Table BuildNodeTable(DemoClusterState cluster)
    {
        var table = new Table("NODE", "STATE", "PROCESS", "VIEW", "MEMBERS", "QUORUM", "LINK A", "LINK B", "MSG/s");
        foreach (var node in cluster.Nodes)
        {
            table.AddRow(
                new StyledSpan($"n{node.Id}"),
                FormatState(node),
                new StyledSpan(node.ProcessId?.ToString(CultureInfo.InvariantCulture) ?? "-"),
                new StyledSpan(node.View?.Number.ToString(CultureInfo.InvariantCulture) ?? "-"),
                new StyledSpan(node.View is null ? "-" : DemoText.FormatNodes(node.ViewMembers)),
                FormatQuorum(node),
                FormatLinks(node, "A"),
                FormatLinks(node, "B"),
                new StyledSpan(node.View is null ? "-" : node.DeliveriesPerSecond.ToString("0", CultureInfo.InvariantCulture)));
        }

        return table;
    }

    private static StyledSpan FormatState(DemoNodeState node)
    {
        if (node.ProcessId is null) return new StyledSpan("stopped", TextStyle.Bad);
        if (node.FrozenUntil is not null) return new StyledSpan("frozen", TextStyle.Warning);
        if (node.View is null) return new StyledSpan("starting", TextStyle.Warning);
        if (node.Status is null) return new StyledSpan("no response", TextStyle.Warning);
        return node.IsInTransitionalView || node.Status.RingState != "operational"
            ? new StyledSpan(node.Status.RingState, TextStyle.Warning)
            : new StyledSpan("member", TextStyle.Good);
    }

    private static StyledSpan FormatQuorum(DemoNodeState node) => node.Status switch
    {
        null => new StyledSpan("-"),
        { Quorate: true } status => new StyledSpan($"yes {status.Votes}/{status.VotesExpected}", TextStyle.Good),
        var status => new StyledSpan($"no {status.Votes}/{status.VotesExpected}", TextStyle.Bad),
    };

    // Summarizes the named link to all peers, with the median of the measured round-trip times. Example: "4 up 180 us".
    private static StyledSpan FormatLinks(DemoNodeState node, string name)
    {
        if (node.Status is null) return new StyledSpan("-");
        var links = node.Status.Nodes.SelectMany(peer => peer.Links).Where(link => link.Name == name).ToList();
        var parts = new List<string>();
        foreach (var (state, label) in ((LinkState, string)[])
        [
            (LinkState.Up, "up"), (LinkState.OneWay, "one-way"), (LinkState.Down, "down"),
        ])
        {
            var count = links.Count(link => link.State == state);
            if (count > 0) parts.Add($"{count.ToString(CultureInfo.InvariantCulture)} {label}");
        }

        var roundTripTimes = links.Where(link => link.RttUs > 0).Select(link => link.RttUs).Order().ToList();
        if (roundTripTimes.Count > 0) parts.Add($"{roundTripTimes[roundTripTimes.Count / 2].ToString(CultureInfo.InvariantCulture)} us");
        var tone = links.Exists(static link => link.State == LinkState.Down) ? TextStyle.Bad
            : links.Exists(static link => link.State == LinkState.OneWay) ? TextStyle.Warning
            : TextStyle.Good;
        return parts.Count == 0 ? new StyledSpan("-") : new StyledSpan(string.Join(' ', parts), tone);
    }
}
