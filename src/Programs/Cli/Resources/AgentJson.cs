using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Membership.Settings.Agents;

namespace Membership.Cli.Resources;

/// <summary>The output of <c>mbr resource agents</c>.</summary>
internal sealed record AgentListJson(IEnumerable<AgentSummaryJson> Agents) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ResourcesJsonContext.Default.AgentListJson;
}

/// <summary>An installed OCF agent, with its summary or the reason why it has no metadata.</summary>
internal record AgentSummaryJson(string Name, string Path, string? Summary, string? Problem)
{
    public static AgentSummaryJson From(OcfAgentName agent, string root, AgentQueryResult answer) =>
        new(Name: agent.ToString(), agent.GetPath(root), answer.Metadata?.Summary, answer.Metadata is null ? answer.Problem : null);
}

/// <summary>The output of <c>mbr resource agents NAME</c>.</summary>
internal sealed record AgentJson(
    [property: JsonIgnore] AgentSummaryJson Agent,
    [property: JsonPropertyOrder(1)] string Description,
    [property: JsonPropertyOrder(1)] IEnumerable<AgentParameterJson> Parameters,
    [property: JsonPropertyOrder(1)] IEnumerable<string> Actions,
    [property: JsonPropertyOrder(1)] AgentDefaultsJson Defaults) : AgentSummaryJson(Agent), IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ResourcesJsonContext.Default.AgentJson;

    public static AgentJson From(AgentSummaryJson agent, AgentMetadata metadata) => new(
        agent, metadata.Description, metadata.Parameters.Select(AgentParameterJson.From),
        metadata.Actions.Select(static action => action.Name).Distinct(), AgentDefaultsJson.From(OcfTimes.FromMetadata(metadata)));
}

/// <summary>A parameter of an OCF agent.</summary>
internal sealed record AgentParameterJson(
    string Name, string Type, bool Required, string? Default, IEnumerable<string> Options, bool Deprecated, bool Secret, string Summary,
    string Description)
{
    public static AgentParameterJson From(AgentParameter parameter) => new(
        parameter.Name, parameter.Type, Required: OcfParameters.MustBeSet(parameter),
        parameter.Default.Length > 0 ? parameter.Default : null, parameter.Options, parameter.IsDeprecated,
        OcfParameters.IsSecret(parameter.Name), parameter.Summary, parameter.Description);
}

/// <summary>The check interval and the timeouts that apply to an agent unless the configuration sets them.</summary>
internal sealed record AgentDefaultsJson(double CheckMs, double CheckTimeoutMs, double StartTimeoutMs, double StopTimeoutMs)
{
    public static AgentDefaultsJson From(OcfTimes times) => new(
        CheckMs: times.CheckInterval.TotalMilliseconds, CheckTimeoutMs: times.CheckTimeout.TotalMilliseconds,
        StartTimeoutMs: times.StartTimeout.TotalMilliseconds, StopTimeoutMs: times.StopTimeout.TotalMilliseconds);
}
