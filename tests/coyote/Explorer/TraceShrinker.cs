using System.Diagnostics;
using Membership.Explorer.Strategies;

namespace Membership.Explorer;

/// <summary>
/// Minimizes a failing trace while keeping the same failure. The shrinker removes chunks of choices, resets choices to 0, lowers numbers,
/// groups the steps of one actor, and finally changes several choices at once.
/// </summary>
/// <remarks>
/// After the end of a candidate trace, a run always takes the first option. For a liveness failure it continues as a fair random walk
/// instead, so that the trace only has to reach a state from which no fair schedule recovers. Candidates run with a reduced liveness bound,
/// and the result is verified with the full bound.
/// </remarks>
public sealed class TraceShrinker
{
    private const int LivenessBoundDivisor = 8;
    private const int LivenessStepsMin = 100;

    /// <summary>The number of consecutive unsuccessful random mutations after which the shrinker stops trying them.</summary>
    private const int FailedMutationsMax = 250;

    private const int ZerosPerMutationMax = 4;

    private readonly Action<IExploration> _test;
    private readonly ExploreOptions _options;
    private readonly IterationFailure _failure;
    private readonly TracePlayer _player = new();
    private readonly bool _endsFair;
    private readonly long _started = Stopwatch.GetTimestamp();
    private SplitMixRandom _random = new(TracePlayer.SeedAfterEnd);
    private IterationExecutor _exploration;
    private RecordedChoice[] _smallestTrace;
    private TraceCost _bestCost;

    /// <param name="test">The test; see <see cref="ScheduleExplorer.Run"/>.</param>
    /// <param name="options">The test's step bounds and the shrinking budget, <see cref="ExploreOptions.ShrinkRunsMax"/>.</param>
    /// <param name="failure">The failure that the shrunk trace must still cause.</param>
    public TraceShrinker(Action<IExploration> test, ExploreOptions options, IterationFailure failure)
    {
        _test = test;
        _options = options;
        _failure = failure;
        _smallestTrace = [.. failure.Trace.Decisions];
        _bestCost = TraceCost.Compute(_smallestTrace);
        _endsFair = failure.Trace.FirstFairStep is not null || failure.Trace.EndsFair;
        _exploration = CreateExploration(
            Math.Max(Math.Min(LivenessStepsMin, options.LivenessStepsMax), options.LivenessStepsMax / LivenessBoundDivisor));
    }

    /// <summary>The number of test runs that shrinking has used so far.</summary>
    public int RunCount { get; private set; }

    /// <summary>Returns the smallest failing trace found, or the original trace if no smaller one was found.</summary>
    public ScheduleTrace Shrink()
    {
        if (!TryAdoptCandidate(_smallestTrace, isFirst: true)) return _failure.Trace;
        var first = _smallestTrace;
        ApplyShrinkPasses();
        if (StillFails()) return new ScheduleTrace(_smallestTrace, null, _endsFair);
        if (!_endsFair) return _failure.Trace;

        _exploration = CreateExploration(_options.LivenessStepsMax);
        (_smallestTrace, _bestCost) = (first, TraceCost.Compute(first));
        ApplyShrinkPasses();
        return StillFails() ? new ScheduleTrace(_smallestTrace, null, _endsFair) : _failure.Trace;
    }

    private bool HasBudget => RunCount < _options.ShrinkRunsMax && Stopwatch.GetElapsedTime(_started) < _options.ShrinkTimeMax;

    private IterationExecutor CreateExploration(int livenessSteps) => new(_options.StepsMax, livenessSteps, null);

    private void ApplyShrinkPasses()
    {
        for (var improved = true; improved && HasBudget;)
        {
            improved = TryRemoveChunks();
            improved |= TryZeroChunks();
            improved |= TryLowerNumbers();
            improved |= TryGroupActorSteps();
            improved |= TryRandomMutations();
        }
    }

    private bool TryRemoveChunks()
    {
        var improved = false;
        for (var size = _smallestTrace.Length; size > 0; size /= 2)
        {
            for (var start = 0; start < _smallestTrace.Length && HasBudget;)
            {
                var end = Math.Min(_smallestTrace.Length, start + size);
                if (TryAdoptCandidate([.. _smallestTrace.AsSpan(0, start), .. _smallestTrace.AsSpan(end)])) improved = true;
                else start = end;
            }
        }
        return improved;
    }

    private bool TryZeroChunks()
    {
        var improved = false;
        for (var size = Math.Max(1, _smallestTrace.Length / 2); size > 0; size /= 2)
        {
            for (var start = 0; start < _smallestTrace.Length && HasBudget; start += size)
            {
                var length = Math.Min(size, _smallestTrace.Length - start);
                if (_smallestTrace.AsSpan(start, length).IndexOfAnyExcept(_smallestTrace[start]) < 0 && _smallestTrace[start].Value == 0)
                    continue;
                var candidate = _smallestTrace.ToArray();
                for (var i = start; i < start + length; i++) candidate[i] = candidate[i].WithValue(0);
                improved |= TryAdoptCandidate(candidate);
            }
        }
        return improved;
    }

    private bool TryLowerNumbers()
    {
        var improved = false;
        for (var at = 0; at < _smallestTrace.Length && HasBudget; at++)
        {
            if (_smallestTrace[at].Kind == ChoiceKind.Boolean) continue;
            improved |= TryLowerNumber(at, _smallestTrace[at].Value / 2);
            if (at < _smallestTrace.Length) improved |= TryLowerNumber(at, _smallestTrace[at].Value - 1);
        }
        return improved;
    }

