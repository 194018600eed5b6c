using Membership.Client.Replicas;

namespace Membership.Daemon.Problems;

/// <summary>Reports the replicated states of applications whose connected replicas wait for absent or frozen ones.</summary>
internal static class ReplicatedStateProblems
{
    private const int ProcessesCharactersMax = 300;

    /// <summary>Replicas give each other 5 s to reconnect, and a deployment starts them one after the other.</summary>
    private static readonly TimeSpan ListedAfter = TimeSpan.FromSeconds(15);

    public static IEnumerable<Problem> Detect(ProblemFacts facts)
    {
        if (facts is not { Quorum.IsQuorate: true, Ring: { Checkpoints.Wait: null } ring }) yield break;
        foreach (var (checkpoint, labels) in ring.ReplicatedStates)
        {
            // A member without a label has not been described yet, and may be any replica.
            if (labels.Contains(null) || ReplicaRecord.TryParse(checkpoint.Value, checkpoint.MayBeStale) is not { } record) continue;
            var name = Printable.Escape(ReplicaNames.GetShortName(checkpoint.Name), checkpoint.Name.Length);
            var (present, awaited) = (record.Replicas.Count(IsConnected), record.FindAwaited(IsConnected));
            var processes = Printable.Escape(string.Join(", ", awaited.Select(static replica => replica.Process)), ProcessesCharactersMax);
            if (present == 0 && awaited.Count > 0)
            {
                yield return new Problem(
                    ProblemKind.StateAwaitsReplicas, name,
                    $"State {name} is down, because only absent or frozen replicas hold it: {processes}.",
                    "Let one of them continue or reconnect, and start every node, because one may have a parked copy. If the data is "
                    + $"lost for good, give it up with `mbr state reset {Printable.QuoteForShell(name)}`.")
                { SuggestedCommand = $"mbr state show {Printable.QuoteForShell(name)}", ListedAfter = ListedAfter };
            }
            else if (present > 0 && present < record.Minimum)
            {
                yield return new Problem(
                    ProblemKind.StateLacksReplicas, name,
                    $"State {name} accepts no writes, because it has {present} of the {record.Minimum} replicas that it demands.",
                    $"Start another replica{(awaited.Count > 0 ? $", or let an absent or frozen one continue: {processes}" : "")}.")
                { SuggestedCommand = $"mbr state show {Printable.QuoteForShell(name)}", ListedAfter = ListedAfter };
            }

            bool IsConnected(ReplicaEntry replica) => labels.Contains(ReplicaNames.GetLabel(replica.Id));
        }
    }
}
