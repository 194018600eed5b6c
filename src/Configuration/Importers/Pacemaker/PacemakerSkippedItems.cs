using Membership.Import.Pacemaker.Resources;

namespace Membership.Import.Pacemaker;

/// <summary>Lists the parts of Pacemaker's configuration that neither the fencing import nor the resource import reads.</summary>
internal static class PacemakerSkippedItems
{
    private const string Hint = "see docs/migration/from-pacemaker.md#what-is-not-imported";

    /// <summary>Properties that Pacemaker maintains itself, or that tune only its own daemons.</summary>
    private static readonly string[] InternalProperties =
    [
        "dc-version", "cluster-infrastructure", "cluster-name", "last-lrm-refresh", "have-watchdog", "expected-quorum-votes",
        "cluster-recheck-interval", "pe-error-series-max", "pe-warn-series-max", "pe-input-series-max",
    ];

    /// <summary>Adds a note for each unsupported element, unknown node and unused property.</summary>
    public static void Report(PacemakerFile file, SourceSettings properties, PacemakerNodeMatcher names, List<ImportNote> notes)
    {
        foreach (var item in file.UnsupportedItems)
            notes.Add(ImportNote.At(item, ImportNoteSeverity.Decision, $"{item.Text}: not imported; {Hint}"));
        foreach (var alert in file.Alerts)
            notes.Add(ImportNote.At(alert, ImportNoteSeverity.Decision, $"{alert.Text}: not imported; {ImportedAlerts.ReplaceAgent}"));
        foreach (var property in properties.Unused.Where(static each => !PacemakerClusterOptions.Reads(each.Name)))
            notes.Add(InternalProperties.Contains(property.Name)
                ? ImportNote.At(property.Origin, ImportNoteSeverity.Information,
                    $"property {property.Name}: not imported; only Pacemaker itself uses it")
                : ImportNote.At(property.Origin, ImportNoteSeverity.Decision, $"property {property.Name}: not imported; {Hint}"));
        foreach (var node in file.Nodes.Where(node => names.Find(node.Name) is null))
            notes.Add(ImportNote.At(node.Origin, ImportNoteSeverity.Decision,
                $"{node.Origin.Text}: not imported; corosync.conf has no such node"));
    }
}
