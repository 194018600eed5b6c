using System.Text.Json.Serialization.Metadata;
using Membership.V1;

namespace Membership.Cli.Fencing;

/// <summary>The output of <c>mbr fence history</c>.</summary>
internal sealed record FencingHistoryJson(IEnumerable<FencingOperationJson> Events) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => FencingJsonContext.Default.FencingHistoryJson;
}

/// <summary>A fencing operation with its target, executor, reason and outcome.</summary>
internal sealed record FencingOperationJson(
    DateTimeOffset At, string Machine, string? By, string Why, string Outcome, string OutcomeCode, DateTimeOffset? EndedAt,
    IEnumerable<FencingFollowUpJson> FollowUps, ulong Era, ulong Place)
{
    public static FencingOperationJson From(SwitchedOff operation) => new(
        At: DateTimeOffset.FromUnixTimeMilliseconds(operation.UnixMs), operation.Machine, operation.By.Length > 0 ? operation.By : null,
        operation.Why, operation.Outcome, operation.OutcomeCode,
        EndedAt: operation.EndedUnixMs == 0 ? null : DateTimeOffset.FromUnixTimeMilliseconds(operation.EndedUnixMs),
        operation.FollowUps.Select(FencingFollowUpJson.From), operation.Era, operation.Place);
}

/// <summary>An event that followed a fencing operation.</summary>
internal sealed record FencingFollowUpJson(DateTimeOffset At, string Code, string Text)
{
    public static FencingFollowUpJson From(FencingFollowUp followUp) =>
        new(DateTimeOffset.FromUnixTimeMilliseconds(followUp.UnixMs), followUp.Code, followUp.Text);
}
