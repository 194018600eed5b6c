namespace Membership.Settings.Agents;

/// <summary>The metadata of an OCF resource agent or a fence agent. Both use the same XML format.</summary>
/// <param name="Summary">The one-line description. Empty if there is none.</param>
/// <param name="Description">The long description, with the agent's own line breaks. Empty if there is none.</param>
public sealed record AgentMetadata(
    string Summary, string Description, IReadOnlyList<AgentParameter> Parameters, IReadOnlyList<AgentAction> Actions)
{
    /// <summary>Returns whether the agent lists the action.</summary>
    public bool HasAction(string name) => Actions.Any(action => action.Name == name);
}

/// <summary>A parameter in an agent's metadata. Text that the agent omits is empty.</summary>
public sealed record AgentParameter(string Name)
{
    /// <summary>The type of the value: <c>string</c>, <c>integer</c>, <c>boolean</c>, <c>select</c> or another word.</summary>
    public string Type { get; init; } = "string";

    /// <summary>Whether the agent marks the parameter as required. It may still have a default.</summary>
    public bool IsRequired { get; init; }

    /// <summary>Whether the agent says that the value, alone or with others, must differ between its resources.</summary>
    public bool IsUnique { get; init; }

    /// <summary>The value that the agent uses when the parameter is not set.</summary>
    public string Default { get; init; } = "";

    /// <summary>The allowed values of a parameter of type <c>select</c>.</summary>
    public IReadOnlyList<string> Options { get; init; } = [];

    /// <summary>Whether the parameter should no longer be used.</summary>
    public bool IsDeprecated { get; init; }

    /// <summary>The parameter that replaces this deprecated one.</summary>
    public string ReplacedWith { get; init; } = "";

    /// <summary>The deprecated parameter that this one replaces.</summary>
    public string Obsoletes { get; init; } = "";

    /// <summary>The one-line description.</summary>
    public string Summary { get; init; } = "";

    /// <summary>The long description.</summary>
    public string Description { get; init; } = "";
}

/// <summary>An action in an agent's metadata.</summary>
/// <param name="Timeout">The advised timeout, or null if the agent gives no usable one.</param>
/// <param name="Interval">The advised interval of a recurring action, or null.</param>
/// <param name="Depth">The check level (<c>OCF_CHECK_LEVEL</c>) that this entry describes.</param>
/// <param name="Role">The role that this entry describes, such as <c>Promoted</c>. Empty for any role.</param>
public sealed record AgentAction(string Name, TimeSpan? Timeout, TimeSpan? Interval, int Depth, string Role);
