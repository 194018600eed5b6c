using System.ComponentModel.DataAnnotations;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Membership.Client;
using Membership.Client.Replicas;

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
    [property: AllowedValues("active", "recovering", "too_few_replicas", "awaiting_replicas", "awaiting_checkpoints", "stopped")]
    string Status,
    long Generation, int Format, IReadOnlyList<StateReplicaJson> Replicas, IEnumerable<string> Waits) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => StatesJsonContext.Default.ReplicatedStateJson;

    public static ReplicatedStateJson From(string name, ReplicaRecord record, IReadOnlyList<ClientProcess> members)
    {
        var absent = record.Replicas.Where(replica => members.All(member => member.Label != ReplicaNames.GetLabel(replica.Id))).ToList();
        var unlisted = members.ExceptBy(record.Replicas.Select(static each => ReplicaNames.GetLabel(each.Id)), static each => each.Label)
            .ToList();
        var phase = record.Replicas.Length == 0 ? (members.Count == 0 ? ReplicaPhase.Stopped : ReplicaPhase.AwaitingCheckpoints)
            : absent.Count == record.Replicas.Length ? ReplicaPhase.AwaitingReplicas
            : record.Replicas.Length - absent.Count < record.Minimum ? ReplicaPhase.TooFewReplicas
            : absent.Count > 0 ? ReplicaPhase.Recovering
            : ReplicaPhase.Active;
        List<ReplicaPhase> waits = phase is ReplicaPhase.Active or ReplicaPhase.Stopped ? [] : [phase];
        if (unlisted.Count > 0 && phase is ReplicaPhase.Active or ReplicaPhase.TooFewReplicas)
            waits.Add(record.Replicas.Length == ReplicaLimits.ReplicasMax ? ReplicaPhase.TooManyReplicas : ReplicaPhase.Loading);
        return new ReplicatedStateJson(
            name, ReplicaPhaseText.GetCode(phase), record.Epoch.Generation.Number, record.Format,
            [
                .. record.Replicas.Select(each => new StateReplicaJson(each.Process.Host, each.Process.Id, true, !absent.Contains(each))),
                .. unlisted.Select(static member => new StateReplicaJson(member.Host, member.ProcessId, false, true)),
            ],
            waits.Select(wait => ReplicaPhaseText.Describe(name, wait, record, absent)));
    }
}

/// <summary>A process that holds a state or waits for it.</summary>
/// <param name="Listed">Whether it is one of the replicas that hold every acknowledged write.</param>
/// <param name="Connected">Whether it has a session with a daemon of this partition. A frozen process keeps its session.</param>
internal sealed record StateReplicaJson(string Host, long Pid, bool Listed, bool Connected);

/// <summary>The output of <c>mbr state reset</c>, with the number of replicas that were given up.</summary>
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
