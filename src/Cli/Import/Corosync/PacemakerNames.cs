namespace Membership.Cli.Import.Corosync;

/// <summary>Matches the node names of Pacemaker with the nodes of corosync.conf.</summary>
internal sealed class PacemakerNames(IReadOnlyList<ImportedNode> nodes, IReadOnlyList<PacemakerNode> all)
{
    private readonly List<PacemakerNode> _listed = [.. all.Where(static node => !node.Name.Any(char.IsControl))];

    /// <summary>The node that a name means beyond doubt. Null: none, or several.</summary>
    public ImportedNode? Find(string name)
    {
        if (ForeignAddress.Parse(name) is { } address)
            return Only(nodes.Where(node => node.Name == name || node.Links.Any(link => link.Address.Equals(address))));
        return Only(nodes.Where(node => IsSame(KnownName(node), name)))
            ?? (_listed.Any(each => IsSame(each.Name, name))
                && _listed.Any(each => IsShortFor(each.Name, name) || IsShortFor(name, each.Name))
                ? null   // Pacemaker has a node of each spelling
                : Only(nodes.Where(node => KnownName(node) is { } known && (IsShortFor(known, name) || IsShortFor(name, known)))));
    }

    /// <summary>The name that Pacemaker passes to an agent for a node. Null: neither file has it.</summary>
    public string? NameOf(ImportedNode node) => _listed.FirstOrDefault(each => Find(each.Name) == node)?.Name ?? KnownName(node);

    /// <summary>The attributes of a node, each as NAME=VALUE.</summary>
    public IEnumerable<string> AttributesOf(ImportedNode node) =>
        _listed.Where(each => Find(each.Name) == node).SelectMany(static each => each.Attributes)
            .Select(static each => $"{each.Name}={each.Value}");

    /// <summary>Host names ignore case.</summary>
    public static bool IsSame(string? left, string right) => string.Equals(left, right, StringComparison.OrdinalIgnoreCase);

    // A name that the import made up says nothing: Pacemaker's n1 may be the node with id 2. Only the id connects the two.
    private string? KnownName(ImportedNode node) => node.HasGeneratedName
        ? _listed.FirstOrDefault(each => each.Id == node.OriginalId)?.Name
        : node.Name;

    private static bool IsShortFor(string name, string full) =>
        !name.Contains('.', StringComparison.Ordinal) && full.StartsWith($"{name}.", StringComparison.OrdinalIgnoreCase);

    private static ImportedNode? Only(IEnumerable<ImportedNode> found) => found.Take(2).ToList() is [var only] ? only : null;
}
