using Membership.Configuration;
using Membership.V1;

namespace Membership.Daemon.Alerts.Incidents;

/// <summary>Follows the incidents that begin with an event, and withholds the further failures and moves of a failing service.</summary>
/// <remarks>
/// All members see these events in the same order, so each opens the episode by itself, under the key of its first event. One member
/// declares the end. Deterministic and not thread-safe.
/// </remarks>
internal sealed class EventEpisodes
{
    /// <summary>How long a service must run if nobody waits for the news. Its first failures do not show how often it fails.</summary>
    private static readonly TimeSpan PatientRecoveryTime = TimeSpan.FromMinutes(5);

    private readonly SortedDictionary<string, OpenEpisode> _open = new(StringComparer.Ordinal);
    private readonly Queue<EventEpisode> _ended = [];
    private IncidentFacts _facts = IncidentFacts.None;
    private bool _isQuorate;

    public IEnumerable<EventEpisode> All => Open.Concat(_ended);

    public IEnumerable<EventEpisode> Open => _open.Values.Select(static each => each.Record.Clone());

    public HashSet<string> OpenIncidents => [.. _open.Keys];

    /// <summary>The latest event of each open episode, even if withheld. What an isolated node saw is over when it rejoins.</summary>
    public IEnumerable<AlertEvent> Ongoing =>
        from open in _open.Values
        where !open.Record.WithoutQuorum || !_isQuorate || !_facts.Members.Contains(open.Latest.About)
        select open.Latest;

    /// <summary>The services whose last move is withheld.</summary>
    public HashSet<string> Withheld =>
        [.. from open in _open.Values from move in open.Record.Moves where move.IsWithheld select move.Resource];

    /// <summary>Advances the timers. Without quorum, nothing is known to have recovered.</summary>
    public void Observe(TimeSpan step, AlertInputs inputs)
    {
        (_facts, _isQuorate) = (inputs.Facts, inputs.IsQuorate);
        foreach (var (incident, open) in _open.Where(_ => inputs.IsQuorate))
        {
            var name = Incident.GetSubject(incident);
            open.CalmFor = Incident.IsOfNode(incident) && _facts.Absent.Contains(name) ? TimeSpan.Zero : open.CalmFor + step;
        }
    }

    /// <summary>Returns the event as the receivers get it, or null if it only updates an episode.</summary>
    public AlertEvent? Admit(AlertEvent alert) => alert.Kind switch
    {
        AlertKinds.ResourceFailed => AdmitFailure(alert with { Incident = Incident.OfService(alert.About) }),
        AlertKinds.ResourceMoved => AdmitMove(alert),
        AlertKinds.NodeLost or AlertKinds.NodeFenced => Update(alert with { Incident = Incident.OfNode(alert.About) }),
        _ => alert,
    };

    /// <summary>Ends the episodes of the services and nodes that have recovered. Only one member calls this.</summary>
    /// <param name="unsettled">The incidents that still have a problem.</param>
    /// <param name="critical">The incidents that were announced as critical.</param>
    public List<AlertEvent> Declare(DateTimeOffset clock, IReadOnlySet<string> unsettled, IReadOnlySet<string> critical) => Merge(
    [
        .. from each in _open
           where !unsettled.Contains(each.Key) && HasRecovered(each.Value, critical.Contains(each.Key))
           select new EventEpisode(each.Value.Record) { EndedUnixMs = clock.ToUnixTimeMilliseconds() },
    ]);

    /// <summary>Adopts a member's episodes, and returns the events for those that have ended.</summary>
    public List<AlertEvent> Merge(IEnumerable<EventEpisode> reported)
    {
        List<AlertEvent> events = [];
        foreach (var episode in reported.Where(IsValid).Where(each => !HasEnded(each)).OrderBy(static each => each.EndedUnixMs == 0))
        {
            var own = _open.GetValueOrDefault(episode.Incident);
            if (episode.EndedUnixMs != 0)
            {
                _ended.Enqueue(episode);
                if (own is null || own.Record.Key != episode.Key) continue;
                _open.Remove(episode.Incident);
                events.AddRange(CreateEnd(episode));
            }
            else if (own is not null) own.Adopt(episode);
            else if (_open.Count < ProblemEpisodes.OpenMax) _open[episode.Incident] = new OpenEpisode(episode.Clone(), Restate(episode));
        }

        while (_ended.Count > ProblemEpisodes.EndedMax) _ended.Dequeue();
        return events;
    }

    public bool HasEnded(EventEpisode episode) => _ended.Any(each => (each.Incident, each.Key) == (episode.Incident, episode.Key));

    private static bool IsValid(EventEpisode episode) =>
        Incident.IsDate(episode.BeganUnixMs) && Incident.IsDate(episode.EndedUnixMs)
        && episode.Moves.All(static move => Incident.IsDate(move.UnixMs));

    private static AlertEvent Restate(EventEpisode episode) => new(
        episode.Kind, episode.Key, DateTimeOffset.FromUnixTimeMilliseconds(episode.BeganUnixMs), Incident.GetSubject(episode.Incident),
        episode.Text)
    { Incident = episode.Incident };

