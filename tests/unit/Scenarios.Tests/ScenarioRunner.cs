using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using Membership.Invariants;
using Membership.Node;
using Membership.Totem;
using Membership.Virtual;

namespace Membership.Scenarios.Tests;

/// <summary>Runs the commands of a scenario against a simulated cluster and records the events that its nodes report.</summary>
/// <remarks>
/// Nodes are given by id, and durations need a unit. The commands are <c>cluster</c>, <c>start</c>, <c>submit</c>, <c>step until=</c>,
/// <c>advance</c>, <c>settle</c>, <c>cut</c>, <c>heal</c>, <c>drop</c>, <c>keep</c>, <c>replay</c>, <c>crash</c>, <c>restart</c>,
/// <c>pause</c>, <c>leave</c>, <c>summary</c>. The README of this project describes their arguments.
/// </remarks>
public sealed partial class ScenarioRunner
{
    private const int MaxDeliveriesShown = 8;
    private static readonly TimeSpan SettleTimeout = TimeSpan.FromSeconds(120);

    /// <summary>
    /// The time without events after which the cluster counts as settled. It exceeds the longest heartbeat interval (2 s, between
    /// non-neighbours).
    /// </summary>
    private static readonly TimeSpan QuietPeriod = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan StepUntilTimeout = TimeSpan.FromSeconds(20);

    private readonly List<(int Node, string Text)> _outputLines = [];
    private readonly List<DatagramFilter> _filters = [];
    private readonly List<(byte[] Bytes, int From, byte Link, int To)> _keptForReplay = [];
    private readonly Dictionary<int, int> _deliveredCountByNode = [];
    private readonly Dictionary<int, int> _failedCountByNode = [];
    private SimulatedCluster? _world;
    private SimulatedClusterOptions _options = new();
    private HashSet<string> _shownTopics = [];
    private (int Node, DatagramKind Kind)? _awaitedSend;
    private bool _sendSeen;

    /// <summary>A filter that drops matching datagrams, or keeps copies of them for replay.</summary>
    private sealed record DatagramFilter(DatagramKind? Kind, int? From, int? To, bool KeepsCopy)
    {
        public int RemainingMatches { get; set; } = int.MaxValue;
    }

    private SimulatedCluster World => _world ?? throw new FormatException("the first command must be 'cluster'");

    /// <summary>Runs one block and returns its output. Identical lines from several nodes are merged into one.</summary>
    public IReadOnlyList<string> Run(ScenarioBlock block)
    {
        _outputLines.Clear();
        _deliveredCountByNode.Clear();
        _failedCountByNode.Clear();
        foreach (var command in block.Commands)
        {
            try
            {
                RunCommand(command);
            }
            catch (Exception failed) when (failed is not FormatException)
            {
                throw new FormatException($"'{command}': {failed.Message}", failed);
            }
        }
        foreach (var (node, count) in _deliveredCountByNode.Where(entry => entry.Value > MaxDeliveriesShown).OrderBy(entry => entry.Key))
        {
            _outputLines.Add((node, $"... and {count - MaxDeliveriesShown} more deliveries"));
        }
        foreach (var violation in World.History.Violations) _outputLines.Add((0, $"VIOLATION {violation}"));
        return MergeIdenticalLines();
    }

    /// <summary>Checks the complete history and returns its invariant violations. Call after the last block.</summary>
    public IReadOnlyList<Violation> Finish()
    {
        World.History.RunFinalChecks(new HistoryEnding());
        return World.History.Violations;
    }

