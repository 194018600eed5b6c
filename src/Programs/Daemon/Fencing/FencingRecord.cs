using System.Text.Json.Serialization;
using Membership.Daemon.Timeline;
using Membership.Replication;
using Proto = Membership.V1;

namespace Membership.Daemon.Fencing;

/// <summary>A completed or attempted fencing operation, stored as one line of the <see cref="FencingHistory"/> file.</summary>
/// <param name="At">The time at which this node saw the operation start.</param>
/// <param name="Machine">The name that the target node had at that time.</param>
/// <param name="By">The node whose keeper executed the operation, or empty if this node learned of the operation only afterwards.</param>
/// <param name="Why">A description of why the node was fenced.</param>
/// <param name="Outcome">A description of the result, or empty if the result is not known yet.</param>
/// <param name="Era">
/// The era (epoch of the replicated state) of the decision. With <paramref name="Place"/> it forms the decision's log position.
/// </param>
/// <param name="Place">The step within the era.</param>
internal sealed record FencingRecord(DateTimeOffset At, string Machine, string By, string Why, string Outcome, ulong Era, ulong Place)
{
    /// <summary>The <see cref="FencingEvent.Code"/> of the result. Null while it is not known, and in older files.</summary>
    public string? OutcomeCode { get; init; }

    /// <summary>The time at which this node saw the operation end, or null if it did not.</summary>
    public DateTimeOffset? EndedAt { get; init; }

    /// <summary>Later events about the target node, oldest first, with each code at most once. Null if there are none.</summary>
    public IReadOnlyList<FencingFollowUp>? FollowUps { get; init; }

    public bool IsAtLogPosition(LogPosition place) => place.Era == Era && place.Step == Place;

    public Proto.SwitchedOff ToProto() => new()
    {
        UnixMs = At.ToUnixTimeMilliseconds(),
        Machine = Machine,
        By = By,
        Why = Why,
        Outcome = Outcome,
        Era = Era,
        Place = Place,
        OutcomeCode = OutcomeCode ?? "",
        EndedUnixMs = EndedAt?.ToUnixTimeMilliseconds() ?? 0,
        FollowUps =
        {
            (FollowUps ?? []).Select(
                static each => new Proto.FencingFollowUp { UnixMs = each.At.ToUnixTimeMilliseconds(), Code = each.Code, Text = each.Text }),
        },
    };
}

/// <summary>A later event that settles or undoes a fencing operation.</summary>
/// <param name="At">The time at which this node saw the event.</param>
/// <param name="Code">The <see cref="FencingEvent.Code"/>.</param>
/// <param name="Text">A description of the event and its evidence.</param>
internal sealed record FencingFollowUp(DateTimeOffset At, string Code, string Text);

/// <summary>The JSON serialization settings for the fencing history file.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower, RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(FencingRecord))]
internal sealed partial class FencingRecordJson : JsonSerializerContext;