    /// <summary>Returns the end of an episode, followed by the moves that it has withheld, unless they are out of date.</summary>
    private IEnumerable<AlertEvent> CreateEnd(EventEpisode episode)
    {
        var name = Incident.GetSubject(episode.Incident);
        var node = Incident.IsOfService(episode.Incident) ? _facts.FindRunningNode(name) : null;
        var text = Incident.IsOfNode(episode.Incident) ? $"{name} {(_facts.Members.Contains(name) ? "is back" : "was removed")}"
            : node is null ? $"{name} no longer fails, because it is stopped or removed"
            : $"{name} has recovered on {node}";
        var at = DateTimeOffset.FromUnixTimeMilliseconds(episode.EndedUnixMs);
        yield return new AlertEvent(AlertKinds.IncidentEnded, $"{episode.Incident} {episode.Key}", at, name, text)
        {
            Detail = episode.FailureCount > 1 ? $"It failed at least {episode.FailureCount} times." : "",
            Node = node,
            Incident = episode.Incident,
        };
        foreach (var move in episode.Moves)
        {
            if (!move.IsWithheld || !_facts.Services.ContainsKey(move.Resource)) continue;
            if ((_facts.FindRunningNode(move.Resource) ?? move.Node) != move.Node) continue;
            var moved = AlertEvent.CreateMove(
                move.Key, DateTimeOffset.FromUnixTimeMilliseconds(move.UnixMs), move.Resource, move.FromNode, move.Node);
            yield return moved with { Detail = $"the last move while {name} was failing", Incident = episode.Incident };
        }
    }

    private AlertEvent Update(AlertEvent alert)
    {
        var incident = alert.Incident ?? throw new ArgumentException("the event belongs to no incident", nameof(alert));
        if (_open.TryGetValue(incident, out var open)) (open.Latest, open.CalmFor) = (alert, TimeSpan.Zero);
        else if (_open.Count < ProblemEpisodes.OpenMax)
        {
            var record = new EventEpisode { Incident = incident, Kind = alert.Kind, Key = alert.Key, Text = alert.Text };
            (record.BeganUnixMs, record.WithoutQuorum) = (alert.At.ToUnixTimeMilliseconds(), !_isQuorate);
            _open[incident] = new OpenEpisode(record, alert);
        }

        return alert;
    }

    private AlertEvent? AdmitFailure(AlertEvent failure)
    {
        if (!_open.TryGetValue(Update(failure).Incident ?? "", out var open)) return failure;
        var record = open.Record;
        if (record.LastFailureKey != failure.Key)   // another member's report may have come first
        {
            (record.FailureCount, record.LastFailureKey) = (record.FailureCount + 1, failure.Key);
            var longestRun = _facts.Records.GetValueOrDefault(failure.About)?.LongestRun ?? TimeSpan.Zero;
            record.LongestRunMs = Math.Max(record.LongestRunMs, (long)longestRun.TotalMilliseconds);
        }

        return record.Key == failure.Key ? failure : null;
    }

    /// <summary>While a critical member of its group keeps failing, only a first move is sent, and those with another cause.</summary>
    private AlertEvent? AdmitMove(AlertEvent alert)
    {
        var group = _facts.GetGroup(alert.About);
        var episodes = _open.Values.Select(static each => each.Record)
            .Where(each => Incident.IsOfService(each.Incident) && CanMove(Incident.GetSubject(each.Incident), group)).ToList();
        if (episodes.Count == 0 || alert is not { From: { } from, Node: { } node }) return alert;
        var episode = episodes.Find(each => each.Moves.Any(move => move.Resource == alert.About)) ?? episodes[0];
        var last = episode.Moves.FirstOrDefault(move => move.Resource == alert.About);

        // An outage that began with a failure keeps that cause, even if an operator or the loss of a node decides where it ends.
        var orderedTo = _facts.Services.GetValueOrDefault(alert.About)?.MovedTo == node ? node : last?.OrderedTo ?? "";
        var keepsFailing = episodes.Exists(static each => each.FailureCount > 1);
        var isWithheld = keepsFailing && last is not null && (last.Key != alert.Key || last.IsWithheld) && !alert.HasOutsideCause
            && orderedTo == last.OrderedTo && !_facts.Absent.Contains(from) && !_facts.Standby.Contains(from);
        if (last is not null) episode.Moves.Remove(last);
        episode.Moves.Add(new EpisodeMove
        {
            Resource = alert.About,
            Key = alert.Key,
            UnixMs = alert.At.ToUnixTimeMilliseconds(),
            FromNode = from,
            Node = node,
            IsWithheld = isWithheld,
            OrderedTo = orderedTo,
        });
        return isWithheld ? null : alert with { Incident = episode.Incident };
    }

    private bool CanMove(string service, string group) =>
        _facts.GetGroup(service) == group && _facts.Services.GetValueOrDefault(service) is not { FailsAlone: true };

    private bool HasRecovered(OpenEpisode open, bool wasCritical)
    {
        if (open.CalmFor < ProblemEpisodes.SettleTime) return false;
        var (incident, name) = (open.Record.Incident, Incident.GetSubject(open.Record.Incident));
        if (!Incident.IsOfService(incident) || _facts.Records.GetValueOrDefault(name) is not { } service) return true;
        if (!service.IsRunning) return service.StoppedFor >= ProblemEpisodes.SettleTime;
        var isAwaited = wasCritical || open.Record.Moves.Any(static move => move.IsWithheld);
        return service.HasOutlasted(TimeSpan.FromMilliseconds(Math.Clamp(open.Record.LongestRunMs, 0, int.MaxValue)))
            && (isAwaited || service.Uptime >= PatientRecoveryTime);
    }

    private sealed class OpenEpisode(EventEpisode record, AlertEvent latest)
    {
        public EventEpisode Record { get; private set; } = record;

        public AlertEvent Latest { get; set; } = latest;

        /// <summary>The time with quorum since the last failure, or since the node's return.</summary>
        public TimeSpan CalmFor { get; set; }

        /// <summary>Members that were apart may have opened the incident with different events, and one may have seen more.</summary>
        public void Adopt(EventEpisode other)
        {
            var key = string.CompareOrdinal(other.Key, Record.Key) < 0 ? other.Key : Record.Key;
            if (other.FailureCount > Record.FailureCount) Record = other.Clone();
            Record.Key = key;
        }
    }
}
