using Membership.Configuration;
using Membership.V1;

namespace Membership.Daemon.Alerts.Incidents;

/// <summary>Joins the two kinds of episodes into incidents, and yields the events for the receivers. Deterministic.</summary>
internal sealed class IncidentTracker
{
    /// <summary>The longest time that one observation counts for. Nothing is known about a pause of this process.</summary>
    private static readonly TimeSpan StepMax = TimeSpan.FromSeconds(5);

    /// <summary>How long after its start a daemon with quorum knows which incidents still exist.</summary>
    private static readonly TimeSpan StartTime = ProblemEpisodes.SettleTime * 2;

    private readonly ProblemEpisodes _problems = new();
    private readonly EventEpisodes _events = new();
    private readonly AnnouncedPlacements _placements = new();
    private readonly List<ProblemEpisode> _storedProblems = [];
    private readonly List<EventEpisode> _storedEvents = [];
    private TimeSpan? _observedAt;
    private TimeSpan _quorateFor;

    /// <summary>The events that describe the open incidents as they are now.</summary>
    public IEnumerable<AlertEvent> Open => _events.Ongoing.Concat(_problems.Ongoing.Select(_problems.CreateEvent));

    /// <summary>Advances the timers, and returns those of the observed events that the receivers get.</summary>
    public List<AlertEvent> Observe(AlertInputs inputs)
    {
        var step = TimeSpan.FromTicks(Math.Min((inputs.Now - (_observedAt ?? inputs.Now)).Ticks, StepMax.Ticks));
        (_observedAt, _quorateFor) = (inputs.Now, _quorateFor + (inputs.IsQuorate ? step : TimeSpan.Zero));
        _storedProblems.AddRange(inputs.Stored?.Episodes ?? []);
        _storedEvents.AddRange(inputs.Stored?.EventEpisodes ?? []);
        _placements.Restore(inputs.Stored?.Placements ?? []);
        _problems.Observe(step, inputs);
        _events.Observe(step, inputs);
        var admitted = Admit(inputs.Events);
        foreach (var move in admitted.Where(static each => each.Kind == AlertKinds.ResourceMoved))
            _placements.OnAnnounced(move.About, move.Node ?? "");
        if (inputs.IsQuorate) _placements.Observe(step, inputs.Facts, _events.Withheld.Contains);
        if (inputs.IsQuorate && _quorateFor >= StartTime) _placements.ForgetRemoved(inputs.Facts);
        return admitted;
    }

    public List<AlertEvent> Admit(IReadOnlyList<AlertEvent> observed) => [.. observed.Select(_events.Admit).OfType<AlertEvent>()];

    /// <summary>Adopts a member's declarations, and returns the events for those that are new.</summary>
    public List<AlertEvent> Merge(AlertReport report) => [.. _events.Merge(report.EventEpisodes), .. _problems.Merge(report.Episodes)];

    /// <summary>Ends the episodes that began with an event. Call it first, so that the problems of an incident end with them.</summary>
    public List<AlertEvent> DeclareRecoveries(DateTimeOffset clock) => _events.Declare(
        clock, _problems.ListUnsettled(),
        _problems.Open.Where(static each => each.Level == ProblemLevel.Critical).Select(static each => each.Incident).ToHashSet());

    public List<AlertEvent> DeclareProblems(DateTimeOffset clock) => _problems.Declare(clock, _events.OpenIncidents);

    /// <inheritdoc cref="AnnouncedPlacements.TakeMoves"/>
    public List<AlertEvent> TakeMovesSinceStart(AlertInputs inputs) => _placements.TakeMoves(inputs.Clock, inputs.Facts);

    /// <summary>Ends the stored episodes that no member remembers, as after a power failure, unless they have begun again.</summary>
    public List<AlertEvent> EndForgotten(AlertInputs inputs)
    {
        if (_quorateFor < StartTime || !inputs.IsQuorate || _storedProblems.Count + _storedEvents.Count == 0) return [];
        var (open, unsettled, now) = (_events.OpenIncidents, _problems.ListUnsettled(), inputs.Clock);
        open.UnionWith(_problems.Open.Select(static each => each.Incident));
        unsettled.UnionWith(inputs.Facts.Absent.Select(Incident.OfNode));
        _storedEvents.RemoveAll(each => open.Contains(each.Incident) || _events.HasEnded(each));
        _storedProblems.RemoveAll(each => open.Contains(each.Incident)
            || _problems.All.Any(known => (known.Problem, known.BeganUnixMs) == (each.Problem, each.BeganUnixMs)));
        List<AlertEvent> events = [];
        foreach (var episode in _storedEvents.FindAll(each => !unsettled.Contains(each.Incident)))
        {
            _events.Merge([episode]);
            events.AddRange(_events.Merge([new EventEpisode(episode) { EndedUnixMs = now.ToUnixTimeMilliseconds() }]));
        }

        foreach (var episode in _storedProblems.FindAll(each => !unsettled.Contains(each.Incident)))
        {
            _problems.Merge([episode]);
            events.AddRange(_problems.Merge([new ProblemEpisode(episode) { EndedUnixMs = now.ToUnixTimeMilliseconds() }]));
        }

        _storedEvents.RemoveAll(each => !unsettled.Contains(each.Incident));
        _storedProblems.RemoveAll(each => !unsettled.Contains(each.Incident));
        return events;
    }

    /// <summary>Returns this node's knowledge, for the other members.</summary>
    /// <remarks>A member of release 0.3.0 reads <see cref="AlertReport.HasEventEpisodes"/>.</remarks>
    public AlertReport CreateReport() => new() { Episodes = { _problems.All }, EventEpisodes = { _events.All }, HasEventEpisodes = true };

    /// <summary>Returns the episodes whose end, and the placements whose change, the next daemon may have to report.</summary>
    public AlertReport ListUnended() => new()
    {
        Placements = { _placements.Nodes.ToDictionary() },
        Episodes = { _problems.Open.Concat(_storedProblems).DistinctBy(static each => (each.Problem, each.BeganUnixMs)) },
        EventEpisodes =
        {
            _events.Open.Concat(_storedEvents).DistinctBy(static each => each.Incident)
                .Select(static each => new EventEpisode { Incident = each.Incident, Key = each.Key, BeganUnixMs = each.BeganUnixMs }),
        },
    };
}
