using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;
using Membership.Simulation.Runs;
using Membership.Virtual;
using static Membership.Simulation.Runs.SimulationRun;

namespace Membership.Simulation.Workloads;

/// <summary>
/// Reads the outlooks that the hosts would show to an operator, and checks that their deadlines hold and that none asks for an operator
/// needlessly (I116).
/// </summary>
internal sealed class ReportedOutlooks(SimulationRun run)
{
    /// <summary>A new fault stops the ring until it is detected, and no deadline can foresee that.</summary>
    private const long DetectionTime = 8 * Second;

    /// <summary>The cluster learns of a change to the power of an absent host only at its next query.</summary>
    private const long QueryIntervalMax = 65 * Second;

    /// <summary>By host and resource: since when the host has asked for an operator.</summary>
    private readonly Dictionary<(SimulatedHost Host, string? Name), (long Since, Outlook Outlook)> _requests = [];

    private readonly Dictionary<SimulatedHost, PowerStatus> _power = [];
    private long _lastFaultAt;
    private long _powerKnownAt;

    public void OnFault()
    {
        _lastFaultAt = run.World.Now;
        _requests.Clear();
    }

    /// <summary>Returns the outlook of a resource on a host, which is that of quorum if the host has none.</summary>
    public Outlook? Find(SimulatedHost host, string name) =>
        List(host).FirstOrDefault(each => each.Name is null || each.Name == name).Outlook;

    public void Check()
    {
        foreach (var host in run.Hosts) ObservePower(host);
        if (run.World.Now - _lastFaultAt < DetectionTime) return;
        foreach (var host in run.Hosts.Where(static host => !host.IsLeaving))
        {
            foreach (var (name, outlook) in List(host))
            {
                if (outlook is Outlook.Until until && until.Deadline < host.LocalTime)
                    throw new InvariantViolationException(
                        "I116", $"on node {host.Id}, {name ?? "quorum"} has missed the deadline of {until.Wait}");
                if (run.World.Now < _powerKnownAt) continue;
                if (outlook is Outlook.Needs) _requests.TryAdd((host, name), (run.World.Now, outlook));
                else if (_requests.Remove((host, name), out var request) && run.World.Now - request.Since > DetectionTime)
                    throw new InvariantViolationException(
                        "I116", $"node {host.Id} has advised {request.Outlook.Remedies[^1].Kind} for {name ?? "quorum"}, but then gone on without it");
            }
        }
    }

    private void ObservePower(SimulatedHost host)
    {
        if (_power.GetValueOrDefault(host, PowerStatus.On) == host.PowerStatus) return;
        _power[host] = host.PowerStatus;
        if (run.Hosts.Any(other => other.Node?.Quorum.View?.Members.All(member => member.Node != host.Id) == true))
            _powerKnownAt = run.World.Now + QueryIntervalMax;
    }

    private IEnumerable<(string? Name, Outlook Outlook)> List(SimulatedHost host)
    {
        // The clock of a simulated host does not begin with its daemon, as the deadline of the first view assumes.
        if (host.Node is not { Quorum.View: not null } node) return [];
        if (node.Resources.IsPrimary) return node.Resources.Resources.Select(static each => ((string?)each.Spec.Name, each.Outlook));
        var votesBy = run.Witness?.GetTimeToVote(host.NodeIndex) is { } left ? host.LocalTime + left : (Instant?)null;
        return node.Quorum.IsQuorate
            ? [(null, QuorumOutlook.AwaitDecision(node.Quorum, node.Resources.ViewEndedAt))]
            : [(null, QuorumOutlook.Find(node.Quorum, votesBy, host.LocalTime))];
    }
}
