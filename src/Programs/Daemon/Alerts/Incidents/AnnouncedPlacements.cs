namespace Membership.Daemon.Alerts.Incidents;

/// <summary>Remembers where the receivers believe each service to run, and finds the moves across a restart of all daemons.</summary>
/// <remarks>No member sees such a move happen, so the timeline makes no event of it. Deterministic and not thread-safe.</remarks>
internal sealed class AnnouncedPlacements
{
    /// <summary>The time within which the timeline reports a move that it has seen, and the other members' reports arrive.</summary>
    private static readonly TimeSpan ReportTime = TimeSpan.FromSeconds(10);

    private readonly Dictionary<string, string> _nodes = [];

    /// <summary>The services whose node is still the stored one, with the time for which they have run since this daemon started.</summary>
    private readonly Dictionary<string, TimeSpan> _unchecked = [];

    public IReadOnlyDictionary<string, string> Nodes => _nodes;

    public void Restore(IEnumerable<KeyValuePair<string, string>> stored)
    {
        foreach (var (service, node) in stored) (_nodes[service], _unchecked[service]) = (node, TimeSpan.Zero);
    }

    public void OnAnnounced(string service, string node)
    {
        _nodes[service] = node;
        _unchecked.Remove(service);
    }

    /// <param name="isWithheld">Returns true for a service whose last move the receivers have yet to get.</param>
    public void Observe(TimeSpan step, IncidentFacts facts, Func<string, bool> isWithheld)
    {
        foreach (var service in facts.Services.Keys)
        {
            if (facts.FindRunningNode(service) is not { } node) continue;
            if (_unchecked.TryGetValue(service, out var time)) _unchecked[service] = time + step;
            else if (!isWithheld(service)) _nodes[service] = node;
        }
    }

    public void ForgetRemoved(IncidentFacts facts)
    {
        foreach (var service in _nodes.Keys.Where(each => !facts.Services.ContainsKey(each)).ToList())
        {
            _nodes.Remove(service);
            _unchecked.Remove(service);
        }
    }

    /// <summary>Returns the moves since the stored state. They are news only if no daemon has run longer than this one.</summary>
    public List<AlertEvent> TakeMoves(DateTimeOffset clock, IncidentFacts facts)
    {
        List<AlertEvent> moves = [];
        foreach (var service in _unchecked.Where(static each => each.Value >= ReportTime).Select(static each => each.Key).Order().ToList())
        {
            if (facts.FindRunningNode(service) is not { } node) continue;
            if (node != _nodes[service])
            {
                var move = AlertEvent.CreateMove($"{service} {clock:O} restart", clock, service, _nodes[service], node);
                moves.Add(move with { Detail = "all nodes have restarted" });
            }

            OnAnnounced(service, node);
        }

        return moves;
    }
}