    private void RunCommand(string command)
    {
        var words = ArgumentPattern().Matches(command).Select(match => match.Value).ToList();
        var named = words.Skip(1).Where(word => word.Contains('=', StringComparison.Ordinal) && !word.StartsWith('"'))
            .ToDictionary(word => word[..word.IndexOf('=', StringComparison.Ordinal)], word =>
                word[(word.IndexOf('=', StringComparison.Ordinal) + 1)..]);
        var positional = words.Skip(1).Where(word => !word.Contains('=', StringComparison.Ordinal) || word.StartsWith('"')).ToList();
        switch (words[0])
        {
            case "cluster": CreateCluster(named); break;
            case "start" or "restart": foreach (var host in HostsOf(positional)) host.Start(!positional.Contains("without-disk")); break;
            case "submit": Submit(positional, named); break;
            case "step": StepUntil(named["until"].Trim('(', ')')); break;
            case "advance": World.RunTo(World.Now + ParseNanoseconds(positional[0])); break;
            case "settle": Settle(); break;
            case "cut": BlockLinks(positional, named); break;
            case "heal": World.Network.HealAll(); break;
            case "drop" or "keep": AddFilter(words[0] == "keep", positional, named); break;
            case "replay": foreach (var (bytes, from, link, to) in _keptForReplay) World.ReplayDatagram(from, link, to, bytes); break;
            case "crash": foreach (var host in HostsOf(positional)) host.Crash(); break;
            case "leave": foreach (var host in HostsOf(positional)) host.LeaveCluster(); break;
            case "pause": GetHost(positional[0]).PauseDaemon(ParseNanoseconds(positional[1])); break;
            case "summary": PrintNodeSummaries(); break;
            default: throw new FormatException($"unknown command '{words[0]}'");
        }
    }

    private void CreateCluster(Dictionary<string, string> named)
    {
        _options = new SimulatedClusterOptions
        {
            NodeCount = int.Parse(named["nodes"], CultureInfo.InvariantCulture),
            LinkCount = named.TryGetValue("links", out var links) ? int.Parse(links, CultureInfo.InvariantCulture) : 1,
            TokenTimeout = ParseDuration(named, "token", 1000),
            ConsensusTimeout = ParseDuration(named, "consensus", 1200),
            LinkDownTimeout = ParseDuration(named, "link-down", 600),
        };
        _shownTopics = [.. (named.GetValueOrDefault("show") ?? "views,messages,gather").Split(',')];
        _world = new SimulatedCluster(
            _options, ulong.Parse(named.GetValueOrDefault("seed") ?? "1", CultureInfo.InvariantCulture), new KeyedHashCipherSuite());
        _world.Network.Options =
            new NetworkOptions { Latency = (long)ParseDuration(named, "hop", 1).TotalNanoseconds, PortUnreachableProbability = 1 };
        _world.Network.DropFilter = OnSent;
        _world.LogEventReported = OnLogEvent;
        _world.ViewInstalled = (host, view) => AddOutput("views", host, NodeEventFormatter.Format(view));
        _world.MessageDelivered = OnDelivered;
        _world.MessageFailed = (host, counter) => AddOutput("messages", host, $"failed own message {counter}");
    }

    private void OnLogEvent(SimulatedHost host, NodeLogEvent logEvent)
    {
        var topic = logEvent switch
        {
            NodeLogEvent.Ring { Event: TotemLogEvent.StateChanged } => "states",
            NodeLogEvent.Ring { Event: TotemLogEvent.Recovering } => "recovery",
            NodeLogEvent.Ring { Event: TotemLogEvent.ConsensusReached } => "consensus",
            NodeLogEvent.Ring { Event: TotemLogEvent.Committing } => "commits",
            NodeLogEvent.Ring => "gather",
            NodeLogEvent.Peer => "peers",
            NodeLogEvent.Link => "links",
            _ => "gather",
        };
        AddOutput(topic, host, NodeEventFormatter.Format(logEvent, World.Nodes));
    }

    private void OnDelivered(SimulatedHost host, Delivery delivery, byte[] payload)
    {
        var count = _deliveredCountByNode[host.NodeIndex] = _deliveredCountByNode.GetValueOrDefault(host.NodeIndex) + 1;
        if (count > MaxDeliveriesShown) return;
        var isText = payload.Length <= 40 && payload.All(value => value is >= 32 and < 127);
        AddOutput("messages", host, string.Create(
            CultureInfo.InvariantCulture,
            $"deliver {NodeEventFormatter.FormatEnumName(delivery.Level)} from={delivery.Sender} seq={delivery.Seq} "
            + $"{(isText ? $"\"{Encoding.ASCII.GetString(payload)}\"" : $"{payload.Length} bytes")}"));
    }

    private bool OnSent(SimulatedDatagram datagram, int to)
    {
        var kind = DatagramInspector.GetKind(datagram.Bytes);
        if (_awaitedSend is { } awaited && awaited.Kind == kind && awaited.Node == datagram.SenderIndex) _sendSeen = true;
        foreach (var filter in _filters)
        {
            if ((filter.Kind is { } wanted && wanted != kind) || (filter.From is { } from && from != datagram.SenderIndex)
                || (filter.To is { } target && target != to))
                continue;
            if (filter.RemainingMatches-- <= 0) continue;
            if (!filter.KeepsCopy) return true;
            _keptForReplay.Add((datagram.Bytes.ToArray(), datagram.SenderIndex, datagram.Link, to));
        }
        return false;
    }

