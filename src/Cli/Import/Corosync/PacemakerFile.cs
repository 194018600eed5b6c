using System.Text.RegularExpressions;

namespace Membership.Cli.Import.Corosync;

/// <summary>A stonith resource of Pacemaker.</summary>
/// <param name="Origin">Without its parameters: a password may be among them.</param>
/// <param name="Name">Its id.</param>
/// <param name="Type">A fence agent, or a plug-in of heartbeat.</param>
/// <param name="Settings">Its parameters, and its other settings under names like <c>meta target-role</c> and <c>op monitor</c>.</param>
internal sealed record PacemakerDevice(OriginalLine Origin, string Name, string Type, IReadOnlyList<ForeignSetting> Settings);

/// <summary>How a fencing level selects its nodes. A node uses the levels of the first kind that selects it.</summary>
internal enum LevelTarget
{
    /// <summary>By name.</summary>
    Name,

    /// <summary>By a regular expression.</summary>
    Pattern,

    /// <summary>By a node attribute, written NAME=VALUE.</summary>
    Attribute,

    /// <summary>Every node.</summary>
    All,
}

/// <summary>Devices that must all be off for one node.</summary>
/// <param name="Index">Levels are tried in this order.</param>
/// <param name="Devices">Their ids.</param>
internal sealed record PacemakerLevel(OriginalLine Origin, LevelTarget Kind, string Target, int Index, IReadOnlyList<string> Devices);

/// <summary>A node as Pacemaker knows it.</summary>
/// <param name="Id">Usually corosync's nodeid.</param>
internal sealed record PacemakerNode(OriginalLine Origin, string Id, string Name, IReadOnlyList<ForeignSetting> Attributes);

/// <summary>Any other part of the configuration: a resource, a constraint, defaults, an alert.</summary>
/// <param name="Agent">For a primitive, like <c>ocf:heartbeat:IPaddr2</c>; otherwise empty.</param>
internal sealed record PacemakerItem(OriginalLine Origin, string Agent = "");

/// <summary>
/// The configuration of Pacemaker, from its CIB or from <c>crm configure show</c>. Every part of the input is in one of the lists.
/// </summary>
/// <param name="Name">The path of the file.</param>
internal sealed partial record PacemakerFile(string Name)
{
    /// <summary>How to get a readable file.</summary>
    public const string Export =
        "write the configuration as XML with cibadmin --query > cib.xml (or pcs cluster cib cib.xml), and import that";

    /// <summary>The stonith resources.</summary>
    public List<PacemakerDevice> Devices { get; } = [];

    /// <summary>The fencing topology.</summary>
    public List<PacemakerLevel> Levels { get; } = [];

    /// <summary>The nodes, if the file lists them.</summary>
    public List<PacemakerNode> Nodes { get; } = [];

    /// <summary>Cluster properties.</summary>
    public List<ForeignSetting> Properties { get; } = [];

    /// <summary>Location constraints with the score -INFINITY. Each is among <see cref="Others"/> too.</summary>
    public List<(string Resource, string Node)> Bans { get; } = [];

    /// <summary>Groups and clones: the ids of their members, and their settings, which the members inherit.</summary>
    public List<(string Name, IReadOnlyList<string> Members, IReadOnlyList<ForeignSetting> Settings)> Parents { get; } = [];

    /// <summary>Everything else.</summary>
    public List<PacemakerItem> Others { get; } = [];

    /// <summary>Whether a text comes from Pacemaker or its tools, in a readable form or not.</summary>
    public static bool Is(string text) => IsXml(text) || Statement().IsMatch(text) || Pcs().IsMatch(text);

    /// <summary>Reads any text; what is wrong goes to <paramref name="notes"/>.</summary>
    public static PacemakerFile Read(string file, string text, List<ImportNote> notes)
    {
        var read = new PacemakerFile(file);
        if (IsXml(text))
            new CibReader(read, notes).Read(text);
        else if (Pcs().IsMatch(text))
            notes.Add(new ImportNote(0, NoteKind.Mistake, $"commands and output of pcs are not read; {Export}") { File = file });
        else
            new CrmReader(read, notes).Read(text);
        return read;
    }

    /// <summary>Whether a score forbids a placement.</summary>
    public static bool IsBan(string score) => score.ToLowerInvariant() is "-inf" or "-infinity" or "-1000000";

    private static bool IsXml(string text) => text.TrimStart().StartsWith('<');

    [GeneratedRegex(@"^[ \t]*(sudo )?(crm )?(configure )?(primitive|property|rsc_template|fencing[_-]topology)\s", RegexOptions.Multiline)]
    private static partial Regex Statement();

    [GeneratedRegex(@"^[ \t]*((sudo )?pcs |Cluster Name:|Stonith Devices:|Resource: \S+ \(class=)", RegexOptions.Multiline)]
    private static partial Regex Pcs();
}
