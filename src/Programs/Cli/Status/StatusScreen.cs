using System.Globalization;
using Membership.Cli.Problems;
using Membership.Cli.Resources;
using Membership.V1;

namespace Membership.Cli.Status;

/// <summary>
/// Draws the status screen: a headline, the impact of the next failure, the current problems, and tables of nodes and resources.
/// </summary>
/// <param name="socket">The address of the queried daemon, for error messages.</param>
/// <param name="terminal">The display capabilities of the output.</param>
internal sealed class StatusScreen(string socket, Terminal terminal)
{
    private readonly TerminalSymbols _symbols = TerminalSymbols.ForTerminal(terminal);

    /// <summary>Whether to show the view and the token's rotation time, which matter only for a diagnosis of the ring.</summary>
    public bool IsVerbose { get; init; }

    /// <summary>Draws <paramref name="status"/>, which was read <paramref name="age"/> before <paramref name="now"/>.</summary>
    public Screen Draw(GetStatusResponse status, ResourceTable resources, TimeSpan age, DateTimeOffset now)
    {
        var screen = new Screen(terminal);
        AddHeadline(screen, status, age);
        if (status.NextFailure.Length > 0) screen.AddLine(new StyledSpan($"   {status.NextFailure}"));
        new ProblemFormatter(now).AddTo(screen, ProblemList.FromStatus(status), ProblemFormatter.ShownMax);
        screen.AddLine();
        CreateNodeTable(status, status.Nodes).WriteTo(screen);
        new ResourceFormatter(resources).AddSummary(screen);
        return screen;
    }

    /// <summary>Builds a table with one row per node and one column for each link that any node has.</summary>
    public Table CreateNodeTable(GetStatusResponse status, IReadOnlyList<NodeStatus> nodes)
    {
        var links = nodes.SelectMany(static node => node.Links).Select(static link => link.Name)
            .Distinct().Order(StringComparer.Ordinal).ToList();
        string[] ring = IsVerbose ? ["RING us"] : [];
        var table = new Table(
            ["NODE", "STATE", "SINCE", "VOTES", "VERSION", .. links.Select(static link => $"LINK {link}"), .. ring, "GROUPS", "NOTE"]);
        foreach (var node in nodes)
            table.AddRow(CreateNodeRow(status, node, links));
        return table;
    }

    /// <summary>Formats a link's state as a table cell, such as <c>up 0.2ms</c>, <c>down 14s</c> or <c>one-way</c>.</summary>
    public StyledSpan CreateLinkCell(LinkStatus link) => KebabCaseEnumNames.Format(link.State, socket) switch
    {
        "up" => new StyledSpan(link.RttUs > 0 ? $"up {FormatMilliseconds(link.RttUs)}ms" : "up", TextStyle.Good),
        "down" => new StyledSpan(link.LastHeardMs < 0 ? "down" : $"down {DurationAndSizeText.FormatAge(link.LastHeardMs)}", TextStyle.Bad),
        var oneWay => new StyledSpan(oneWay, TextStyle.Warning),
    };

    /// <summary>Formats a round-trip time in milliseconds with one decimal place, or two below 0.1 ms.</summary>
    public static string FormatMilliseconds(long microseconds) =>
        (microseconds / 1000.0).ToString(microseconds < 100 ? "0.00" : "0.0", CultureInfo.InvariantCulture);

    /// <summary>Formats a node's state as a table cell.</summary>
    public StyledSpan CreateStateCell(NodeState state) => new(KebabCaseEnumNames.Format(state, socket), state switch
    {
        NodeState.Member => TextStyle.Good,
        NodeState.HeldOut => TextStyle.Warning,
        _ => TextStyle.Bad,
    });

    private static string FormatInteger(long number) => number.ToString(CultureInfo.InvariantCulture);

    private void AddHeadline(Screen screen, GetStatusResponse status, TimeSpan age)
    {
        var (symbol, label, tone) = KebabCaseEnumNames.Format(status.State, socket) switch
        {
            "healthy" => (_symbols.Dot, "HEALTHY", TextStyle.Good),
            "degraded" when status.DownServices.Count > 0 =>
                (_symbols.Cross, $"DOWN: {NameList.Format(status.DownServices)}", TextStyle.Bad),
            "degraded" => (_symbols.Triangle, "DEGRADED",
                ProblemList.FromStatus(status).Visible.Any(static problem => problem.Level == ProblemLevel.Critical)
                    ? TextStyle.Bad
                    : TextStyle.Warning),
            _ => (_symbols.Cross, "NO QUORUM", TextStyle.Bad),
        };
        var quorum = $"{(status.Quorate ? "quorate " : "")}{status.Votes}/{status.VotesExpected} votes (need {status.VotesNeeded})";
        var view = status.View is { } current
            ? $"view {current.Number} ({current.Id}) for {DurationAndSizeText.FormatAge(status.ViewSinceMs)}"
            : "no view yet";
        screen.AddTruncatedLine(
            [new StyledSpan($" {status.Cluster}  "), new StyledSpan($"{symbol} {label}", tone)],
            [new StyledSpan($"   {quorum}")],
            IsVerbose ? [new StyledSpan($"   {view}")] : [],
            [
                new StyledSpan(
                    $"   as of {DurationAndSizeText.FormatAge((long)age.TotalMilliseconds)} ago, via {status.NodeName}", TextStyle.Dim),
            ]);
    }

    private List<StyledSpan> CreateNodeRow(GetStatusResponse status, NodeStatus node, List<string> links)
    {
        var isSelf = node.Node == status.Node;
        var row = new List<StyledSpan>
        {
            new(isSelf ? $"{node.Name} *" : node.Name),
            CreateStateCell(node.State),
            new(DurationAndSizeText.FormatAge(node.SinceMs)),
            new(FormatInteger((long)node.Votes)),
            new(node.Version.Length > 0 ? node.Version : "-"),
        };
        foreach (var name in links)
            row.Add(node.Links.FirstOrDefault(link => link.Name == name) is { } link ? CreateLinkCell(link) : new StyledSpan("-"));
        // A node knows only its own token rotation time.
        if (IsVerbose)
            row.Add(new StyledSpan(
                isSelf && status.Counters.GetValueOrDefault("rotation_ns") is > 0 and var rotation ? FormatInteger(rotation / 1000) : "-"));
        row.Add(new StyledSpan(node.State == NodeState.Member ? FormatInteger(node.Groups) : "-"));
        row.Add(new StyledSpan(isSelf ? "this node" : ""));
        return row;
    }
}
