namespace Membership.Import.Pacemaker;

/// <summary>Matches Pacemaker's node names to the nodes in corosync.conf.</summary>
internal sealed class PacemakerNodeMatcher(IReadOnlyList<ImportedNode> nodes, IReadOnlyList<PacemakerNode> pacemakerNodes)
{
    private readonly List<PacemakerNode> _pacemakerNodes = [.. pacemakerNodes.Where(static node => !node.Name.Any(char.IsControl))];

    /// <summary>Finds the node that a name or address identifies. Returns null if no node or several nodes match.</summary>
    public ImportedNode? Find(string name)
    {
        if (ImportedAddressParser.Parse(name) is { } address)
            return SingleOrNull(nodes.Where(node => node.Name == name || node.Links.Any(link => link.Address.Equals(address))));
        return SingleOrNull(nodes.Where(node => IsSameHostName(GetKnownName(node), name)))
            ?? (_pacemakerNodes.Any(each => IsSameHostName(each.Name, name))
                && _pacemakerNodes.Any(each => IsShortNameOf(each.Name, name) || IsShortNameOf(name, each.Name))
                ? null   // In Pacemaker, the short name and the fully qualified name are different nodes.
                : SingleOrNull(
                    nodes.Where(node => GetKnownName(node) is { } known && (IsShortNameOf(known, name) || IsShortNameOf(name, known)))));
    }

    /// <summary>Returns the name that Pacemaker passes to a fence agent for the node, or null if neither file contains a name.</summary>
    public string? GetPacemakerName(ImportedNode node) =>
        _pacemakerNodes.FirstOrDefault(each => Find(each.Name) == node)?.Name ?? GetKnownName(node);

    /// <summary>Returns the node's Pacemaker attributes, each formatted as NAME=VALUE.</summary>
    public IEnumerable<string> GetNodeAttributes(ImportedNode node) =>
        _pacemakerNodes.Where(each => Find(each.Name) == node).SelectMany(static each => each.Attributes)
            .Select(static each => $"{each.Name}={each.Value}");

    /// <summary>Compares two host names, ignoring case.</summary>
    public static bool IsSameHostName(string? left, string right) => string.Equals(left, right, StringComparison.OrdinalIgnoreCase);

    // A generated name must not be matched, because Pacemaker's n1 may be the node with id 2. Match such nodes by id only.
    private string? GetKnownName(ImportedNode node) => node.HasGeneratedName
        ? _pacemakerNodes.FirstOrDefault(each => each.Id == node.OriginalId)?.Name
        : node.Name;

    private static bool IsShortNameOf(string name, string full) =>
        !name.Contains('.', StringComparison.Ordinal) && full.StartsWith($"{name}.", StringComparison.OrdinalIgnoreCase);

    private static ImportedNode? SingleOrNull(IEnumerable<ImportedNode> found) => found.Take(2).ToList() is [var only] ? only : null;
}
