using System.Text.Json;
using Membership.Changes;
using Membership.Changes.Editing;

namespace Membership.Page;

/// <summary>Makes the change of a form or a button in the text of a draft. Does no I/O.</summary>
internal static class DraftEdits
{
    /// <summary>Returns the text after the draft's edit, if it has one, and the resources in that text.</summary>
    /// <param name="file">The file's name, for error messages.</param>
    /// <exception cref="ChangeException">The edit cannot be made.</exception>
    public static EditedDraft Apply(string file, PageDraft draft)
    {
        YamlEditor editor;
        try
        {
            editor = new YamlEditor(file, draft.Text);
        }
        catch (ChangeException) when (draft.Edit is null)
        {
            return new EditedDraft(draft.Text, null);   // Trying the draft reports the error with its line.
        }

        var text = draft.Edit is { } edit ? Apply(editor, edit).Text : draft.Text;
        return new EditedDraft(text, DraftResource.ListAll(text));
    }

    /// <summary>An edit finds its resource by name, so it must neither create a second one of that name nor choose between two.</summary>
    private static YamlEditor Apply(YamlEditor editor, PageEdit edit) =>
        (edit.Verb, editor.ListNames("resources").Count(name => name == edit.Name)) switch
        {
            _ when edit.Settings.Concat(edit.Unset).Any(string.IsNullOrEmpty) => throw new JsonException(),
            ("add", > 0) => throw new ChangeException(ChangeError.EditRejected, $"it already has a resource named {edit.Name}"),
            (_, > 1) => throw new ChangeException(
                ChangeError.EditRejected, $"it has several resources named {edit.Name}. Rename or remove one in the file"),
            ("add", _) => editor.WithResource(ResourceDefinition.Parse(edit.Name, edit.Type, edit.Settings)),
            ("set", _) => editor.WithSettings(edit.Name, edit.Settings.Select(ResourceDefinition.ParseSetting), edit.Unset),
            ("remove", _) => editor.WithoutResource(edit.Name),
            _ => throw new JsonException(),
        };
}
