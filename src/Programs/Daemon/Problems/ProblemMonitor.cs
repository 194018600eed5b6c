using Membership.Daemon.Reports;
using Membership.Daemon.Ring;
using Membership.Daemon.Views;
using Membership.Grpc.Server;
using Microsoft.AspNetCore.Routing;

namespace Membership.Daemon.Problems;

/// <summary>Keeps the problem list up to date and paces the exchange of the members' reports.</summary>
/// <remarks>
/// The detectors run within a second of a change, and otherwise only occasionally, so that an idle daemon uses almost no CPU. A large
/// cluster runs them less often, because every member merges the reports of all others, and a disturbance changes all reports at once.
/// </remarks>
/// <param name="host">Runs work on the ring thread.</param>
/// <param name="registry">The problem list to update.</param>
/// <param name="collectFacts">Collects the current facts.</param>
/// <param name="time">The clock that schedules the checks.</param>
/// <param name="getLocalStateHash">
/// Returns a hash of local state; a new value triggers an immediate evaluation. If null, local state is not polled.
/// </param>
internal sealed class ProblemMonitor(
    RingHost host,
    ProblemRegistry registry,
    MemberReports reports,
    Func<CancellationToken, Task<ProblemFacts>> collectFacts,
    TimeProvider time,
    Func<int>? getLocalStateHash = null) : IDaemonModule
{
    private static readonly TimeSpan TickInterval = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The number of ticks between unconditional evaluations. They are needed because clocks and certificates send no change notifications.
    /// </summary>
    private const int TicksPerForcedEvaluation = 20;

    /// <summary>Two evaluations are at least one tick apart for each this many nodes.</summary>
    private const int NodesPerTick = 8;

    private readonly NextFailureForecaster _forecaster = new(host, time);

    /// <summary>Logs key mismatches. If null, they are only listed.</summary>
    public WrongKeyLog? WrongKeys { get; init; }

    /// <summary>Returns the current ring snapshot, the problem list (most severe first) and the forecast for the next failure.</summary>
    /// <exception cref="RingStoppedException">The ring thread has ended.</exception>
    public async Task<StatusInputs> GetStatusAsync(CancellationToken cancellationToken)
    {
        var facts = await collectFacts(cancellationToken);
        var problems = registry.RebuildProblemList(ProblemDetectors.DetectAll(facts));
        return new StatusInputs(
            facts.Ring, facts.IsFresh, registry.ListMerged(),
            await _forecaster.GetForecastAsync(facts, problems, isRequested: true, cancellationToken))
        { DownServices = DownServices.Find(facts, problems) };
    }

    /// <summary>Returns the current problems with a separate note for each node, as metrics and health checks need them.</summary>
    /// <exception cref="RingStoppedException">The ring thread has ended.</exception>
    public async Task<IReadOnlyList<V1.Problem>> GetUnmergedProblemsAsync(CancellationToken cancellationToken) =>
        registry.RebuildProblemList(ProblemDetectors.DetectAll(await collectFacts(cancellationToken)));

    void IDaemonModule.MapServices(IEndpointRouteBuilder services) => services.MapGrpcService(new ProblemApi(registry));

    IEnumerable<Task> IDaemonModule.Start(CancellationToken cancellationToken) => [RunAsync(cancellationToken)];

    /// <summary>Runs until cancelled, or until the ring thread has ended.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var timer = new HousekeepingTimer(TickInterval, time);
        try
        {
            var (lastHash, earliestTick) = (0, 0);
            for (var tick = 0; ; tick++)
            {
                if (getLocalStateHash?.Invoke() is { } hash && hash != lastHash)
                {
                    lastHash = hash;
                    registry.NotifyChanged();
                }

                if (tick < earliestTick) await ExchangeUrgentReportsAsync(cancellationToken);
                else if (registry.ConsumeChangeFlag() || tick % TicksPerForcedEvaluation == 0)
                {
                    var facts = await collectFacts(cancellationToken);
                    await EvaluateAsync(facts, cancellationToken);
                    earliestTick = tick + ((facts.Configuration.Nodes.Count + NodesPerTick - 1) / NodesPerTick);
                }

                await timer.WaitForNextTickAsync(cancellationToken);
            }
        }
        catch (Exception exception) when (exception is OperationCanceledException or RingStoppedException)
        {
            // The daemon is stopping.
        }
    }

    private async Task EvaluateAsync(ProblemFacts facts, CancellationToken cancellationToken)
    {
        var detected = ProblemDetectors.DetectAll(facts);
        WrongKeys?.OnProblemsDetected(detected);
        var problems = registry.RebuildProblemList(detected);
        await ReportAsync(facts, detected, cancellationToken);
        reports.CompleteExchange();
        await _forecaster.GetForecastAsync(facts, problems, isRequested: false, cancellationToken);
    }

    /// <summary>The other parts of the reports must not wait for an evaluation.</summary>
    private async Task ExchangeUrgentReportsAsync(CancellationToken cancellationToken)
    {
        if (reports.IsDue)
        {
            var facts = await collectFacts(cancellationToken);
            await ReportAsync(facts, ProblemDetectors.DetectAll(facts), cancellationToken);
        }

        reports.CompleteExchange();
    }

    private Task ReportAsync(ProblemFacts facts, IEnumerable<Problem> detected, CancellationToken cancellationToken)
    {
        registry.Publish(detected);
        return reports.SendAsync(host, facts.Quorum is { OutdatedMembers.Count: 0, RefusedMembers.Count: 0 }, cancellationToken);
    }
}
