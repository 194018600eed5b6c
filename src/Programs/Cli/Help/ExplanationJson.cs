using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.Help;

/// <summary>The output of <c>mbr explain</c> without a code.</summary>
internal sealed record ErrorListJson(IEnumerable<ErrorExplanationJson> Errors) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => HelpJsonContext.Default.ErrorListJson;
}

/// <summary>The explanation of an error code.</summary>
internal record ErrorExplanationJson(string Code, int Exit, string Sentence, string Cause, string Fix) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => HelpJsonContext.Default.ErrorExplanationJson;

    public static ErrorExplanationJson From(ErrorEntry entry) =>
        new(entry.Code, entry.ExitCode, Sentence: entry.Message, entry.Cause, entry.Fix);
}

/// <summary>The explanation of a log event.</summary>
internal sealed record EventExplanationJson(string Event, string Level, string Sentence, string Fix) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => HelpJsonContext.Default.EventExplanationJson;
}

/// <summary>The explanation of a kind of problem.</summary>
internal sealed record ProblemExplanationJson(string Problem, string Level, string Sentence, string Fix, string Harm) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => HelpJsonContext.Default.ProblemExplanationJson;
}

/// <summary>
/// The explanation of a number that is both an error code and a log event. Scripts rely on the error's keys, so the event has separate
/// ones.
/// </summary>
internal sealed record ErrorAndEventExplanationJson(
    [property: JsonIgnore] ErrorExplanationJson Error,
    [property: JsonPropertyOrder(1)] string Event,
    [property: JsonPropertyOrder(1)] string Level,
    [property: JsonPropertyOrder(1)] string EventSentence,
    [property: JsonPropertyOrder(1)] string EventFix) : ErrorExplanationJson(Error), IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => HelpJsonContext.Default.ErrorAndEventExplanationJson;
}
