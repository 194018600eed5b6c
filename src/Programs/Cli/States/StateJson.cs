using System.ComponentModel.DataAnnotations;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Membership.Client;
using Membership.Client.Replicas;
using Membership.V1;

namespace Membership.Cli.States;

/// <summary>The output of <c>mbr state list</c>.</summary>
internal sealed record ReplicatedStateListJson(IEnumerable<ReplicatedStateJson> States) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => StatesJsonContext.Default.ReplicatedStateListJson;
}

/// <summary>The output of <c>mbr state show</c>: a state as its checkpoint and the members of its group show it.</summary>
/// <param name="Waits">What the replicas wait for, with the way out.</param>
internal sealed record ReplicatedStateJson(
    string Name,
    [property: AllowedValues("active", "recovering", "too_few_replicas", "awaiting_replicas", "awaiting_checkpoints", "stopped", "parked")]
    string Status,
    long Generation, int Format, IReadOnlyList<StateReplicaJson> Replicas, IEnumerable<string> Waits) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => StatesJsonContext.Default.ReplicatedStateJson;

    /// <param name="obstacles">Why the transfers to unlisted replicas have failed, in their own words.</param>
    public static ReplicatedStateJson From(
        string name, ReplicaRecord record, IReadOnlyList<ClientProcess> members, IReadOnlyList<ParkedCopy> parked,
        IEnumerable<string> obstacles)
    {
        var (present, awaited) = (record.Replicas.Count(IsConnected), record.FindAwaited(IsConnected));
        var unlisted = members.ExceptBy(record.Holders.Select(static each => ReplicaNames.GetLabel(each.Id)), static each => each.Label);
        List<StateReplicaJson> replicas =
        [
            .. record.Holders.Select(each => new StateReplicaJson(
                each.Process.Host, each.Process.Id, record.Lists(each.Id), IsConnected(each), !record.Lists(each.Id),
                record.IsTooSlow(each.Id), $"{each.Id}",
                [.. parked.Where(copy => copy.Replica == each.Id.Value && record.Lists(each.Id)).SelectMany(static copy => copy.Nodes)])),
            .. unlisted.Select(member => new StateReplicaJson(
                member.Host, member.ProcessId, false, true, false, IsTooSlow(member), member.Label.Split(' ')[^1], [])),
        ];
        var isParked = present == 0 && replicas.Any(static each => each.ParkedOn.Count > 0);
        var phase = isParked ? (members.Count == 0 ? ReplicaPhase.Stopped : ReplicaPhase.Loading)
            : present == 0 && awaited.Count > 0 ? ReplicaPhase.AwaitingReplicas
            : present == 0 ? (members.Count == 0 ? ReplicaPhase.Stopped : ReplicaPhase.AwaitingCheckpoints)
            : present < record.Minimum ? ReplicaPhase.TooFewReplicas
            : awaited.Count > 0 ? ReplicaPhase.Recovering
            : ReplicaPhase.Active;
        List<ReplicaPhase> waits = phase is ReplicaPhase.Active or ReplicaPhase.Stopped ? [] : [phase];
        if (replicas.Any(static each => each is { Listed: false, Connected: true, TooSlow: false })
            && phase is ReplicaPhase.Active or ReplicaPhase.TooFewReplicas)
            waits.Add(record.Replicas.Length == ReplicaLimits.ReplicasMax ? ReplicaPhase.TooManyReplicas : ReplicaPhase.Loading);
        return new ReplicatedStateJson(
            name, isParked ? "parked" : ReplicaPhaseText.GetCode(phase), record.Epoch.Generation.Number, record.Format, replicas,
            [
                .. waits.Select(wait => ReplicaPhaseText.Describe(name, wait, record, awaited)),
                .. replicas.Where(static each => each.TooSlow)
                    .Select(each => $"State {name} {ReplicaPhaseText.DescribeTooSlow($"process {each.Pid} on {each.Host}")}"),
                .. obstacles,
            ]);

        bool IsConnected(ReplicaEntry replica) => members.Any(member => member.Label == ReplicaNames.GetLabel(replica.Id));

        bool IsTooSlow(ClientProcess member) =>
            record.Laggards.Any(laggard => record.IsTooSlow(laggard.Id) && ReplicaNames.GetLabel(laggard.Id) == member.Label);
    }
}

/// <summary>A process that holds a state or waits for it.</summary>
/// <param name="Listed">Whether it is one of the replicas that hold every acknowledged write.</param>
/// <param name="Connected">Whether it has a session with a daemon of this partition. A frozen process loses it after its lease.</param>
/// <param name="Reserve">Whether it was dropped, and a new generation would wait for its copy.</param>
/// <param name="TooSlow">Whether it is kept off the list, because it held up the writes of the others.</param>
/// <param name="Id">The random id of its replica, which tells apart containers with the same host name.</param>
/// <param name="ParkedOn">The nodes that keep its copy, after it has stopped as the last one.</param>
internal sealed record StateReplicaJson(
    string Host, long Pid, bool Listed, bool Connected, bool Reserve, bool TooSlow, string Id, IReadOnlyList<string> ParkedOn);

/// <summary>The output of <c>mbr state reset</c> and <c>clear</c>, with the number of replicas that were given up.</summary>
internal sealed record ReplicatedStateResetJson(string Name, int Abandoned) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => StatesJsonContext.Default.ReplicatedStateResetJson;
}

/// <summary>The generated serializer for the JSON output of <c>mbr state</c>.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(ReplicatedStateListJson))]
[JsonSerializable(typeof(ReplicatedStateJson))]
[JsonSerializable(typeof(ReplicatedStateResetJson))]
internal sealed partial class StatesJsonContext : JsonSerializerContext;
