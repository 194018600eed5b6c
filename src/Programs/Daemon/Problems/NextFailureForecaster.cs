using System.Diagnostics;
using Membership.Daemon.Ring;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Problems;

/// <summary>Describes in one sentence what the next node failure would cost.</summary>
/// <remarks>
/// It simulates the loss of every member with the real quorum and placement logic, on a copy of the state. The ring thread only makes the
/// copy. A large cluster is simulated only when a client asks, because that costs more than the view change itself.
/// </remarks>
/// <param name="host">Runs work on the ring thread.</param>
/// <param name="time">The clock used to throttle recomputation.</param>
internal sealed class NextFailureForecaster(RingHost host, TimeProvider time)
{
    /// <summary>
    /// After a slow computation, the next one waits this many times its duration. Otherwise 64 nodes that start 500 services would keep a
    /// CPU busy.
    /// </summary>
    private const int CooldownFactor = 20;

    /// <summary>
    /// The product of members and resources up to which the forecast is never throttled. It then takes milliseconds, and a slow run only
    /// shows that the host was busy.
    /// </summary>
    private const int UnthrottledSizeMax = 128;

    private const int NamedOutagesMax = 4;

    /// <summary>A computation that takes longer than this is followed by a cooldown.</summary>
    private static readonly TimeSpan SlowComputation = TimeSpan.FromMilliseconds(50);

    /// <summary>The longest time that a request waits. The computation then continues for the next request.</summary>
    private static readonly TimeSpan RequestWaitMax = TimeSpan.FromSeconds(1);

    private int _isBusy;
    private volatile CachedForecast? _cachedForecast;
    private long _finishedAt;
    private TimeSpan _lastDuration;

    /// <summary>A cached forecast and the inputs that it was computed from.</summary>
    private sealed record CachedForecast(
        QuorumState Quorum, ulong Revision, int NotReadyCount, string FailingNodes, string WitnessGrantees, string? Outages, string Text);

    /// <summary>Returns the forecast for the given facts.</summary>
    /// <remarks>
    /// In a large cluster, returns an empty string until the computation has finished. During a cooldown, returns the previous forecast
    /// unless the quorum state or the readiness of the nodes has changed.
    /// </remarks>
    /// <param name="facts">The current state of the node and the cluster.</param>
    /// <param name="problems">The current problems, one for each id.</param>
    /// <param name="isRequested">True if a client is waiting for the result.</param>
    /// <param name="cancellationToken">Cancels the wait for the ring thread.</param>
    public async Task<string> GetForecastAsync(
        ProblemFacts facts, IReadOnlyList<V1.Problem> problems, bool isRequested, CancellationToken cancellationToken)
    {
        if (facts.AwaitsMatchingResources) return "The cluster has no active resources yet, so it protects no service.";
        var last = _cachedForecast;
        if (facts.Quorum is not { View: not null } quorum || !facts.IsFresh) return last?.Text ?? "";
        var resources = facts.Resources?.State.Resources ?? [];
        var notReadyCount = resources.Sum(static resource => resource.NotReady.Count);
        var diskFullNodes = problems.Where(static problem => ProblemKind.DiskFull.Matches(problem.Id))
            .Select(static problem => problem.About).ToHashSet();
        var byDoubt = problems.Where(OutageProblems.IsOutage)
            .ToLookup(static problem => ProblemKind.ResourceUnknown.Matches(problem.Id), static problem => problem.About);
        var notServing = byDoubt[false].ToHashSet();
        var outages = DescribeOutages(SelectReached(resources, notServing))
            ?? DescribeOutages(SelectReached(resources, [.. byDoubt[true]]), isCertain: false);
        var fallback = last?.Quorum == quorum && last.NotReadyCount == notReadyCount && last.Outages == outages ? last.Text : "";
        var failingNodes = quorum.View.Members.Select(static member => member.Node)
            .Where(node => diskFullNodes.Contains(facts.NameOf(node)))
            .ToList();
        var now = new CachedForecast(
            quorum, facts.Resources?.Revision ?? 0, notReadyCount, string.Join(' ', failingNodes),
            string.Join(' ', facts.Ring?.Quorum.WitnessGrantHolders ?? []), outages, fallback);
        if (now == last) return fallback;
        if (quorum.View.Members.Count * Math.Max(1, resources.Count) <= UnthrottledSizeMax) return await RecomputeAsync(cancellationToken);
        var isCoolingDown = _lastDuration > SlowComputation && time.GetElapsedTime(_finishedAt) < _lastDuration * CooldownFactor;
        if (!isRequested || isCoolingDown) return fallback;
        if (Interlocked.Exchange(ref _isBusy, 1) == 1) return "";
        var computation = RecomputeInBackgroundAsync();
        computation.StopProcessOnFailure("the forecast of the next failure");
        return await Task.WhenAny(computation, Task.Delay(RequestWaitMax, time, cancellationToken)) == computation ? await computation : "";

        async Task<string> RecomputeInBackgroundAsync()
        {
            try
            {
                await Task.Yield();
                return await RecomputeAsync(CancellationToken.None);
            }
            catch (RingStoppedException)
            {
                return "";   // the daemon is stopping
            }
            finally
            {
                Volatile.Write(ref _isBusy, 0);
            }
        }

        async Task<string> RecomputeAsync(CancellationToken cancellation)
        {
            var (quorumInput, forecast) = await host.QueryAsync(
                static ring => (ring.Node.LastQuorumDecisionInput, ring.Node.FailoverForecast), cancellation);
            var startedAt = Stopwatch.GetTimestamp();
            var sentence = ComputeForecastText(
                quorum, quorumInput, forecast, facts.NameOf, facts.Configuration.Quorum.Witness is not null, failingNodes, outages,
                notServing);
            (_cachedForecast, _finishedAt, _lastDuration) =
                (now with { Text = sentence }, time.GetTimestamp(), Stopwatch.GetElapsedTime(startedAt));
            return sentence;
        }
    }

