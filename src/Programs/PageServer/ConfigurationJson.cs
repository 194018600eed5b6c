using Membership.Changes;
using Membership.Configuration;

namespace Membership.Page;

/// <summary>A draft of the configuration file, which the browser keeps.</summary>
/// <param name="Base">The version from which the draft began.</param>
/// <param name="Edit">For <c>/config/edit</c>: the change to make in the text.</param>
internal sealed record PageDraft(string Text, ulong Base, PageEdit? Edit = null);

/// <summary>A change of one resource, with the arguments of <c>mbr resource add</c>, <c>set</c> or <c>remove</c>.</summary>
internal sealed record PageEdit(string Verb, string Name, string Type, string[] Settings, string[] Unset);

/// <param name="Resources">Null if the text is not a YAML mapping.</param>
internal sealed record EditedDraft(string Text, IEnumerable<DraftResource>? Resources) : IPageJson;

internal sealed record OpenedDraft(string Text, IEnumerable<DraftResource> Resources, string File, ulong Base, IEnumerable<DraftForm> Forms)
    : IPageJson;

/// <param name="Settings">Pairs of a key and its value, for the form.</param>
/// <param name="Summary">The first settings with their passwords hidden, for the list.</param>
internal sealed record DraftResource(string Name, string Type, IEnumerable<string[]> Settings, string Summary)
{
    private const int SettingsListed = 3;

    public static IEnumerable<DraftResource> ListAll(string text) => WrittenResource.ListAll(text).Zip(
        WrittenResource.ListRedacted(text),
        static (written, redacted) => new DraftResource(
            written.Name, written.Type, written.Settings.Select(static setting => new[] { setting.Key, setting.Value }),
            string.Join(", ", redacted.Settings.Take(SettingsListed).Select(static setting => $"{setting.Key}: {setting.Value}"))));
}

internal sealed record DraftForm(string Type, string Summary, IEnumerable<DraftField> Fields)
{
    /// <summary>The optional keys that most resources of a type set. The form shows them without unfolding.</summary>
    private static readonly Dictionary<string, string[]> CommonKeys = new()
    {
        ["ip"] = ["interface"],
        ["systemd"] = ["health.http"],
        ["process"] = ["user"],
        ["route"] = ["via"],
        ["hook"] = ["started", "stopped"],
        ["mount"] = ["fstype", "options"],
        ["ocf"] = ["parameters"],
        ["container"] = ["ports", "volumes"],
        ["balancer"] = ["method"],
    };

    public static DraftForm From(ResourceForm form) => new(form.Type, form.Summary, form.Fields.Select(field => new DraftField(
        field.Key, field.Meaning, field.Default, field.Range, field.IsRequired,
        field.Key is "with" or "prefer" || CommonKeys.GetValueOrDefault(form.Type, []).Contains(field.Key), field.IsList, field.Choices)));
}

internal sealed record DraftField(
    string Key, string Meaning, string Default, string Range, bool Required, bool Common, bool List, IEnumerable<string> Choices);

internal sealed record DraftErrors(IEnumerable<string> Errors) : IPageJson;

/// <summary>The predicted effects of applying a valid draft.</summary>
internal sealed record DraftForecast(
    bool Unchanged, ulong Version, IEnumerable<DraftLine> Lines, IEnumerable<string> Consequences, IEnumerable<string> Warnings,
    IEnumerable<DraftNode> Nodes, IEnumerable<DraftMove> Moves) : IPageJson
{
    public IEnumerable<string> Errors { get; } = [];

    public static DraftForecast From(ChangePreview preview)
    {
        var after = preview.Simulation.Resources ?? new V1.ResourceTable();
        // A long list of moves must not bury a change of quorum.
        var consequences = preview.DescribeConsequences().Except(preview.DescribeMoves()).Concat(preview.DescribeMoves());
        return new DraftForecast(
            preview.DryRun.Unchanged, preview.DryRun.Version, preview.Lines.Select(DraftLine.From), consequences, preview.DryRun.Warnings,
            after.Nodes.Select(node => new DraftNode(
                node.Node, node.Name, node.Present,
                after.Resources.Where(each => each.Owner == node.Node).Select(static each => each.Name))),
            preview.Moves.Select(static move => new DraftMove(move.Name, move.From, move.To)));
    }
}

internal sealed record DraftLine(int Number, bool Added, string Text)
{
    public static DraftLine From(LineChange line) => new(line.Number, line.IsAdded, line.Text);
}

internal sealed record DraftNode(uint Id, string Name, bool Present, IEnumerable<string> Runs);

internal sealed record DraftMove(string Name, uint From, uint To);

/// <param name="Pending">The version is committed, but not known to be active.</param>
internal sealed record DraftOutcome(string Result, bool Pending = false) : IPageJson;

/// <summary>The versions that this node stores, newest first.</summary>
internal sealed record PageVersions(ulong Installed, IEnumerable<PageVersion> Versions) : IPageJson;

/// <param name="Change">What the version has changed, in one line. Empty if this node lacks the version before.</param>
internal sealed record PageVersion(ulong Version, string Author, long At, string Change);

/// <param name="Lines">The changes from the version before, with passwords hidden. Null if this node lacks that version.</param>
internal sealed record PageVersionFile(string Text, IEnumerable<DraftLine>? Lines) : IPageJson;
