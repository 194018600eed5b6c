using System.ComponentModel.DataAnnotations;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Membership.Cli.Groups;
using Membership.Client;

namespace Membership.Cli.Services;

/// <summary>The output of <c>mbr service list</c>.</summary>
internal sealed record ServiceListJson(IEnumerable<ServiceJson> Services) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ServicesJsonContext.Default.ServiceListJson;
}

/// <summary>A service with its live instances.</summary>
/// <param name="Current">False if this is only the last known state.</param>
internal record ServiceJson(string Name, IEnumerable<ServiceInstanceJson> Instances, bool Current)
{
    public static ServiceJson From(ServiceSnapshot service, Dictionary<uint, string> names) => new(
        service.Name,
        service.Instances.Select(instance => new ServiceInstanceJson(
            instance.Id, instance.Value, names.GetValueOrDefault(instance.Node, $"#{instance.Node}"), instance.IsConnected,
            ClientProcessJson.From(instance.Process))),
        service.IsCurrent);
}

/// <summary>A registered program.</summary>
/// <param name="Connected">False while it stays registered only under its long lease.</param>
internal sealed record ServiceInstanceJson(
    string Id, string Value, string Node, bool Connected,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] ClientProcessJson? Client);

/// <summary>A line of <c>mbr service watch</c>.</summary>
internal sealed record ServiceEventJson([property: JsonIgnore] ServiceJson Service) : ServiceJson(Service), IJsonDocument
{
    private const string EventName = "service";

    [JsonPropertyOrder(-1), AllowedValues(EventName)]
    public string Event { get; } = EventName;

    JsonTypeInfo IJsonDocument.TypeInfo => ServicesJsonContext.Default.ServiceEventJson;
}

/// <summary>The output of <c>mbr service register</c>.</summary>
internal sealed record ServiceRegistrationJson(string Service, string Id) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ServicesJsonContext.Default.ServiceRegistrationJson;
}

/// <summary>The generated serializer for the JSON output of <c>mbr service</c>.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(ServiceListJson))]
[JsonSerializable(typeof(ServiceEventJson))]
[JsonSerializable(typeof(ServiceRegistrationJson))]
internal sealed partial class ServicesJsonContext : JsonSerializerContext;
