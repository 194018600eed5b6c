namespace Membership.Cli.Import.Pacemaker;

/// <summary>Lists the parts of Pacemaker's configuration that are not imported.</summary>
internal static class PacemakerSkippedItems
{
    /// <summary>Properties that Pacemaker maintains itself.</summary>
    private static readonly string[] InternalProperties =
        ["dc-version", "cluster-infrastructure", "cluster-name", "last-lrm-refresh", "have-watchdog", "expected-quorum-votes"];

    /// <summary>Adds a note for each resource, constraint, node attribute and unused property.</summary>
    public static void Report(PacemakerFile file, SourceSettings properties, PacemakerNodeMatcher names, List<ImportNote> notes)
    {
        foreach (var item in file.UnsupportedItems)
            notes.Add(ImportNote.At(
                item.Origin, ImportNoteSeverity.Decision, $"{item.Origin.Text}: not imported; {GetMigrationHint(item.Agent)}"));
        foreach (var property in properties.Unused)
            notes.Add(InternalProperties.Contains(property.Name)
                ? ImportNote.At(property.Origin, ImportNoteSeverity.Information,
                    $"property {property.Name}: not imported; Pacemaker sets it for its own use")
                : ImportNote.At(
                    property.Origin, ImportNoteSeverity.Decision, $"property {property.Name}: not imported; {GetMigrationHint("")}"));
        foreach (var node in file.Nodes)
            if (names.Find(node.Name) is null)
                notes.Add(ImportNote.At(node.Origin, ImportNoteSeverity.Decision,
                    $"{node.Origin.Text}: not imported; corosync.conf has no such node"));
            else if (node.Attributes.Count > 0)
                notes.Add(ImportNote.At(node.Origin, ImportNoteSeverity.Decision,
                    $"{node.Origin.Text}: the node's attributes are not "
                        + $"imported: {string.Join(", ", node.Attributes.Select(static each => each.Name))}"));
    }

    private static string GetMigrationHint(string agent) => agent.Split(':') switch
    {
        [""] => "see docs/operating/from-corosync.md, \"Resources, constraints and properties\"",
        [.., "IPaddr" or "IPaddr2" or "IPv6addr"] => "add it under resources: with type: ip",
        ["systemd" or "service", ..] => "add it under resources: with type: systemd",
        ["lsb" or "heartbeat", ..] => "add it under resources: with type: script",
        _ => "OCF agents are not supported: run the service as a systemd unit or a script",
    };
}
