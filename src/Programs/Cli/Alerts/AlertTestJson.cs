using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Membership.V1;

namespace Membership.Cli.Alerts;

/// <summary>The output of <c>mbr alert test</c>.</summary>
/// <param name="Node">The node that sent the test.</param>
internal sealed record AlertTestJson(string Node, IEnumerable<AlertReceiverJson> Receivers) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => AlertsJsonContext.Default.AlertTestJson;

    public static AlertTestJson From(TestAlertsResponse response) => new(
        response.Node,
        response.Results.Select(static each => new AlertReceiverJson(
            each.Name, each.Error.Length == 0, each.Error.Length == 0 ? null : each.Error, each.FirstSender,
            each.Hint.Length == 0 ? null : each.Hint)));
}

/// <summary>The result of the test for one receiver.</summary>
/// <param name="FirstSender">The member that would be the first to send a real event.</param>
/// <param name="Hint">Advice if the URL suggests that the receiver needs another format.</param>
internal sealed record AlertReceiverJson(string Name, bool Accepted, string? Error, string FirstSender, string? Hint);

/// <summary>The generated serializer for the JSON output of <c>mbr alert</c>.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(AlertTestJson))]
internal sealed partial class AlertsJsonContext : JsonSerializerContext;
