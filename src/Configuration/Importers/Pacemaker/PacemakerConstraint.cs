namespace Membership.Import.Pacemaker;

/// <summary>The kinds of Pacemaker constraints.</summary>
internal enum PacemakerConstraintKind
{
    Location,
    Colocation,
    Order,
    Ticket,
}

/// <summary>A resource set of a constraint.</summary>
/// <param name="Resources">The ids of resources, templates or tags.</param>
internal sealed record PacemakerResourceSet(IReadOnlyList<string> Resources)
{
    /// <summary>Whether the constraint also applies between the members of the set.</summary>
    public bool IsSequential { get; init; } = true;

    /// <summary>False if one running member satisfies an ordering constraint.</summary>
    public bool RequiresAll { get; init; } = true;

    /// <summary>The action in an ordering constraint, and the role in other constraints. Empty for the default.</summary>
    public string Qualifier { get; init; } = "";

    /// <summary>The score between the members of the set, or null for the constraint's score.</summary>
    public string? Score { get; init; }
}

/// <summary>
/// A comparison of a node attribute. The operation is <c>defined</c>, <c>not_defined</c>, <c>eq</c>, <c>lt</c> and so on.
/// </summary>
/// <param name="Type">How values are compared: <c>string</c>, <c>integer</c>, <c>number</c>, <c>version</c>, or empty.</param>
internal sealed record PacemakerExpression(string Attribute, string Operation, string Value = "", string Type = "");

/// <summary>A rule of a location constraint.</summary>
/// <param name="Score">A score, or the name of the node attribute that holds the score.</param>
/// <param name="IsOr">Whether one true expression or nested rule is enough.</param>
internal sealed record PacemakerRule(string Score, bool IsOr, IReadOnlyList<PacemakerExpression> Expressions)
{
    public IReadOnlyList<PacemakerRule> Nested { get; init; } = [];

    public string Role { get; init; } = "";

    /// <summary>Whether the rule also tests something other than node attributes, such as the date.</summary>
    public bool HasOtherConditions { get; init; }
}

/// <summary>A constraint. One that names its resources directly has a set of one resource for each.</summary>
/// <param name="Sets">For a colocation, each set follows the next one. For an order, each set starts before the next one.</param>
internal sealed record PacemakerConstraint(
    ImportSourceLine Origin, PacemakerConstraintKind Kind, string Id, IReadOnlyList<PacemakerResourceSet> Sets)
{
    /// <summary>The attributes under their XML names, such as <c>score</c>, <c>node</c>, <c>kind</c> and <c>rsc-pattern</c>.</summary>
    public Dictionary<string, string> Attributes { get; init; } = [];

    public IReadOnlyList<PacemakerRule> Rules { get; init; } = [];

    /// <summary>Why the constraint could not be read completely, as a clause that follows its name. Null if it could.</summary>
    public string? Defect { get; init; }
}
