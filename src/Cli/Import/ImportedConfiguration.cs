using System.Globalization;
using System.Net;
using System.Text;
using Membership.Cli.Configuration;

namespace Membership.Cli.Import;

/// <summary>A node as it goes into the new configuration.</summary>
internal sealed record ImportedNode(int Id, string Name, IReadOnlyList<IPEndPoint> Links, ulong Votes)
{
    /// <summary>The lines that it was made of.</summary>
    public IReadOnlyList<OriginalLine> Origins { get; init; } = [];

    /// <summary>The files have no name for it, so the import made one up.</summary>
    public bool HasGeneratedName { get; init; }

    /// <summary>Its id as the files have it; null: they have none.</summary>
    public string? OriginalId { get; init; }

    /// <summary>What cuts its power: levels, the devices of one are off together.</summary>
    public IReadOnlyList<IReadOnlyList<ImportedDevice>> Fence { get; init; } = [];
}

/// <summary>What the files of another product say, in our terms.</summary>
internal sealed record ImportedConfiguration
{
    /// <summary>Name of the cluster.</summary>
    public required string Cluster { get; init; }

    /// <summary>What it was made from, as it reads after "made from".</summary>
    public required string Source { get; init; }

    /// <summary>Why the old key does not go on, as a sentence.</summary>
    public required string OldKey { get; init; }

    /// <summary>Token timeout, ms; null: the profile lan.</summary>
    public long? TokenMs { get; init; }

    /// <summary>Consensus timeout, ms; null: 1.2 x token.</summary>
    public long? ConsensusMs { get; init; }

    /// <summary>The lines that the timing was made of.</summary>
    public IReadOnlyList<OriginalLine> TimingOrigins { get; init; } = [];

    /// <summary>passive, active or round-robin; null: not said.</summary>
    public string? LinkPolicy { get; init; }

    /// <summary>Priority of each link; empty: equal.</summary>
    public IReadOnlyList<int> LinkPriorities { get; init; } = [];

    /// <summary>The quorum section, key and value, in order.</summary>
    public required IReadOnlyList<(string Key, string Value)> Quorum { get; init; }

    /// <summary>The lines that the quorum section was made of.</summary>
    public IReadOnlyList<OriginalLine> QuorumOrigins { get; init; } = [];

    /// <summary>fencing.delay; null: the default.</summary>
    public TimeSpan? FencingDelay { get; init; }

    /// <summary>All nodes, ascending by id.</summary>
    public required IReadOnlyList<ImportedNode> Nodes { get; init; }

    /// <summary>What the cluster runs, in the order of the files.</summary>
    public IReadOnlyList<ImportedResource> Resources { get; init; } = [];

    /// <summary>Passwords of power devices, each in a file beside the configuration.</summary>
    public IReadOnlyList<ImportedSecret> Secrets => [.. Nodes.SelectMany(static node => node.Fence).SelectMany(static level => level).SelectMany(static device => device.Secrets).Select(static secret => secret.File).Distinct()];

    /// <summary>What the operator has to know about all resources; each line is a comment above them.</summary>
    public IReadOnlyList<string> Remarks { get; init; } = [];

    /// <summary>The configuration file with the notes as comments.</summary>
    public string Render(IReadOnlyList<ImportNote> notes)
    {
        var text = new StringBuilder();
        text.Append(CultureInfo.InvariantCulture, $"""
            # Configuration of the cluster "{Cluster}", made from {Comment(Source)}: the same file on every node, as /etc/membership/membership.yaml.
            # Check it with: mbr config check FILE
            cluster: "{Cluster}"

            # Beside this file; mode 0600, or the daemon refuses to start. A new key: {OldKey}.
            key_file: "{Cluster}.key"


            """);
        AppendOrigins(text, "", TimingOrigins);
        text.Append("timing: ").Append(Timing()).Append('\n');
        if (LinkPolicy is not null)
            text.Append("link_policy: ").Append(LinkPolicy).Append('\n');
        if (LinkPriorities.Count > 0)
            text.Append("link_priorities: [").AppendJoin(", ", LinkPriorities).Append("]\n");
        AppendOrigins(text, "", QuorumOrigins);
        text.Append("quorum: { ").AppendJoin(", ", Quorum.Select(static item => $"{item.Key}: {item.Value}")).Append(" }\n");
        if (FencingDelay is { } delay)
            text.Append("fencing: { delay: ").Append(PowerTimes.Text(delay)).Append(" }\n");
        text.Append("nodes:\n");
        foreach (var node in Nodes)
        {
            AppendOrigins(text, "  ", node.Origins);
            text.Append(CultureInfo.InvariantCulture, $"  - {{ name: \"{node.Name}\", id: {node.Id}, links: [{string.Join(", ", node.Links.Select(static link => $"\"{link}\""))}]{Votes(node)}{Fence(node)} }}\n");
        }
        AppendResources(text);
        foreach (var same in ImportNote.Ordered(notes).GroupBy(static note => note.Kind))
        {
            text.Append(CultureInfo.InvariantCulture, $"\n# {Heading(same.Key)}\n");
            foreach (var note in same)
                text.Append(CultureInfo.InvariantCulture, $"# {(note.File.Length == 0 ? "line" : Comment(Path.GetFileName(note.File)))}{(note.Line == 0 ? "" : $" {note.Line}")}: {Comment(note.Text)}\n");
        }
        return text.ToString();
    }

    /// <summary>A text in double quotes, as YAML and JSON read it.</summary>
    public static string Quote(string text)
    {
        // Not as JSON is written elsewhere: two \u for one letter are JSON, but no YAML.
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

    private string Heading(NoteKind kind) => kind switch
    {
        NoteKind.Decision => "For you to decide or to do:",
        NoteKind.Difference => "Different from before:",
        _ => $"Lines of {Comment(Source.StartsWith("a ", StringComparison.Ordinal) ? Source[2..] : Source)} without a counterpart:",
    };

    private void AppendResources(StringBuilder text)
    {
        if (Resources.Count == 0)
            return;
        text.Append('\n');
        foreach (var remark in Remarks)
            text.Append("# ").Append(Comment(remark)).Append('\n');
        text.Append("resources:\n");
        foreach (var resource in Resources)
        {
            AppendOrigins(text, "  ", resource.Origins);
            text.Append("  - { name: ").Append(Quote(resource.Name)).Append(", type: ").Append(resource.Type);
            foreach (var (key, value) in resource.Words)
                text.Append(", ").Append(key).Append(": ").Append(value);
            text.Append(" }\n");
        }
    }

    private static void AppendOrigins(StringBuilder text, string indent, IReadOnlyList<OriginalLine> origins)
    {
        foreach (var origin in origins)
            text.Append(CultureInfo.InvariantCulture, $"{indent}# {Comment(Path.GetFileName(origin.File))} {origin.Number}: {Comment(origin.Text)}\n");
    }

    private static string Comment(string text) => Escape.ForTerminal(text);

    private string Timing()
    {
        if (TokenMs is not { } token)
            return "lan";
        return ConsensusMs is { } consensus ? $"{{ token: {token}ms, consensus: {consensus}ms }}" : $"{{ token: {token}ms }}";
    }

    private static string Fence(ImportedNode node) => node.Fence.Count == 0 ? "" : $", fence: [{string.Join(", ", node.Fence.Select(static level => level is [var only] ? only.Text : $"[{string.Join(", ", level.Select(static device => device.Text))}]"))}]";

    private static string Votes(ImportedNode node) => node.Votes == 1 ? "" : $", votes: {node.Votes}";
}
