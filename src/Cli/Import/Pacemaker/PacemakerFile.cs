using System.Text.RegularExpressions;

namespace Membership.Cli.Import.Pacemaker;

/// <summary>A Pacemaker stonith resource (fence device).</summary>
/// <param name="Origin">The source line, with the parameters omitted because they may include a password.</param>
/// <param name="Name">The resource id.</param>
/// <param name="Type">The name of a fence agent or of a heartbeat STONITH plug-in.</param>
/// <param name="Settings">
/// The resource's parameters, plus its other settings under names such as <c>meta target-role</c> and <c>op monitor</c>.
/// </param>
internal sealed record PacemakerFenceDevice(ImportSourceLine Origin, string Name, string Type, IReadOnlyList<SourceSetting> Settings);

/// <summary>
/// The way a fencing level selects its nodes, in order of precedence. A node uses only the levels of the first kind that matches it.
/// </summary>
internal enum FencingLevelTargetKind
{
    /// <summary>The level selects a node by its name.</summary>
    Name,

    /// <summary>The level selects nodes whose names match a regular expression.</summary>
    Pattern,

    /// <summary>The level selects nodes by a node attribute, written as NAME=VALUE.</summary>
    Attribute,

    /// <summary>The level applies to every node.</summary>
    All,
}

/// <summary>A level of Pacemaker's fencing topology: a set of devices that must all be off for a node to count as fenced.</summary>
/// <param name="Index">The position of the level. Levels are tried in ascending order.</param>
/// <param name="FenceDevices">The resource ids of the level's devices.</param>
internal sealed record PacemakerFencingLevel(
    ImportSourceLine Origin, FencingLevelTargetKind Kind, string Target, int Index, IReadOnlyList<string> FenceDevices);

/// <summary>A node entry in the Pacemaker configuration.</summary>
/// <param name="Id">Pacemaker's node id, which is usually the corosync nodeid.</param>
internal sealed record PacemakerNode(ImportSourceLine Origin, string Id, string Name, IReadOnlyList<SourceSetting> Attributes);

/// <summary>A Pacemaker configuration element that is not imported, such as a resource, constraint, default or alert.</summary>
/// <param name="Agent">The resource agent of a primitive, such as <c>ocf:heartbeat:IPaddr2</c>. Empty for other elements.</param>
internal sealed record UnsupportedPacemakerItem(ImportSourceLine Origin, string Agent = "");

/// <summary>
/// A Pacemaker configuration, parsed from a CIB or from <c>crm configure show</c> output. Every element of the input appears in one of the
/// lists.
/// </summary>
/// <param name="Name">The path of the file.</param>
internal sealed partial record PacemakerFile(string Name)
{
    /// <summary>Instructions for exporting Pacemaker's configuration in an importable format. Appended to error messages.</summary>
    public const string ExportHint =
        "export the configuration as XML with cibadmin --query > cib.xml (or pcs cluster cib cib.xml) and import that file";

    /// <summary>The stonith resources.</summary>
    public List<PacemakerFenceDevice> FenceDevices { get; } = [];

    /// <summary>The fencing topology.</summary>
    public List<PacemakerFencingLevel> FencingLevels { get; } = [];

    /// <summary>The nodes, if the file lists them.</summary>
    public List<PacemakerNode> Nodes { get; } = [];

    /// <summary>Cluster properties.</summary>
    public List<SourceSetting> Properties { get; } = [];

    /// <summary>The location constraints with the score -INFINITY. Each one also appears in <see cref="UnsupportedItems"/>.</summary>
    public List<(string Resource, string Node)> BanConstraints { get; } = [];

    /// <summary>The groups and clones, each with the ids of its members and the settings that the members inherit.</summary>
    public List<(string Name, IReadOnlyList<string> Members, IReadOnlyList<SourceSetting> Settings)> Parents { get; } = [];

    /// <summary>The configuration elements that are not imported and are only reported.</summary>
    public List<UnsupportedPacemakerItem> UnsupportedItems { get; } = [];

    /// <summary>Returns whether the text comes from Pacemaker or its tools, even if its format cannot be imported.</summary>
    public static bool Recognizes(string text) => IsXml(text) || CrmStatementPattern().IsMatch(text) || PcsOutputPattern().IsMatch(text);

    /// <summary>Parses a Pacemaker configuration in XML or crm shell format. Errors are added to <paramref name="notes"/>.</summary>
    public static PacemakerFile Read(string file, string text, List<ImportNote> notes)
    {
        var parsed = new PacemakerFile(file);
        if (IsXml(text))
            new CibReader(parsed, notes).Read(text);
        else if (PcsOutputPattern().IsMatch(text))
            notes.Add(new ImportNote(
                0, ImportNoteSeverity.Mistake, $"pcs commands and pcs output cannot be imported; {ExportHint}")
            { File = file });
        else
            new CrmShellReader(parsed, notes).Read(text);
        return parsed;
    }

    /// <summary>Returns whether a constraint score is -INFINITY, which bans the resource from the node.</summary>
    public static bool IsBanScore(string score) => score.ToLowerInvariant() is "-inf" or "-infinity" or "-1000000";

    private static bool IsXml(string text) => text.TrimStart().StartsWith('<');

    [GeneratedRegex(@"^[ \t]*(sudo )?(crm )?(configure )?(primitive|property|rsc_template|fencing[_-]topology)\s", RegexOptions.Multiline)]
    private static partial Regex CrmStatementPattern();

    [GeneratedRegex(@"^[ \t]*((sudo )?pcs |Cluster Name:|Stonith Devices:|Resource: \S+ \(class=)", RegexOptions.Multiline)]
    private static partial Regex PcsOutputPattern();
}