    private void Submit(List<string> positional, Dictionary<string, string> named)
    {
        var level = positional.Contains("safe") ? DeliveryLevel.Safe : DeliveryLevel.Agreed;
        var payload = named.TryGetValue("bytes", out var bytes)
            ? new byte[int.Parse(bytes, CultureInfo.InvariantCulture)]
            : Encoding.ASCII.GetBytes(positional[1].Trim('"'));
        var count = named.TryGetValue("times", out var times) ? int.Parse(times, CultureInfo.InvariantCulture) : 1;
        var result = GetHost(positional[0]).Submit(payload, level, count);
        if (result.Status != SubmitStatus.Accepted)
            _outputLines.Add((GetHost(positional[0]).NodeIndex, $"submit refused: {NodeEventFormatter.FormatEnumName(result.Status)}"));
    }

    private void StepUntil(string condition)
    {
        var words = condition.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        var host = GetHost(words[0]);
        var deadline = World.Now + (long)StepUntilTimeout.TotalNanoseconds;
        Func<bool> isMet;
        if (words[1] == "sends")
        {
            _awaitedSend = (host.NodeIndex, ParseKind(words[2]));
            _sendSeen = false;
            isMet = () => _sendSeen;
        }
        else if (words[1] == "delivers")
        {
            var before = _deliveredCountByNode.GetValueOrDefault(host.NodeIndex);
            isMet = () => _deliveredCountByNode.GetValueOrDefault(host.NodeIndex) > before;
        }
        else
        {
            var state = Enum.Parse<TotemState>(words[1], ignoreCase: true);
            isMet = () => host.Node?.RingState == state;
        }
        if (!World.RunTo(deadline, isMet)) _outputLines.Add((host.NodeIndex, $"never: {condition}"));
        _awaitedSend = null;
    }

    /// <summary>
    /// Runs until every running node is operational with an empty send queue, and no event has been reported for the quiet period.
    /// </summary>
    private void Settle()
    {
        var quiet = (long)QuietPeriod.TotalNanoseconds;
        var deadline = World.Now + (long)SettleTimeout.TotalNanoseconds;
        var (seen, since) = (_eventCount, World.Now);
        while (World.Now < deadline && World.History.Violations.Count == 0)
        {
            World.RunTo(World.Now + (quiet / 64));
            if (_eventCount != seen) (seen, since) = (_eventCount, World.Now);
            if (World.Now - since >= quiet
                && World.Hosts.All(host => host.Node is null or { RingState: TotemState.Operational, QueuedBytes: 0 }))
                return;
        }
        _outputLines.Add((-1, "not settled"));
    }

    private int _eventCount;

    private void BlockLinks(List<string> positional, Dictionary<string, string> named)
    {
        int? link = named.TryGetValue("link", out var name) ? name[0] - 'A' : null;
        if (positional is [var single] && single.Contains("->", StringComparison.Ordinal))
        {
            var ends = single.Split("->");
            BlockLinks([GetHost(ends[0]).NodeIndex], [GetHost(ends[1]).NodeIndex], link, isBothWays: false);
            return;
        }
        var first = ParseNodeSet(positional[0]);
        var second = positional.Count > 1 ? ParseNodeSet(positional[1]) : [.. Enumerable.Range(0, _options.NodeCount).Except(first)];
        BlockLinks(first, second, link, isBothWays: true);
    }

    private void BlockLinks(List<int> from, List<int> to, int? onlyLink, bool isBothWays)
    {
        foreach (var (source, target) in from.SelectMany(source => to.Select(target => (source, target))))
        {
            for (var link = 0; link < _options.LinkCount; link++)
            {
                if (onlyLink is { } only && only != link) continue;
                World.Network.ChangeLinkBlockCount(source, target, link, 1);
                if (isBothWays) World.Network.ChangeLinkBlockCount(target, source, link, 1);
            }
        }
    }