    /// <summary>Computes the forecast text. This is a pure function.</summary>
    /// <param name="quorum">The current quorum state.</param>
    /// <param name="quorumInput">The inputs from which the quorum state was computed.</param>
    /// <param name="forecast">Simulates resource placement. Null if there are no resources or their state is unknown.</param>
    /// <param name="nameOf">Returns the name of a node.</param>
    /// <param name="hasWitness">True if the cluster has a witness, whose failure is then simulated too.</param>
    /// <param name="failingNodes">The members that will stop at the next cluster change, whichever node fails.</param>
    /// <param name="outages">The result of <see cref="DescribeOutages"/>. It replaces the promise of tolerance.</param>
    /// <param name="notServing">The resources that have an outage now, so that no failure can take them down.</param>
    public static string ComputeForecastText(
        QuorumState quorum,
        QuorumInput quorumInput,
        Forecast? forecast,
        Func<NodeId, string> nameOf,
        bool hasWitness,
        IReadOnlyCollection<NodeId> failingNodes,
        string? outages = null,
        IReadOnlySet<string>? notServing = null)
    {
        if (quorum.IsFirstStart) return "Nothing runs until all nodes have joined for the first time.";
        if (!quorum.IsQuorate) return "This partition already has no quorum, so another failure would change nothing.";
        if (quorumInput.Present is [var only]) return $"{nameOf(only.Node)} is the only member. If it fails, all services stop.";
        List<(string Who, string What)> losses =
        [
            .. quorumInput.Present.Select(
                node => (nameOf(node.Node), DescribeImpact(quorum, quorumInput, forecast, [node.Node, .. failingNodes], notServing))),
        ];
        if (hasWitness)
            losses.Add(("the witness", QuorumRule.IsQuorate(quorumInput with { IsWitnessGranted = false }) ? "" : "quorum is lost"));
        var impacts = losses.Where(static loss => loss.What.Length > 0).GroupBy(static loss => loss.What, static loss => loss.Who).ToList();
        if (impacts.Count == 0)
        {
            if (outages is not null) return outages;
            var tolerance = FailureTolerance.Measure(
                quorum, quorumInput, forecast?.Owners ?? [], failingNodes,
                lost => DescribeImpact(quorum, quorumInput, forecast, lost, notServing).Length == 0);
            return DescribeTolerance(tolerance, hasWitness);
        }

        var text = string.Join("; ", impacts.Select(static loss => $"if {NameListFormatter.Join([.. loss], "or")} fails, {loss.Key}"));
        return $"{char.ToUpperInvariant(text[0])}{text[1..]}.";
    }

