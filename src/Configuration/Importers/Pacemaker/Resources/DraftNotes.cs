namespace Membership.Import.Pacemaker.Resources;

/// <summary>Collects the notes of the imported drafts.</summary>
internal static class DraftNotes
{
    /// <summary>Adds the notes to the import's list. A note about placement names all resources that move together.</summary>
    public static void Collect(List<ResourceDraft> drafts, ColocationForest forest, List<ImportNote> notes)
    {
        foreach (var draft in drafts)
        {
            if (draft.DisabledReason is { } reason)
                draft.Report(ImportNoteSeverity.Decision,
                    $"is commented out, because {reason}; remove the # when the cluster should start it");
            var companions = forest.GetTree(draft).FindAll(other => other != draft && other.DisabledReason is null);
            foreach (var note in draft.Notes.DistinctBy(static note => note.Text))
            {
                if (note.Placement is not { } placement || draft.DisabledReason is not null)
                {
                    if (note.Placement?.Cause != PlacementCauses.Tie)
                        notes.Add(note with { Placement = null });
                    continue;
                }
                List<string> names = [draft.Name, .. companions.Select(static other => other.Name)];
                notes.Add(note with
                {
                    Text = companions.Count == 0
                        ? note.Text
                        : $"{draft.Name} (with {string.Join(", ", names.Skip(1))}){note.Text[draft.Name.Length..]}",
                    Placement = placement with { Resources = names },
                });
            }
        }
    }
}
