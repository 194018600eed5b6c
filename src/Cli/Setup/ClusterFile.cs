using System.Globalization;
using Membership.Cli.Access;
using Membership.Cli.Configuration;
using Membership.Configuration;
using Membership.Settings;

namespace Membership.Cli.Setup;

/// <summary>The text of a configuration file, with the edits that an invitation makes. Edits keep the comments.</summary>
internal sealed class ClusterFile(string path, string text)
{
    private readonly NodeListEditor _list = new(path, text);

    public string Text { get; } = text;

    public string Location { get; } = path;

    public string Cluster => _list.RootMapping.GetScalarText("cluster") ?? "";

    public IReadOnlyList<NodeListEntry> Nodes => _list.ListedNodes;

    public long TotalVotes => Nodes.Sum(static node => (long)(node.Votes ?? 1));

    public MappingSpan? Quorum => _list.RootMapping.Find("quorum") as MappingSpan;

    public string QuorumMode => Quorum?.GetScalarText("mode") ?? "majority";

    public MappingSpan? Witness => Quorum?.Find("witness") as MappingSpan;

    /// <summary>The absolute path of the key file.</summary>
    public string KeyFile => Path.GetFullPath(
        _list.RootMapping.GetScalarText("key_file") ?? throw SetupReports.Fail($"{Location} has no key_file", "add the setting"),
        new ManagedDirectory(Location).Location);

    public static ClusterFile Read(string path) => new(path, DurableFile.ReadText(path));

    public KeyFileEntry ReadActiveKey() => KeyFileEntry.Read(KeyFile).FirstOrDefault(static key => key.IsActive)
        ?? throw SetupReports.Fail($"{KeyFile} has no active key", "restore the file from another node");

    public NodeListEntry? FindNode(string name) => Nodes.FirstOrDefault(node => node.Name == name);

    public bool HasFencing(string name) => (GetEntry(name).Find("fence") ?? GetEntry(name).Find("watchdog")) is not null;

    /// <summary>Adds a node without votes.</summary>
    public ClusterFile WithNode(string name, IReadOnlyList<LinkAddress> links)
    {
        var added = new NodeListEditor(Location, _list.WithNode(new NodeListEntry(name, _list.ChooseUnusedId(), links, 0)));
        return new ClusterFile(Location, added.WithoutHostSettings(name));
    }

    /// <summary>Moves a node to another host. Its fence devices are dropped, because they would power off the old one.</summary>
    public ClusterFile WithOtherHost(string name, IReadOnlyList<LinkAddress> links)
    {
        var editor = new SettingEditor(Location, Text).With(["nodes", name, "fence"], null);
        if (FindNode(name)?.Links.SequenceEqual(links) != true)
            editor = editor.With(
                ["nodes", name, "links"],
                    new SequenceSpan([.. links.Select(link => ResourceDefinition.CreateScalar($"{link}"))], true, 0, 0));
        return new ClusterFile(Location, editor.Text);
    }

    public ClusterFile WithVotes(string name, ulong votes) =>
        votes == 1 ? Remove(GetEntry(name), "votes") : Set(GetEntry(name), "votes", votes.ToString(CultureInfo.InvariantCulture));

    /// <summary>Adds a witness, or replaces the address and the credentials of the present one.</summary>
    public ClusterFile WithWitness(LinkAddress address, string fingerprint, int keyId)
    {
        if (Quorum is null) return Set(_list.RootMapping, "quorum", "{ mode: majority }").WithWitness(address, fingerprint, keyId);
        var file = Witness is null ? Set(Quorum, "witness", "{ algorithm: ffsplit }") : this;
        (string Key, string? Value)[] changes =
        [
            ("address", $"\"{address}\""), ("key_id", keyId.ToString(CultureInfo.InvariantCulture)), ("fingerprint", $"\"{fingerprint}\""),
            ("ca_file", null), ("certificate_file", null), ("key_file", null),
        ];
        foreach (var (key, value) in changes)
        {
            var witness = file.Witness!;   // The section was added above.
            file = value is null ? file.Remove(witness, key) : file.Set(witness, key, value);
        }
        return file;
    }

    private MappingSpan GetEntry(string name) =>
        ((SequenceSpan)_list.RootMapping.Find("nodes")!).Items.Cast<MappingSpan>()   // NodeListEditor has checked the list.
            .Single(entry => entry.GetScalarText("name") == name);

    private ClusterFile Set(MappingSpan map, string key, string value) => new(Location, MappingEditor.Set(Text, map, key, value));

    private ClusterFile Remove(MappingSpan map, string key) => new(Location, MappingEditor.Remove(Text, map, key));
}
