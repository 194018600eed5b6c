using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Membership.Cli.Problems;
using Membership.V1;

namespace Membership.Cli.Resources;

/// <summary>The output of <c>mbr why</c>.</summary>
internal sealed record PlacementJson(
    [property: JsonIgnore] ResourceJson Resource,
    [property: JsonPropertyOrder(2)] string Decision,
    [property: JsonPropertyOrder(2)] string DecisionCode,
    [property: JsonPropertyOrder(2)] IEnumerable<NodeChoiceJson> Nodes,
    [property: JsonPropertyOrder(2)] IEnumerable<string> Changes,
    [property: JsonPropertyOrder(2)] IEnumerable<ProblemJson> Problems) : ResourceJson(Resource), IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ResourcesJsonContext.Default.PlacementJson;

    public static PlacementJson From(ExplainResourceResponse explanation, ProblemList problems, ResourceFormatter names) => new(
        ResourceJson.From(explanation.Resource, names), explanation.Decision, ResourceFormatter.FormatCode(explanation.DecisionCode),
        explanation.Nodes.Select(NodeChoiceJson.From), explanation.Changes, problems.All.Select(ProblemJson.From));
}

/// <summary>The reason why a node was or was not chosen for a resource.</summary>
internal sealed record NodeChoiceJson(uint Id, string Name, bool Chosen, bool Possible, string Reason, string Code)
{
    public static NodeChoiceJson From(NodeChoice node) =>
        new(Id: node.Node, node.Name, node.Chosen, node.Possible, node.Reason, ResourceFormatter.FormatCode(node.Code));
}
