namespace Membership.Import.Routers;

/// <summary>Lists the lines of a keepalived.conf that the import has neither used nor reported.</summary>
internal static class KeepalivedUnusedLines
{
    /// <summary>Adds a note for each unused line. An unused section gets a single note that covers its nested lines.</summary>
    public static void Report(IEnumerable<KeepalivedLine> lines, List<ImportNote> notes)
    {
        foreach (var line in lines.Where(static line => !line.IsReported))
            if (!line.IsUsed)
                notes.Add(
                    ImportNote.At(line.Origin, ImportNoteSeverity.Difference, $"{line.Origin.Text}: not imported; it has no equivalent, "
                        + "nothing refers to it, or a later line overrides it"));
            else
                Report(line.Children, notes);
    }
}
