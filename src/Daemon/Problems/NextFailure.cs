using System.Diagnostics;
using Membership.Daemon.Ring;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Problems;

/// <summary>Says in one sentence what the next failure would take away. It tries the loss of each member by the cluster's own rules, on a copy, whenever something has changed; the ring thread only makes the copy.</summary>
/// <param name="host">The ring thread.</param>
/// <param name="time">Paces it.</param>
internal sealed class NextFailure(RingHost host, TimeProvider time)
{
    /// <summary>It rests so many times as long as it has taken: in a cluster of 64 nodes with 500 services that all start, it must not take a processor.</summary>
    private const int RestShare = 20;

    /// <summary>Who asks for the status waits for no more.</summary>
    private static readonly TimeSpan ShortWork = TimeSpan.FromMilliseconds(50);

    private int _isBusy;
    private volatile Known? _last;
    private long _ended;
    private TimeSpan _took;

    /// <summary>The sentence, and what it was found for.</summary>
    private sealed record Known(QuorumState Quorum, ulong Revision, string Unfit, string Witnessed, string Sentence);

    /// <summary>The sentence for these facts. Where it would take long, or somebody is at it: the one for resources of a moment ago, or none where the verdict is another.</summary>
    /// <param name="facts">Of this moment.</param>
    /// <param name="cannotWrite">Names of nodes that stop with the next change, because their disks are full.</param>
    /// <param name="mayTakeLong">Nobody waits for the answer.</param>
    /// <param name="cancellationToken">Stops waiting for the ring thread.</param>
    public async Task<string> OfAsync(ProblemFacts facts, IReadOnlyCollection<string> cannotWrite, bool mayTakeLong, CancellationToken cancellationToken)
    {
        var last = _last;
        if (facts.Quorum is not { View: not null } quorum || !facts.IsFresh) return last?.Sentence ?? "";
        var meanwhile = last?.Quorum == quorum ? last.Sentence : "";
        var unfit = quorum.View.Members.Select(static member => member.Node).Where(node => cannotWrite.Contains(facts.NameOf(node))).ToList();
        var now = new Known(quorum, facts.Resources?.Revision ?? 0, string.Join(' ', unfit), string.Join(' ', facts.Ring?.Quorum.GrantedTo ?? []), meanwhile);
        if (Interlocked.Exchange(ref _isBusy, 1) == 1) return meanwhile;
        try
        {
            var isResting = _took > ShortWork && (!mayTakeLong || time.GetElapsedTime(_ended) < _took * RestShare);
            if (now == last || isResting) return meanwhile;
            var (question, forecast) = await host.QueryAsync(static ring => (ring.Node.QuorumQuestion, ring.Node.Forecast), cancellationToken);
            var began = Stopwatch.GetTimestamp();
            var sentence = Sentence(quorum, question, forecast, facts.NameOf, facts.Configuration.Quorum.Witness is not null, unfit);
            (_last, _ended, _took) = (now with { Sentence = sentence }, time.GetTimestamp(), Stopwatch.GetElapsedTime(began));
            return sentence;
        }
        finally
        {
            Volatile.Write(ref _isBusy, 0);
        }
    }

    /// <summary>The sentence. Pure.</summary>
    /// <param name="quorum">The verdict in force.</param>
    /// <param name="question">What it follows from.</param>
    /// <param name="forecast">The resources; null: there are none, or nothing is known of them.</param>
    /// <param name="nameOf">Names of nodes.</param>
    /// <param name="hasWitness">It may fail, too.</param>
    /// <param name="unfit">Members that stop with the next change, whoever fails.</param>
    public static string Sentence(QuorumState quorum, QuorumQuestion question, Forecast? forecast, Func<NodeId, string> nameOf, bool hasWitness, IReadOnlyCollection<NodeId> unfit)
    {
        if (!quorum.IsQuorate) return "This side does nothing now, so that a further failure takes nothing away.";
        if (question.Present is [var only]) return $"{nameOf(only.Node)} is alone: if it fails, everything stops.";
        List<(string Who, string What)> losses = [.. question.Present.Select(node => (nameOf(node.Node), Effect(quorum, question, forecast, [node.Node, .. unfit])))];
        if (hasWitness) losses.Add(("the witness", QuorumRule.Decide(question with { IsWitnessGranted = false }).IsQuorate ? "" : "this side stops"));
        var felt = losses.Where(static loss => loss.What.Length > 0).GroupBy(static loss => loss.What, static loss => loss.Who).ToList();
        if (felt.Count == 0) return hasWitness ? "Any one node, or the witness, can fail, and everything goes on." : "Any one node can fail, and everything goes on.";
        var text = string.Join("; ", felt.Select(static loss => $"if {Names.Of([.. loss], "or")} fails, {loss.Key}"));
        return $"{char.ToUpperInvariant(text[0])}{text[1..]}.";
    }

    private static string Effect(QuorumState quorum, QuorumQuestion question, Forecast? forecast, IReadOnlyCollection<NodeId> lost)
    {
        var verdict = QuorumRule.Decide(question.Without(lost));
        if (!verdict.IsQuorate) return "this side stops";
        if (forecast is null || !forecast.Owners.Any(lost.Contains)) return "";
        var after = quorum with { Votes = verdict.Votes, Needed = verdict.Needed, Expected = verdict.Expected, Flags = verdict.Flags, Members = [.. quorum.Members.Select(member => lost.Contains(member.Node) ? member with { IsPresent = false } : member)] };
        var services = forecast.Without(lost, after);
        const string Untested = "on fence devices that have not been tested yet";
        string[] parts =
        [
            Part(services.Where(static service => service.NeedsOperator), "waits for an operator", "wait for an operator"),
            Part(services.Where(static service => !service.NeedsOperator && !service.NeedsUntestedFencing), "runs nowhere", "run nowhere"),
            Part(services.Where(static service => service.NeedsUntestedFencing), $"depends {Untested}", $"depend {Untested}"),
        ];
        return string.Join(", and ", parts.Where(static part => part.Length > 0));
    }

    private static string Part(IEnumerable<LostService> services, string one, string many)
    {
        var names = services.Select(static service => service.Name).ToList();
        return names.Count == 0 ? "" : $"{Names.Of(names)} {(names.Count == 1 ? one : many)}";
    }
}
