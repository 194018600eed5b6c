using System.Text.Json.Serialization;

namespace Membership.ResourceTypes;

/// <summary>The facts that differ between nodes. A daemon adds them to the settings only when it commands its keeper.</summary>
/// <param name="GetStateId">Returns the id of the daemon's state directory, or 0 if there is none.</param>
/// <param name="ResolvePath">Resolves a path against the directory of this node's configuration file.</param>
public sealed record LocalFacts(string NodeName, uint NodeId, Func<ulong> GetStateId, Func<string, string> ResolvePath)
{
    public const string NodeNameVariable = "MEMBERSHIP_NODE";
    public const string ResourceNameVariable = "MEMBERSHIP_RESOURCE";

    public string ResourceName { get; init; } = "";

    /// <summary>Returns the resource's position among the copies of its clone, or null if it is not a copy.</summary>
    public Func<ClonePosition?> FindClonePosition { get; init; } = static () => null;

    /// <summary>Adds the names of the node and the resource. A configured variable of the same name takes precedence.</summary>
    public IReadOnlyDictionary<string, string> AddNamesTo(IReadOnlyDictionary<string, string>? environment)
    {
        Dictionary<string, string> variables = environment is null ? [] : new(environment);
        variables.TryAdd(NodeNameVariable, NodeName);
        variables.TryAdd(ResourceNameVariable, ResourceName);
        return variables;
    }
}

/// <summary>The position of one copy among the copies of a clone, counted from 0.</summary>
public sealed record ClonePosition([property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] int Index, int Count);