    private bool TryLowerNumber(int at, int value)
    {
        if (value < 1 || value >= _smallestTrace[at].Value) return false;
        var candidate = _smallestTrace.ToArray();
        candidate[at] = candidate[at].WithValue(value);
        return TryAdoptCandidate(candidate);
    }

    /// <summary>
    /// Reduces context switches: where another actor interrupts an actor, tries to move the interrupted actor's next step before the
    /// interruption.
    /// </summary>
    private bool TryGroupActorSteps()
    {
        var improved = false;
        for (var at = 1; at < _smallestTrace.Length && HasBudget; at++)
        {
            var (before, here) = (_smallestTrace[at - 1], _smallestTrace[at]);
            if (before.Kind != ChoiceKind.Schedule || here.Kind != ChoiceKind.Schedule || before.Location == here.Location) continue;
            var next = Array.FindIndex(_smallestTrace, at, later => later.Kind == ChoiceKind.Schedule && later.Location == before.Location);
            if (next < 0) continue;
            List<RecordedChoice> candidate = [.. _smallestTrace];
            var moved = candidate[next];
            candidate.RemoveAt(next);
            candidate.Insert(at, moved);
            improved |= TryAdoptCandidate([.. candidate]);
        }
        return improved;
    }

    /// <summary>
    /// Tries to escape a local minimum by changing several choices at once. An attempt resets some choices to 0, may randomize one, and may
    /// match schedule choices by index instead of by actor id.
    /// </summary>
    private bool TryRandomMutations()
    {
        var improved = false;
        for (var attempt = 0; attempt < FailedMutationsMax && HasBudget; attempt++)
        {
            var candidate = _smallestTrace.ToArray();
            if (candidate.Length == 0) return improved;
            var isByIndex = _random.NextBelow(2) == 0;
            if (isByIndex) candidate = Array.ConvertAll(candidate, decision => decision.WithValue(decision.Value));
            for (var zeros = _random.NextBelow(ZerosPerMutationMax) + 1; zeros > 0; zeros--)
            {
                var at = _random.NextBelow(candidate.Length);
                while (at + 1 < candidate.Length && candidate[at].Value == 0) at++;
                candidate[at] = candidate[at].WithValue(0);
            }
            var other = _random.NextBelow(candidate.Length);
            if (_random.NextBelow(2) == 0)
                candidate[other] = candidate[other].WithValue(_random.NextBelow(Math.Max(2, _smallestTrace[other].OptionCount)));
            if (!TryAdoptCandidate(candidate)) continue;
            improved = true;
            attempt = 0;
        }
        return improved;
    }

    /// <summary>
    /// Runs a candidate trace. If the same failure occurs and the choices actually made cost less than the best trace so far, they become
    /// the new best trace.
    /// </summary>
    private bool TryAdoptCandidate(RecordedChoice[] candidate, bool isFirst = false)
    {
        RunCount++;
        _player.Load(candidate, isLoose: !isFirst, endsFair: _endsFair);
        var outcome = _exploration.Run(_test, _player, TracePlayer.SeedAfterEnd);
        if (!outcome.HasFailed || outcome.FailureIdentity != _failure.Identity) return false;
        var choicesMade = _endsFair
            ? outcome.Decisions[..Math.Min(_player.ReplayedChoiceCount, outcome.ChoiceCount)]
            : TrimTrailingZeros(outcome.Decisions);
        var cost = TraceCost.Compute(choicesMade);
        if (!isFirst && cost.CompareTo(_bestCost) >= 0) return false;
        (_smallestTrace, _bestCost) = (choicesMade.ToArray(), cost);
        return true;
    }

    private bool StillFails() =>
        new ScheduleExplorer()
            .Replay(_test, new ScheduleTrace(_smallestTrace, null, _endsFair), _options).Failure?.Identity == _failure.Identity;

    private static ReadOnlySpan<RecordedChoice> TrimTrailingZeros(ReadOnlySpan<RecordedChoice> decisions)
    {
        while (!decisions.IsEmpty && decisions[^1].Value == 0) decisions = decisions[..^1];
        return decisions;
    }

    /// <summary>
    /// Ranks traces by how easy they are to read: first by fewer choices, then by fewer nonzero choices, then by fewer switches between
    /// locations, then by smaller numbers.
    /// </summary>
    private readonly record struct TraceCost(int Length, int NonzeroCount, int Switches, long Sum) : IComparable<TraceCost>
    {
        public static TraceCost Compute(ReadOnlySpan<RecordedChoice> decisions)
        {
            var (nonzeroCount, switches, sum) = (0, 0, 0L);
            RecordedChoice? last = null;
            foreach (var decision in decisions)
            {
                if (decision.Value != 0) nonzeroCount++;
                sum += decision.Value;
                if (decision.Kind != ChoiceKind.Schedule) continue;
                if (last is { } before && before.Location != decision.Location) switches++;
                last = decision;
            }
            return new TraceCost(decisions.Length, nonzeroCount, switches, sum);
        }

        public int CompareTo(TraceCost other) =>
            (Length, NonzeroCount, Switches, Sum).CompareTo((other.Length, other.NonzeroCount, other.Switches, other.Sum));
    }
}
