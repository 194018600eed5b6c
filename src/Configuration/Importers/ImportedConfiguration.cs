using System.Globalization;
using System.Net;
using System.Text;
using Membership.Text;

namespace Membership.Import;

/// <summary>A node in the generated configuration.</summary>
public sealed record ImportedNode(int Id, string Name, IReadOnlyList<IPEndPoint> Links, ulong Votes)
{
    /// <summary>The source lines from which the node was derived.</summary>
    internal IReadOnlyList<ImportSourceLine> SourceLines { get; init; } = [];

    /// <summary>Whether the importer generated the node's name because the imported files contain none.</summary>
    internal bool HasGeneratedName { get; init; }

    /// <summary>The node id in the imported files, or null if they specify none.</summary>
    internal string? OriginalId { get; init; }

    /// <summary>The node's attributes and capacity (<c>has</c>), as names and YAML-formatted values.</summary>
    internal IReadOnlyList<(string Key, string Value)> Attributes { get; init; } = [];

    /// <summary>The node's fence devices, grouped into levels. All devices in a level must be off for the level to succeed.</summary>
    internal IReadOnlyList<IReadOnlyList<ImportedFenceDevice>> FencingLevels { get; init; } = [];
}

/// <summary>The result of an import: another product's configuration translated to Membership settings.</summary>
public sealed record ImportedConfiguration
{
    /// <summary>At up to three bytes for each character, the notes still leave room within the limit of 1 MiB for a file.</summary>
    private const int NotesLengthMax = 256 * 1024;

    /// <summary>The cluster name.</summary>
    public required string ClusterName { get; init; }

    /// <summary>A noun phrase that describes the imported files. It follows "imported from" in the generated file's header.</summary>
    public required string SourceDescription { get; init; }

    /// <summary>A clause that explains why the old key is not reused, for a comment in the generated file.</summary>
    public required string NewKeyReason { get; init; }

    /// <summary>The token timeout in milliseconds, or null to use the <c>lan</c> timing profile.</summary>
    internal long? TokenTimeoutMs { get; init; }

    /// <summary>The value of <c>timing.link_down</c> in milliseconds, or null for its default.</summary>
    internal long? LinkDownTimeoutMs { get; init; }

    /// <summary>The value of <c>dscp</c>, or null for its default.</summary>
    internal int? Dscp { get; init; }

    /// <summary>The source lines from which the timing settings were derived.</summary>
    internal IReadOnlyList<ImportSourceLine> TimingSourceLines { get; init; } = [];

    /// <summary>The link policy (passive, active or round-robin), or null if unspecified.</summary>
    internal string? LinkPolicy { get; init; }

    /// <summary>The priority of each link. Empty if all links have equal priority.</summary>
    internal IReadOnlyList<int> LinkPriorities { get; init; } = [];

    /// <summary>The keys and values of the <c>quorum</c> section, in output order.</summary>
    public required IReadOnlyList<(string Key, string Value)> QuorumSettings { get; init; }

    /// <summary>The source lines from which the <c>quorum</c> section was derived.</summary>
    internal IReadOnlyList<ImportSourceLine> QuorumSourceLines { get; init; } = [];

    /// <summary>The value of <c>fencing.delay</c>, or null for the default.</summary>
    internal TimeSpan? FencingDelay { get; init; }

    /// <summary>All nodes, in ascending id order.</summary>
    public required IReadOnlyList<ImportedNode> Nodes { get; init; }

    /// <summary>The cluster's resources, in the order of the imported files.</summary>
    public IReadOnlyList<ImportedResource> Resources { get; init; } = [];

    /// <summary>The passwords of fence devices and resources, each of which is written to its own file next to the configuration.</summary>
    public IReadOnlyList<ImportedSecret> Secrets =>
    [
        .. Nodes.SelectMany(static node => node.FencingLevels)
            .SelectMany(static level => level)
            .SelectMany(static device => device.Secrets)
            .Select(static secret => secret.File)
            .Distinct(),
        .. Resources.SelectMany(static resource => resource.Secrets),
    ];

    /// <summary>Remarks that apply to all resources. Each becomes a comment line above the <c>resources</c> section.</summary>
    internal IReadOnlyList<string> ResourceComments { get; init; } = [];

