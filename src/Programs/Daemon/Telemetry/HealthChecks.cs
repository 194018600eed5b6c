using System.Globalization;
using Membership.Daemon.Access;
using Membership.Daemon.Views;
using Membership.Grpc.Server.Services;
using Membership.Web;

namespace Membership.Daemon.Telemetry;

/// <summary>The result of one health check.</summary>
/// <param name="Name">The name of the check, from <see cref="HealthNames"/>.</param>
/// <param name="IsHealthy">True if the check passed and no action is needed.</param>
/// <param name="Detail">A short explanation of the result.</param>
internal sealed record HealthCheckOutcome(string Name, bool IsHealthy, string Detail);

/// <summary>
/// Evaluates liveness, readiness and the named health checks, which are derived from the problem list. Has no side effects.
/// </summary>
internal static class HealthChecks
{
    /// <summary>The maximum number of problem descriptions in the detail of one check.</summary>
    private const int ProblemsPerDetailMax = 4;

    /// <summary>Checks liveness, which requires only that the ring thread responds. The state of the cluster is not considered.</summary>
    public static HealthCheckOutcome CheckLiveness(TelemetrySnapshot? snapshot) => snapshot is { IsFresh: true }
        ? new HealthCheckOutcome(HealthNames.Live, true, "the process and its ring thread are responding")
        : new HealthCheckOutcome(HealthNames.Live, false, string.Create(CultureInfo.InvariantCulture,
            $"the ring thread did not respond within {RingSnapshotSource<RingTelemetrySnapshot>.QueryTimeout.TotalSeconds} s: "
            + $"check for high load, swapping or an attached debugger"));

    /// <summary>Checks readiness, which requires that the ring thread responds and a membership view is installed.</summary>
    /// <param name="snapshot">The telemetry snapshot, or null if the ring thread has never responded.</param>
    /// <param name="requiresQuorum">True if this node's partition must also have quorum.</param>
    public static HealthCheckOutcome CheckReadiness(TelemetrySnapshot? snapshot, bool requiresQuorum)
    {
        if (CheckLiveness(snapshot) is { IsHealthy: false } notLive) return notLive with { Name = HealthNames.Ready };
        // Liveness implies a snapshot.
        if (!snapshot!.Ring.HasView) return new HealthCheckOutcome(HealthNames.Ready, false, "no membership view is installed yet");
        return requiresQuorum && !snapshot.Ring.Quorum.IsQuorate
            ? new HealthCheckOutcome(HealthNames.Ready, false, $"not quorate: {snapshot.Ring.Quorum.Reason}")
            : new HealthCheckOutcome(HealthNames.Ready, true, "a membership view is installed");
    }

    /// <summary>
    /// The named checks. A check passes unless this node itself reports a problem of one of the listed kinds that no operator has hidden.
    /// </summary>
    private static readonly (string Name, string Well, ProblemKind[] Kinds)[] ProblemChecks =
    [
        (HealthNames.Quorum, "this partition has quorum", [ProblemKind.NoQuorum]),
        (HealthNames.Witness, "the witness is available to this node, or none is configured", [ProblemKind.Witness]),
        (HealthNames.Links, "all nodes are reachable on all links",
            [
                ProblemKind.LinkDown, ProblemKind.NodeLost, ProblemKind.NodeFrozen, ProblemKind.NodeReceivesNothing,
                ProblemKind.NodePairDisconnected, ProblemKind.DuplicateNodeId, ProblemKind.WrongKey, ProblemKind.Partition,
            ]),
        (HealthNames.Disk, "the state directory has enough free space",
            [ProblemKind.DiskFull, ProblemKind.DiskLow, ProblemKind.DiskFailing]),
        (HealthNames.ClockStall, "the ring thread has had no scheduling delays", [ProblemKind.RingThreadStalls]),
        (HealthNames.KeysExpiring, "no certificate expires soon", [ProblemKind.CertificateExpiring]),
        (HealthNames.ClientsSlow, "no client was disconnected for reading too slowly", [ProblemKind.ClientSlow]),
        (HealthNames.Services, "all services that should be running are running",
            [ProblemKind.ResourceDown, ProblemKind.ResourceUnknown, ProblemKind.AddressConflict]),
    ];

    /// <summary>The names of all health checks.</summary>
    public static IReadOnlyList<string> Names { get; } =
        [HealthNames.Live, HealthNames.Ready, HealthNames.Ring, .. ProblemChecks.Select(static check => check.Name)];

    /// <summary>
    /// Evaluates the check with a name from <see cref="Names"/>. The empty name means readyz. A check that cannot be evaluated is
    /// unhealthy.
    /// </summary>
    public static HealthCheckOutcome Evaluate(TelemetrySnapshot? snapshot, string name) => name switch
    {
        HealthNames.Live => CheckLiveness(snapshot),
        HealthNames.Ready or HealthNames.Whole => CheckReadiness(snapshot, requiresQuorum: false),
        _ => EvaluateAll(snapshot).FirstOrDefault(check => check.Name == name) ?? CheckLiveness(null) with { Name = name },
    };

    /// <summary>Evaluates all named health checks.</summary>
    /// <param name="snapshot">The telemetry snapshot, or null if the ring thread has never responded.</param>
    /// <param name="showsReasons">
    /// True if the details may give reasons, as for the role <c>read</c>. Otherwise they are filtered through <see cref="Redaction"/>.
    /// </param>
    public static IReadOnlyList<HealthCheckOutcome> EvaluateAll(TelemetrySnapshot? snapshot, bool showsReasons = false) => snapshot is null
        ? [CheckLiveness(null) with { Name = HealthNames.Ring }]
        :
        [
            CheckRing(snapshot),
            .. ProblemChecks.Select(check => CheckProblems(snapshot, check.Name, check.Well, check.Kinds, showsReasons)),
        ];

    private static HealthCheckOutcome CheckRing(TelemetrySnapshot snapshot) =>
        CheckLiveness(snapshot) is { IsHealthy: false } notLive ? notLive with { Name = HealthNames.Ring }
        : new HealthCheckOutcome(
            HealthNames.Ring, snapshot.Ring.HasView,
            snapshot.Ring.HasView
                ? $"the ring is {snapshot.Ring.State.ToString().ToLowerInvariant()}"
                : "no membership view is installed yet");

    private static HealthCheckOutcome CheckProblems(
        TelemetrySnapshot snapshot, string name, string healthyText, ProblemKind[] kinds, bool showsReasons)
    {
        var self = snapshot.Identity.Self.Id.Value;
        var found = snapshot.Problems
            .Where(problem => problem.HiddenMs == 0 && problem.ToldBy.Contains(self) && kinds.Any(kind => kind.Matches(problem.Id)))
            .ToList();
        var details = found.Take(ProblemsPerDetailMax)
            .Select(problem => Disclosure.Withhold((showsReasons ? problem : Redaction.Redact(problem)).Text));
        return new HealthCheckOutcome(name, found.Count == 0, found.Count == 0 ? healthyText : string.Join(' ', details));
    }
}
