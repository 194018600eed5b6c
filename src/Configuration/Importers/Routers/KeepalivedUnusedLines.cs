namespace Membership.Import.Routers;

/// <summary>Lists the statements and words of a keepalived.conf that no reader has marked as used.</summary>
internal static class KeepalivedUnusedLines
{
    /// <summary>Adds a note for each of them. The lines of an unused section get a note each.</summary>
    public static void Report(IEnumerable<KeepalivedLine> lines, List<ImportNote> notes)
    {
        foreach (var line in lines) Report(line, section: null, inherited: null, notes);
    }

    /// <param name="inherited">The explanation of the enclosing section, if that is unused.</param>
    private static void Report(
        KeepalivedLine line, KeepalivedLine? section, (ImportNoteSeverity Kind, string Reason)? inherited, List<ImportNote> notes)
    {
        var explanation = inherited;
        if (line.UsedWordCount > 0) explanation = null;
        else explanation ??= KeepalivedKeywords.Explain(section, line);
        // Any word in these sections may be a secret.
        var text = section?.Key is "authentication" or "auth_hmac" && line.Key is not ("auth_type" or "auth_pass")
            ? $"a line of {section.Key}"
            : line.Origin.Text;
        if (explanation is var (kind, reason))
            notes.Add(ImportNote.At(line.Origin, kind, $"{text}: {reason}"));
        else if (line.Words.Count > line.UsedWordCount)
        {
            var rest = KeepalivedFile.Redact(line.Words).Skip(line.UsedWordCount).DefaultIfEmpty("(hidden)");
            notes.Add(line.CreateNote(ImportNoteSeverity.Difference, $"words that are not imported: {string.Join(' ', rest)}"));
        }
        foreach (var child in line.Children) Report(child, line, explanation, notes);
    }
}