    /// <summary>Returns a sentence about the resources that are not serving, or null if there are none.</summary>
    /// <param name="isCertain">False if their state is unknown.</param>
    public static string? DescribeOutages(IEnumerable<string> resources, bool isCertain = true)
    {
        var names = resources.Distinct().Order(StringComparer.Ordinal).ToList();
        var subject = names.Count <= NamedOutagesMax ? NameListFormatter.Join(names) : $"{names.Count} resources";
        return names.Count == 0 ? null
            : !isCertain ? $"The state of {subject} is unknown."
            : $"{subject} {(names.Count == 1 ? "is" : "are")} not serving.";
    }

    private static IEnumerable<string> SelectReached(IReadOnlyList<ResourceStatus> resources, HashSet<string> names) => names.Count == 0
        ? []
        : ReachedServices.Select(resources.Select(static each => each.Spec), spec => names.Contains(spec.Name))
            .Select(static each => each.Spec.Name);

    private static string DescribeTolerance(FailureTolerance tolerance, bool hasWitness)
    {
        var nodes = tolerance.ForServices == 1 ? "one node" : $"{tolerance.ForServices} nodes";
        var quorum = tolerance.ForQuorum > tolerance.ForServices ? $", and keeps quorum if any {tolerance.ForQuorum} nodes fail" : "";
        return $"The cluster tolerates the failure of any {nodes}{(hasWitness ? " or the witness" : "")}{quorum}.";
    }

    private static string DescribeImpact(
        QuorumState quorum, QuorumInput quorumInput, Forecast? forecast, IReadOnlyCollection<NodeId> lost, IReadOnlySet<string>? notServing)
    {
        var survivors = quorumInput.WithoutMembers(lost);
        if (!QuorumRule.IsQuorate(survivors)) return "quorum is lost";
        if (forecast is null || !forecast.Owners.Any(lost.Contains)) return "";
        var decision = QuorumRule.Decide(survivors);
        var after = quorum with
        {
            Votes = decision.Votes,
            Needed = decision.Needed,
            Expected = decision.Expected,
            Conditions = decision.Conditions,
            Members = [.. quorum.Members.Select(member => lost.Contains(member.Node) ? member with { IsPresent = false } : member)],
        };
        var services = forecast.Without(lost, after).Where(service => notServing?.Contains(service.Name) != true).ToList();
        const string Untested = "on fence devices that have not been tested yet";
        const string Retry = "on a retry on a node with earlier failures";
        string[] parts =
        [
            FormatClause(
                services.Where(static service => service.NeedsOperator), "is blocked until an operator acts",
                "are blocked until an operator acts"),
            FormatClause(
                services.Where(static service => service is { NeedsOperator: false, NeedsUntestedFencing: false, NeedsRetry: false }),
                "has no node to run on", "have no node to run on"),
            FormatClause(
                services.Where(static service => service.NeedsRetry && !service.NeedsOperator), $"depends {Retry}", $"depend {Retry}"),
            FormatClause(services.Where(static service => service.NeedsUntestedFencing), $"depends {Untested}", $"depend {Untested}"),
        ];
        return string.Join(", and ", parts.Where(static part => part.Length > 0));
    }

    private static string FormatClause(IEnumerable<LostService> services, string singular, string plural)
    {
        var names = services.Select(static service => service.Name).ToList();
        return names.Count == 0 ? "" : $"{NameListFormatter.Join(names)} {(names.Count == 1 ? singular : plural)}";
    }
}
