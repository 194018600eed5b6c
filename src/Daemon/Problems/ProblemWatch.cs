using Membership.Daemon.Ring;
using Membership.Daemon.Views;
using Membership.Grpc.Server;
using Microsoft.AspNetCore.Routing;

namespace Membership.Daemon.Problems;

/// <summary>Keeps the problem list up to date and reports locally observed problems to the other members.</summary>
/// <remarks>The detectors run within a second of a change, and otherwise only occasionally, so that an idle daemon uses almost no CPU.</remarks>
/// <param name="host">Runs work on the ring thread.</param>
/// <param name="book">The problem list to update.</param>
/// <param name="look">Collects the current facts.</param>
/// <param name="time">The clock that schedules the checks.</param>
/// <param name="file">Persists the hidden problems. If null, they are not persisted.</param>
/// <param name="pulse">Returns a hash of local state; a new value triggers an immediate evaluation. If null, local state is not polled.</param>
internal sealed class ProblemWatch(RingHost host, ProblemBook book, Func<CancellationToken, Task<ProblemFacts>> look, TimeProvider time, HiddenFile? file = null, Func<int>? pulse = null) : IAbility
{
    private static readonly TimeSpan Pace = TimeSpan.FromSeconds(1);

    /// <summary>The number of ticks between unconditional evaluations. They are needed because clocks and certificates send no change notifications.</summary>
    private const int IdleTicks = 20;

    private readonly NextFailure _next = new(host, time);

    /// <summary>Returns the current ring snapshot, the problem list (most severe first) and the forecast for the next failure.</summary>
    /// <exception cref="RingStoppedException">The ring thread has ended.</exception>
    public async Task<StatusLook> LookAsync(CancellationToken cancellationToken)
    {
        var facts = await look(cancellationToken);
        var problems = book.Update(Judges.All(facts));
        return new StatusLook(facts.Ring, facts.IsFresh, problems, await _next.OfAsync(facts, WhoCannotWrite(problems), mayTakeLong: false, cancellationToken));
    }

    void IAbility.Serve(IEndpointRouteBuilder services) => services.MapGrpcService(new ProblemApi(book));

    IEnumerable<Task> IAbility.Start(CancellationToken cancellationToken) => [RunAsync(cancellationToken)];

    /// <summary>Runs until cancelled, or until the ring thread has ended.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        using var pace = new PeriodicTimer(Pace, time);
        try
        {
            var felt = 0;
            for (var tick = 0; ; tick++)
            {
                if (pulse?.Invoke() is { } now && now != felt)
                {
                    felt = now;
                    book.Changed();
                }

                if (book.TakeChange() || tick % IdleTicks == 0) await JudgeAsync(cancellationToken);
                await pace.WaitForNextTickAsync(cancellationToken);
            }
        }
        catch (Exception ends) when (ends is OperationCanceledException or RingStoppedException)
        {
            // The daemon is stopping.
        }
    }

    private async Task JudgeAsync(CancellationToken cancellationToken)
    {
        var facts = await look(cancellationToken);
        var judged = Judges.All(facts);
        var problems = book.Update(judged);
        if (book.Report(judged) is { } report && !await host.ActAsync(loop => loop.Node.Report(loop.Now, report, loop), cancellationToken)) book.TellAgain(isSoon: facts.Quorum is { RulesNumber: > 0 });
        file?.Keep(book.Hidden);
        await _next.OfAsync(facts, WhoCannotWrite(problems), mayTakeLong: true, cancellationToken);
    }

    private static HashSet<string> WhoCannotWrite(IEnumerable<V1.Problem> problems) => [.. problems.Where(ProblemKind.DiskFull.Is).Select(static problem => problem.About)];
}
