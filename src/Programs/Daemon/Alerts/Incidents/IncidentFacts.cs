using Membership.Daemon.Timeline;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Membership.Requests;

namespace Membership.Daemon.Alerts.Incidents;

/// <summary>The placement of a service, as the alerts need it. All nodes are given by name.</summary>
/// <param name="Group">The head of its colocation group.</param>
/// <param name="Owner">The node on which it starts, runs or stops, or null.</param>
internal sealed record ServiceFacts(string Group, string? Owner)
{
    /// <summary>The node to which an operator has moved its group, or null.</summary>
    public string? MovedTo { get; init; }

    /// <summary>The nodes on which it has recently failed.</summary>
    public IReadOnlyList<string> FailedOn { get; init; } = [];

    /// <summary>It is not critical for its group, so its failures move nothing.</summary>
    public bool FailsAlone { get; init; }
}

/// <summary>The present state of the services and nodes, by name.</summary>
internal sealed record IncidentFacts(IReadOnlyDictionary<string, ServiceFacts> Services)
{
    public static IncidentFacts None { get; } = new(new Dictionary<string, ServiceFacts>());

    /// <summary>The timeline's record of each service, which alone tells whether it runs and has recovered.</summary>
    public IReadOnlyDictionary<string, ServiceRecord> Records { get; init; } = new Dictionary<string, ServiceRecord>();

    public IReadOnlyCollection<string> Members { get; init; } = [];

    /// <summary>The configured nodes that are not members.</summary>
    public IReadOnlyCollection<string> Absent { get; init; } = [];

    public IReadOnlyCollection<string> Standby { get; init; } = [];

    public static IncidentFacts From(FailoverState state, IReadOnlyList<QuorumMember> nodes, Func<NodeId, string> nameOf)
    {
        var groups = new ColocationGroups(state.Resources);
        return new IncidentFacts(state.Resources.ToDictionary(static each => each.Spec.Name, Describe))
        {
            Members = [.. from node in nodes where node.IsPresent select nameOf(node.Node)],
            Absent = [.. from node in nodes where !node.IsPresent select nameOf(node.Node)],
            Standby = [.. state.Standby.Select(nameOf)],
        };

        ServiceFacts Describe(ResourceStatus resource) =>
            new(groups.FindHead(resource).Spec.Name, NameOf(resource.Owner))
            {
                MovedTo = NameOf(groups.FindHead(resource).MovedTo),
                FailedOn = [.. resource.Failures.Select(failure => nameOf(failure.Key))],
                FailsAlone = groups.ListPathToHead(resource).Any(static each => each.Spec is { FailsAlone: true, With: not null }),
            };

        string? NameOf(NodeId? node) => node is { } id ? nameOf(id) : null;
    }

    /// <summary>Returns the node on which a service is running, or null.</summary>
    public string? FindRunningNode(string service) =>
        Records.GetValueOrDefault(service) is { IsRunning: true } ? Services.GetValueOrDefault(service)?.Owner : null;

    /// <summary>A service that is not known is a group of its own.</summary>
    public string GetGroup(string service) => Services.GetValueOrDefault(service)?.Group ?? service;
}
