using Membership.Settings.Agents;

namespace Membership.Import.Pacemaker;

/// <summary>The kinds of elements that a Pacemaker constraint can name.</summary>
internal enum PacemakerResourceKind
{
    Primitive,
    Template,
    Group,
    Clone,
    Bundle,
    Tag,
}

/// <summary>A resource agent, such as <c>ocf:heartbeat:IPaddr2</c>. Only the class <c>ocf</c> has a provider.</summary>
internal sealed record PacemakerAgent(string Class, string Provider, string Type)
{
    /// <summary>The name of an OCF agent. Null for other classes, and if the name is invalid.</summary>
    public OcfAgentName? OcfName => Class == "ocf" && OcfAgentName.TryParse($"ocf:{Provider}:{Type}", out var name) ? name : null;

    public override string ToString() => string.Join(':', new[] { Class, Provider, Type }.Where(static part => part.Length > 0));
}

/// <summary>An operation of a primitive, such as <c>monitor</c>, with all its attributes, meta attributes and parameters.</summary>
internal sealed record PacemakerOperation(string Name, OrderedDictionary<string, string> Settings);

/// <summary>A resource, template or tag as it is written in the file, before anything is inherited.</summary>
internal sealed record PacemakerResource(ImportSourceLine Origin, PacemakerResourceKind Kind, string Id)
{
    /// <summary>The agent of a primitive or template. A primitive that uses a template has the template's agent.</summary>
    public PacemakerAgent Agent { get; init; } = new("", "", "");

    /// <summary>The id of the primitive's template, or null.</summary>
    public string? Template { get; init; }

    /// <summary>The ids of the members of a group, clone, bundle or tag, in order.</summary>
    public IReadOnlyList<string> Members { get; init; } = [];

    public OrderedDictionary<string, string> Parameters { get; } = [];

    /// <summary>The meta attributes, with dashes in place of the underscores of old Pacemaker versions.</summary>
    public OrderedDictionary<string, string> Meta { get; } = [];

    public OrderedDictionary<string, string> Utilization { get; } = [];

    public List<PacemakerOperation> Operations { get; } = [];

    /// <summary>The reasons why the settings above are incomplete, each a clause that follows "because".</summary>
    public List<string> Defects { get; } = [];
}