    private void AddFilter(bool keeps, List<string> positional, Dictionary<string, string> named)
    {
        if (positional.Contains("nothing"))
        {
            _filters.Clear();
            return;
        }
        var filter = new DatagramFilter(
            named.TryGetValue("kind", out var kind) ? ParseKind(kind) : null,
            named.TryGetValue("from", out var from) ? GetHost(from).NodeIndex : null,
            named.TryGetValue("to", out var to) ? GetHost(to).NodeIndex : null,
            keeps);
        if (named.TryGetValue("count", out var count)) filter.RemainingMatches = int.Parse(count, CultureInfo.InvariantCulture);
        _filters.Add(filter);
    }

    /// <summary>Outputs each node's state, its view and the number of messages that it delivered in this block.</summary>
    private void PrintNodeSummaries()
    {
        foreach (var host in World.Hosts)
        {
            var text = host.Node is not { } node ? "is down"
                : $"{NodeEventFormatter.FormatEnumName(node.RingState)} in "
                  + $"{(host.LastRegularView is { } view ? $"({string.Join(',', view.Members.Select(member => member.Node))})" : "no view")}, delivered {_deliveredCountByNode.GetValueOrDefault(host.NodeIndex)}";
            _outputLines.Add((host.NodeIndex, text));
        }
    }

    private void AddOutput(string topic, SimulatedHost host, string text)
    {
        _eventCount++;
        if (_shownTopics.Contains(topic)) _outputLines.Add((host.NodeIndex, RingIncarnationPattern().Replace(text, "$1")));
    }

    /// <summary>
    /// Merges identical output lines. The n-th occurrences of a text on all nodes become one line, placed where the earliest of them
    /// appeared.
    /// </summary>
    private List<string> MergeIdenticalLines()
    {
        var places = new Dictionary<(string Text, int Time), (int Place, List<int> Nodes)>();
        var times = new Dictionary<(int, string), int>();
        foreach (var (node, text) in _outputLines)
        {
            var time = times[(node, text)] = times.GetValueOrDefault((node, text)) + 1;
            if (!places.TryGetValue((text, time), out var entry)) places[(text, time)] = entry = (places.Count, []);
            entry.Nodes.Add(node);
        }
        return
        [
            .. places.OrderBy(entry => entry.Value.Place)
                .Select(entry =>
                    entry.Value.Nodes[0] < 0
                        ? entry.Key.Text
                        : $"{string.Join(',', entry.Value.Nodes.Order().Select(node => node + 1))}: {entry.Key.Text}"),
        ];
    }

    private SimulatedHost GetHost(string number) => World.Hosts[int.Parse(number, CultureInfo.InvariantCulture) - 1];

    private IEnumerable<SimulatedHost> HostsOf(List<string> positional) =>
        positional.Contains("all") ? World.Hosts : positional.Where(word => char.IsDigit(word[0])).Select(GetHost);

    private static List<int> ParseNodeSet(string text) =>
        [.. text.Trim('(', ')').Split(',').Select(number => int.Parse(number, CultureInfo.InvariantCulture) - 1)];

    private static DatagramKind ParseKind(string word) =>
        Enum.Parse<DatagramKind>(word.Replace("-", "", StringComparison.Ordinal), ignoreCase: true);

    private static TimeSpan ParseDuration(Dictionary<string, string> named, string name, int milliseconds) =>
        named.TryGetValue(name, out var text)
            ? TimeSpan.FromMicroseconds(ParseNanoseconds(text) / 1000)
            : TimeSpan.FromMilliseconds(milliseconds);

    private static long ParseNanoseconds(string text)
    {
        var (number, unit) = text.EndsWith("us", StringComparison.Ordinal) ? (text[..^2], 1_000L)
            : text.EndsWith("ms", StringComparison.Ordinal) ? (text[..^2], 1_000_000L)
            : text.EndsWith('s') ? (text[..^1], 1_000_000_000L)
            : throw new FormatException($"'{text}' has no unit (us, ms, s)");
        return long.Parse(number, CultureInfo.InvariantCulture) * unit;
    }

    [GeneratedRegex("""[a-z-]+=\([^)]*\)|"[^"]*"|\S+""")]
    private static partial Regex ArgumentPattern();

    [GeneratedRegex("""\b(\d+\.[0-9a-f]+)\.[0-9a-f]{8}\b""")]
    private static partial Regex RingIncarnationPattern();
}
