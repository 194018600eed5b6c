using System.Globalization;
using System.Text.Json;
using Membership.Links;
using Membership.Totem;

namespace Membership.Invariants;

/// <summary>Reads the event streams of <c>mbr ring tail --json</c> and <c>mbr ring send --json</c> into a history checker.</summary>
/// <remarks>
/// All daemons must run on one host, so that they share a monotonic clock. A send is reported only after it was ordered, so all sends are
/// recorded first. I1 then checks only that a message was sent, not that it was sent before delivery. A stream with a <c>cut</c> line is
/// rejected because it is incomplete. Add each tail with its node and each send with its sender, then call <see cref="BuildChecker"/>, and
/// <c>RunFinalChecks</c> on its result.
/// </remarks>
public sealed class JsonHistoryReader
{
    private readonly List<(long At, int Stream, int Line, JsonElement Event)> _events = [];
    private readonly List<ViewMember> _streams = [];
    private readonly List<(ViewMember Sender, JsonElement Event)> _sends = [];
    private readonly Dictionary<ViewMember, DeliveryLevel> _levels = [];

    /// <summary>Adds the <c>ring tail</c> output of one daemon, and returns the daemon's incarnation as listed in its first view.</summary>
    /// <exception cref="FormatException">A line is malformed, or the stream was interrupted.</exception>
    public ViewMember AddRingTailOutput(NodeId node, IEnumerable<string> lines)
    {
        ViewMember? self = null;
        var number = 0;
        foreach (var jsonEvent in Parse(lines))
        {
            number++;
            var kind = jsonEvent.GetProperty("event").GetString();
            if (kind == "cut")
                throw new FormatException($"the ring tail stream of node {node} was interrupted at line {number} and is incomplete");
            if (self is null && kind == "view") self = ReadMembers(jsonEvent).Find(member => member.Node == node);
            _events.Add((jsonEvent.GetProperty("t_ns").GetInt64(), _streams.Count, number, jsonEvent));
        }
        _streams.Add(self ?? throw new FormatException($"the ring tail stream of node {node} has no view that includes node {node}"));
        return self.Value;
    }

    /// <summary>Adds the output of one <c>ring send</c> command that sent messages through the given incarnation.</summary>
    public void AddRingSendOutput(ViewMember sender, DeliveryLevel level, IEnumerable<string> lines)
    {
        foreach (var jsonEvent in Parse(lines)) _sends.Add((sender, jsonEvent));
        _levels[sender] = level;
    }

    /// <summary>
    /// Feeds all events to a new checker in time order. Sends are not checked for senders whose <c>ring send</c> output was not added.
    /// </summary>
    public HistoryChecker BuildChecker(bool tailsJoinLate)
    {
        var checker = new HistoryChecker(new HistoryOptions { AllIncarnationsObserved = false, RecoveriesRecorded = false });
        var senders = _sends.Select(send => send.Sender).ToHashSet();
        foreach (var stream in _streams) checker.AddIncarnation(stream, joinsLate: tailsJoinLate, recordsSends: senders.Contains(stream));
        foreach (var (sender, jsonEvent) in _sends) ReadSend(checker, checker.IndexOf(sender), sender, jsonEvent);
        foreach (var (at, stream, _, jsonEvent) in _events.OrderBy(entry => entry.At)
            .ThenBy(entry => entry.Stream)
            .ThenBy(entry => entry.Line))
        {
            ReadTail(checker, checker.IndexOf(_streams[stream]), at, jsonEvent);
        }
        return checker;
    }

    private void ReadSend(HistoryChecker checker, int sender, ViewMember name, JsonElement jsonEvent)
    {
        var at = jsonEvent.GetProperty("t_ns").GetInt64();
        var counter = jsonEvent.GetProperty("counter").GetUInt64();
        switch (jsonEvent.GetProperty("event").GetString())
        {
            case "sent":
                checker.RecordSend(sender, at, counter, ReadHash(jsonEvent), jsonEvent.GetProperty("size").GetInt32(), _levels[name]);
                break;
            case "failed":
                checker.RecordSendFailure(sender, at, counter);
                break;
            case var other:
                throw new FormatException($"unexpected event '{other}' in the output of ring send");
        }
    }

