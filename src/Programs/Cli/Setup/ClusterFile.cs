using System.Globalization;
using Membership.Changes.Editing;
using Membership.Cli.Access;
using Membership.Cli.Configuration;
using Membership.Configuration;
using Membership.Settings;
using static Membership.Changes.Editing.YamlEditor;

namespace Membership.Cli.Setup;

/// <summary>The text of a configuration file, with the edits that an invitation makes. Edits keep the comments.</summary>
internal sealed class ClusterFile(string path, string text)
{
    private readonly NodeList _list = new(path, text);

    public string Text { get; } = text;

    public string Location { get; } = path;

    public string Cluster => _list.Editor.Root.GetScalarText("cluster") ?? "";

    public IReadOnlyList<NodeListEntry> Nodes => _list.Nodes;

    public long TotalVotes => Nodes.Sum(static node => (long)(node.Votes ?? 1));

    public MappingSpan? Quorum => _list.Editor.Root.Find("quorum") as MappingSpan;

    public string QuorumMode => Quorum?.GetScalarText("mode") ?? "majority";

    public MappingSpan? Witness => Quorum?.Find("witness") as MappingSpan;

    /// <summary>The absolute path of the key file.</summary>
    public string KeyFile => Path.GetFullPath(
        _list.Editor.Root.GetScalarText("key_file") ?? throw SetupReports.Fail($"{Location} has no key_file", "add the setting"),
        new ManagedDirectory(Location).Location);

    private YamlEditor Editor => _list.Editor;

    public static ClusterFile Read(string path) => new(path, DurableFile.ReadText(path));

    public KeyFileEntry ReadActiveKey() => KeyFileEntry.Read(KeyFile).FirstOrDefault(static key => key.IsActive)
        ?? throw SetupReports.Fail($"{KeyFile} has no active key", "restore the file from another node");

    public NodeListEntry? FindNode(string name) => Nodes.FirstOrDefault(node => node.Name == name);

    public bool HasFencing(string name) => (Editor.Find(["nodes", name, "fence"]) ?? Editor.Find(["nodes", name, "watchdog"])) is not null;

    /// <summary>Adds a node without votes.</summary>
    /// <param name="highestId">The highest node id that the cluster remembers.</param>
    public ClusterFile WithNode(string name, IReadOnlyList<LinkAddress> links, uint highestId = 0) =>
        From(_list.With(new NodeListEntry(name, Math.Max(_list.ChooseUnusedId(), highestId + 1), links, 0)));

    /// <summary>Moves a node to another host. Its fence devices are dropped, because they would power off the old one.</summary>
    public ClusterFile WithOtherHost(string name, IReadOnlyList<LinkAddress> links) => From(
        Editor.With(["nodes", name, "fence"], null)
            .With(["nodes", name, "links"], CreateList(links.Select(link => CreateScalar($"{link}")))));

    public ClusterFile WithVotes(string name, ulong votes) =>
        From(Editor.With(["nodes", name, "votes"], votes == 1 ? null : CreateScalar(votes.ToString(CultureInfo.InvariantCulture))));

    /// <summary>Adds a witness, or replaces the address and the credentials of the present one.</summary>
    public ClusterFile WithWitness(LinkAddress address, string fingerprint, int keyId)
    {
        var editor = Quorum is null ? Editor.With(["quorum", "mode"], CreateScalar("majority")) : Editor;
        if (Witness is null) editor = editor.With(["quorum", "witness", "algorithm"], CreateScalar("ffsplit"));
        (string Key, YamlSpan? Value)[] changes =
        [
            ("address", CreateScalar($"{address}")), ("key_id", CreateScalar(keyId.ToString(CultureInfo.InvariantCulture))),
            ("fingerprint", CreateScalar(fingerprint) with { NeedsQuotes = true }),
            ("ca_file", null), ("certificate_file", null), ("key_file", null),
        ];
        return From(changes.Aggregate(editor, static (each, change) => each.With(["quorum", "witness", change.Key], change.Value)));
    }

    public ClusterFile WithWitnessKey(int keyId) => new(Location, WitnessKey.Set(Location, Text, keyId));

    private ClusterFile From(YamlEditor editor) => new(Location, editor.Text);
}