    /// <summary>Renders the YAML configuration file, with the import notes as comments.</summary>
    public string Render(IReadOnlyList<ImportNote> notes)
    {
        var text = new StringBuilder();
        text.Append(CultureInfo.InvariantCulture, $"""
            # Configuration of the cluster "{ClusterName}", imported from {EscapeComment(SourceDescription)}. Install the same file on every node as /etc/membership/membership.yaml.
            # Check it with: mbr config check FILE
            cluster: "{ClusterName}"

            # The cluster key, relative to this file. The daemon requires mode 0600. The key is new: {NewKeyReason}.
            key_file: "{ClusterName}.key"


            """);
        AppendSourceLines(text, "", TimingSourceLines);
        text.Append("timing: ").Append(FormatTiming()).Append('\n');
        if (LinkPolicy is not null)
            text.Append("link_policy: ").Append(LinkPolicy).Append('\n');
        if (Dscp is { } dscp)
            text.Append(CultureInfo.InvariantCulture, $"dscp: {dscp}\n");
        if (LinkPriorities.Count > 0)
            text.Append("link_priorities: [").AppendJoin(", ", LinkPriorities).Append("]\n");
        AppendSourceLines(text, "", QuorumSourceLines);
        text.Append("quorum: { ").AppendJoin(", ", QuorumSettings.Select(static item => $"{item.Key}: {item.Value}")).Append(" }\n");
        if (FencingDelay is { } delay)
            text.Append("fencing: { delay: ").Append(FenceTimeouts.Format(delay)).Append(" }\n");
        text.Append("nodes:\n");
        foreach (var node in Nodes)
        {
            AppendSourceLines(text, "  ", node.SourceLines);
            text.Append(
                CultureInfo.InvariantCulture,
                $"  - {{ name: \"{node.Name}\", id: {node.Id}, links: "
                + $"[{string.Join(", ", node.Links.Select(static link => $"\"{link}\""))}]"
                + $"{FormatVotes(node)}{FormatAttributes(node)}{FormatFence(node)} }}\n");
        }
        AppendResources(text);
        var length = 0;
        var shown = ImportNote.Sort(notes)
            .TakeWhile(note => (length += $"# {Path.GetFileName(note.File)} {note.Line}: {note.Text}\n".Length) <= NotesLengthMax).ToList();
        foreach (var group in shown.GroupBy(static note => note.Kind))
        {
            text.Append(CultureInfo.InvariantCulture, $"\n# {GetNoteHeading(group.Key)}\n");
            foreach (var note in group)
                text.Append(
                    CultureInfo.InvariantCulture,
                    $"# {(note.File.Length == 0 ? "line" : EscapeComment(Path.GetFileName(note.File)))}{(note.Line == 0 ? "" : $" {note.Line}")}: {EscapeComment(note.Text)}\n");
        }
        if (shown.Count < notes.Count)
            text.Append(
                CultureInfo.InvariantCulture, $"\n# Notes that are only in the output of the import: {notes.Count - shown.Count}\n");
        return text.ToString();
    }

    /// <summary>Formats text as a double-quoted string that is valid in both YAML and JSON.</summary>
    internal static string Quote(string text)
    {
        // The usual JSON writer is not used here, because it escapes a non-BMP character as a \u surrogate pair, which is invalid in YAML.
        var quoted = new StringBuilder("\"");
        foreach (var rune in text.EnumerateRunes())
            if (rune.Value is '"' or '\\')
                quoted.Append('\\').Append(rune.ToString());
            else if (rune.IsBmp && Escape.ForTerminal(rune.ToString()) != rune.ToString())
                quoted.Append(CultureInfo.InvariantCulture, $"\\u{rune.Value:x4}");
            else
                quoted.Append(rune.ToString());
        return quoted.Append('"').ToString();
    }

    /// <summary>Formats strings as a YAML flow sequence.</summary>
    internal static string FormatList(IEnumerable<string> words) => $"[{string.Join(", ", words.Select(Quote))}]";

    /// <summary>Formats keys and YAML-formatted values as a flow mapping. A key is quoted unless it is a plain word.</summary>
    internal static string FormatMap(IEnumerable<(string Key, string Value)> entries)
    {
        static string FormatKey(string key) =>
            key is [var first, ..] && char.IsAsciiLetter(first)
                && key.All(static each => char.IsAsciiLetterOrDigit(each) || each is '_' or '-')
                ? key
                : Quote(key);

        return $"{{ {string.Join(", ", entries.Select(static each => $"{FormatKey(each.Key)}: {each.Value}"))} }}";
    }

    private string GetNoteHeading(ImportNoteSeverity kind) => kind switch
    {
        ImportNoteSeverity.Decision => "Action needed:",
        ImportNoteSeverity.Difference => "Changed behavior:",
        _ => $"Lines of {EscapeComment(SourceDescription.StartsWith("a ", StringComparison.Ordinal) ? SourceDescription[2..] : SourceDescription)} that have no equivalent:",
    };

    private void AppendResources(StringBuilder text)
    {
        if (Resources.Count == 0)
            return;
        text.Append('\n');
        foreach (var remark in ResourceComments)
            text.Append("# ").Append(EscapeComment(remark)).Append('\n');
        text.Append(Resources.All(static resource => resource.IsDisabled) ? "# resources:\n" : "resources:\n");
        foreach (var resource in Resources)
        {
            AppendSourceLines(text, "  ", resource.SourceLines);
            text.Append(resource.IsDisabled ? "  # " : "  ");
            text.Append("- { name: ").Append(Quote(resource.Name)).Append(", type: ").Append(resource.Type);
            foreach (var (key, value) in resource.Settings)
                text.Append(", ").Append(key).Append(": ").Append(value);
            text.Append(" }\n");
        }
    }

    private static void AppendSourceLines(StringBuilder text, string indent, IReadOnlyList<ImportSourceLine> origins)
    {
        foreach (var origin in origins)
            text.Append(
                CultureInfo.InvariantCulture,
                $"{indent}# {EscapeComment(Path.GetFileName(origin.File))} {origin.Number}: {EscapeComment(origin.Text)}\n");
    }

    private static string EscapeComment(string text) => Escape.ForTerminal(text);

    private string FormatTiming()
    {
        if (TokenTimeoutMs is not { } token)
            return "lan";
        return LinkDownTimeoutMs is { } linkDown ? $"{{ token: {token}ms, link_down: {linkDown}ms }}" : $"{{ token: {token}ms }}";
    }

    private static string FormatFence(ImportedNode node) =>
        node.FencingLevels.Count == 0
            ? ""
            : $", fence: [{string.Join(", ", node.FencingLevels.Select(static level => level is [var only] ? only.Yaml : $"[{string.Join(", ", level.Select(static device => device.Yaml))}]"))}]";

    private static string FormatAttributes(ImportedNode node) => node.Attributes.Count == 0 ? "" : $", has: {FormatMap(node.Attributes)}";

    private static string FormatVotes(ImportedNode node) => node.Votes == 1 ? "" : $", votes: {node.Votes}";
}
