namespace Membership.Daemon.Alerts.Incidents;

/// <summary>Names incidents. A receiver gets the beginning of an incident, each rise in its severity, and its end.</summary>
/// <remarks>
/// The failures and the outage of a service are one incident, and so are the loss and the absence of a node. Any other problem is an
/// incident of its own. A name has no time in it, so that all partitions, and a cluster that has lost its memory, use the same one.
/// </remarks>
internal static class Incident
{
    private const string ServicePrefix = "service:";
    private const string NodePrefix = "node:";

    private static readonly ProblemKind[] ServiceKinds =
    [
        ProblemKind.ResourceDown, ProblemKind.ResourceUnknown, ProblemKind.ResourceMoving, ProblemKind.ResourceFailures,
        ProblemKind.ResourceChecksFail, ProblemKind.HeldResourceFaulty,
    ];

    private static readonly ProblemKind[] NodeKinds = [ProblemKind.NodeLost, ProblemKind.NodeFrozen, ProblemKind.NodeNotAdmitted];

    public static string OfService(string name) => ServicePrefix + name;

    public static string OfNode(string name) => NodePrefix + name;

    public static string OfProblem(string id) =>
        Array.Exists(ServiceKinds, kind => kind.Matches(id)) ? OfService(ProblemKind.GetSubject(id))
        : Array.Exists(NodeKinds, kind => kind.Matches(id)) ? OfNode(ProblemKind.GetSubject(id))
        : id;

    /// <summary>An outage that the status shows with another one belongs to that one's incident.</summary>
    public static string OfProblem(V1.Problem problem) => OfProblem(problem.ShownWith.Length > 0 ? problem.ShownWith : problem.Id);

    public static bool IsOfService(string incident) => incident.StartsWith(ServicePrefix, StringComparison.Ordinal);

    public static bool IsOfNode(string incident) => incident.StartsWith(NodePrefix, StringComparison.Ordinal);

    /// <summary>Returns the name of the service or node, or the subject of the problem.</summary>
    public static string GetSubject(string incident) => ProblemKind.GetSubject(incident);

    /// <summary>Returns true if a time in another member's report can be converted to a date.</summary>
    public static bool IsDate(long unixMs) => unixMs >= 0 && unixMs <= DateTimeOffset.MaxValue.ToUnixTimeMilliseconds();
}