    private static void ReadTail(HistoryChecker checker, int node, long at, JsonElement jsonEvent)
    {
        switch (jsonEvent.GetProperty("event").GetString())
        {
            case "view":
                checker.RecordViewInstall(node, at, ParseViewId(jsonEvent.GetProperty("id").GetString()!), ReadMembers(jsonEvent));
                break;
            case "message":
                var delivery = new Delivery(
                    ParseRingId(jsonEvent.GetProperty("ring_id").GetString()!),
                    new Seq(jsonEvent.GetProperty("seq").GetUInt64()),
                    jsonEvent.GetProperty("index").GetInt32(),
                    new NodeId(jsonEvent.GetProperty("sender").GetUInt16()),
                    ReadIncarnation(jsonEvent),
                    jsonEvent.GetProperty("counter").GetUInt64(),
                    jsonEvent.GetProperty("level").GetString() == "safe" ? DeliveryLevel.Safe : DeliveryLevel.Agreed,
                    0);
                checker.RecordDelivery(node, at, delivery, ReadHash(jsonEvent), jsonEvent.GetProperty("size").GetInt32());
                break;
            case var other:
                throw new FormatException($"unexpected event '{other}' in the output of ring tail");
        }
    }

    /// <summary>Parses a ring id in the format representative.sequence-hex.incarnation.</summary>
    /// <exception cref="FormatException">The text is not a ring id.</exception>
    public static RingId ParseRingId(string text)
    {
        var parts = text.Split('.');
        if (parts.Length != 3) throw new FormatException($"'{text}' is not a ring id");
        return new RingId(
            new NodeId(ushort.Parse(parts[0], CultureInfo.InvariantCulture)),
            ulong.Parse(parts[1], NumberStyles.HexNumber, CultureInfo.InvariantCulture),
            ulong.Parse(parts[2], NumberStyles.HexNumber, CultureInfo.InvariantCulture) << 32);
    }

    /// <summary>Parses a view id: a ring id for a regular view, or <c>t:NEW/OLD</c> for a transitional view.</summary>
    /// <exception cref="FormatException">The text is not a view id.</exception>
    public static ViewId ParseViewId(string text)
    {
        if (!text.StartsWith("t:", StringComparison.Ordinal)) return ViewId.Regular(ParseRingId(text));
        var slash = text.IndexOf('/', StringComparison.Ordinal);
        if (slash < 0) throw new FormatException($"'{text}' is not a view id");
        return new ViewId(ParseRingId(text[2..slash]), ParseRingId(text[(slash + 1)..]));
    }

    private static List<ViewMember> ReadMembers(JsonElement view) =>
        [
            .. view.GetProperty("members")
                .EnumerateArray()
                .Select(member => new ViewMember(new NodeId(member.GetProperty("node").GetUInt16()), ReadIncarnation(member))),
        ];

    private static ulong ReadIncarnation(JsonElement element)
    {
        var text = element.GetProperty("boot").GetString()!;
        return ulong.Parse(text.Length > 16 ? text[^16..] : text, NumberStyles.HexNumber, CultureInfo.InvariantCulture);
    }

    private static ulong ReadHash(JsonElement element) =>
        ulong.Parse(element.GetProperty("sha256").GetString()!, NumberStyles.HexNumber, CultureInfo.InvariantCulture);

    private static IEnumerable<JsonElement> Parse(IEnumerable<string> lines)
    {
        foreach (var line in lines)
        {
            if (line.Length == 0) continue;
            using var document = JsonDocument.Parse(line);
            yield return document.RootElement.Clone();
        }
    }
}
