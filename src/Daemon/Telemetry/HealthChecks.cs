using System.Globalization;
using Membership.Daemon.Problems;
using Membership.Daemon.Views;
using Membership.Grpc.Server.Services;

namespace Membership.Daemon.Telemetry;

/// <summary>What one check found.</summary>
/// <param name="Name">See <see cref="HealthNames"/>.</param>
/// <param name="IsHealthy">Nothing to do.</param>
/// <param name="Detail">One sentence.</param>
internal sealed record HealthCheck(string Name, bool IsHealthy, string Detail);

/// <summary>Liveness and readiness, and what the list of problems says by the names that others ask for. Pure.</summary>
internal static class HealthChecks
{
    /// <summary>Sentences that a check says at most.</summary>
    private const int DetailsMax = 4;

    /// <summary>The ring thread answers; nothing about the cluster.</summary>
    public static HealthCheck Live(TelemetrySnapshot? snapshot) => snapshot is { IsFresh: true }
        ? new HealthCheck(HealthNames.Live, true, "the process and its ring thread respond")
        : new HealthCheck(HealthNames.Live, false, string.Create(CultureInfo.InvariantCulture,
            $"the ring thread has not answered within {StatusSource<RingSample>.WaitMax.TotalSeconds} s: look for what stops it (load, swapping, a debugger)"));

    /// <summary>A view is installed and the ring thread answers.</summary>
    /// <param name="snapshot">Null while the ring thread has never answered.</param>
    /// <param name="wantsQuorum">This side must be quorate, too.</param>
    public static HealthCheck Ready(TelemetrySnapshot? snapshot, bool wantsQuorum)
    {
        if (Live(snapshot) is { IsHealthy: false } dead) return dead with { Name = HealthNames.Ready };
        if (!snapshot!.Ring.HasView) return new HealthCheck(HealthNames.Ready, false, "no view is installed yet");   // not null: it is live
        return wantsQuorum && !snapshot.Ring.Quorum.IsQuorate
            ? new HealthCheck(HealthNames.Ready, false, $"not quorate: {snapshot.Ring.Quorum.Reason}")
            : new HealthCheck(HealthNames.Ready, true, "a view is installed");
    }

    /// <summary>The named checks: each is well while the list has no problem of these kinds that this node notices and nobody has hidden.</summary>
    private static readonly (string Name, string Well, ProblemKind[] Kinds)[] Judged =
    [
        (HealthNames.Quorum, "this side is quorate", [ProblemKind.NoQuorum]),
        (HealthNames.Witness, "the witness is there for this node, or there is none", [ProblemKind.Witness]),
        (HealthNames.Links, "every node is heard on every link", [ProblemKind.LinkDown, ProblemKind.NodeLost, ProblemKind.NodeFrozen, ProblemKind.NodeDeaf, ProblemKind.NodeUnheard, ProblemKind.NodeTwins, ProblemKind.WrongKey]),
        (HealthNames.Disk, "the state directory has room", [ProblemKind.DiskFull, ProblemKind.DiskLow, ProblemKind.DiskFailing]),
        (HealthNames.ClockStall, "the ring thread was scheduled whenever it was due", [ProblemKind.Stalls]),
        (HealthNames.KeysExpiring, "no certificate ends soon", [ProblemKind.Certificate]),
        (HealthNames.ClientsSlow, "no client had to be cut off", [ProblemKind.ClientSlow]),
        (HealthNames.Services, "every service runs that should", [ProblemKind.ResourceDown, ProblemKind.ResourceUnknown, ProblemKind.ResourceElsewhere]),
    ];

    /// <summary>Every name there is.</summary>
    public static IReadOnlyList<string> Names { get; } = [HealthNames.Live, HealthNames.Ready, HealthNames.Ring, .. Judged.Select(static check => check.Name)];

    /// <summary>One of <see cref="Names"/>, or readyz for the empty name. What cannot be known is unhealthy.</summary>
    public static HealthCheck Find(TelemetrySnapshot? snapshot, string name) => name switch
    {
        HealthNames.Live => Live(snapshot),
        HealthNames.Ready or HealthNames.Whole => Ready(snapshot, wantsQuorum: false),
        _ => All(snapshot).FirstOrDefault(check => check.Name == name) ?? Live(null) with { Name = name },
    };

    /// <summary>Every named check.</summary>
    /// <param name="snapshot">Null if the ring thread has never answered.</param>
    /// <param name="showsReasons">Details may quote program output. Otherwise <see cref="Redaction"/> applies.</param>
    public static IReadOnlyList<HealthCheck> All(TelemetrySnapshot? snapshot, bool showsReasons = false) => snapshot is null
        ? [Live(null) with { Name = HealthNames.Ring }]
        : [Ring(snapshot), .. Judged.Select(check => Of(snapshot, check.Name, check.Well, check.Kinds, showsReasons))];

    private static HealthCheck Ring(TelemetrySnapshot snapshot) =>
        Live(snapshot) is { IsHealthy: false } dead ? dead with { Name = HealthNames.Ring }
        : new HealthCheck(HealthNames.Ring, snapshot.Ring.HasView, snapshot.Ring.HasView ? $"the ring is {snapshot.Ring.State.ToString().ToLowerInvariant()}" : "no view is installed yet");

    private static HealthCheck Of(TelemetrySnapshot snapshot, string name, string well, ProblemKind[] kinds, bool showsReasons)
    {
        var self = snapshot.Identity.Self.Id.Value;
        var found = snapshot.Problems.Where(problem => problem.HiddenMs == 0 && problem.ToldBy.Contains(self) && kinds.Any(kind => kind.Is(problem))).ToList();
        var details = found.Take(DetailsMax).Select(problem => (showsReasons ? problem : Redaction.Of(problem)).Text);
        return new HealthCheck(name, found.Count == 0, found.Count == 0 ? well : string.Join(' ', details));
    }
}
