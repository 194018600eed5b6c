using System.Text.RegularExpressions;

namespace Membership.Import.Pacemaker;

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
internal sealed record PacemakerNode(ImportSourceLine Origin, string Id, string Name, IReadOnlyList<SourceSetting> Attributes)
{
    /// <summary>The node's capacity.</summary>
    public IReadOnlyList<SourceSetting> Utilization { get; init; } = [];

    /// <summary>Whether it is a Pacemaker Remote node, which is not a corosync member.</summary>
    public bool IsRemote { get; init; }
}

/// <summary>
/// A Pacemaker configuration, parsed from a CIB or from <c>crm configure show</c> output. Every element of the input appears in at least
/// one of the lists.
/// </summary>
/// <param name="Name">The path of the file.</param>
internal sealed partial record PacemakerFile(string Name)
{
    /// <summary>Instructions for exporting Pacemaker's configuration in an importable format. Appended to error messages.</summary>
    public const string ExportHint =
        "export the configuration as XML with cibadmin --query > cib.xml (or pcs cluster cib cib.xml) and import that file";

    /// <summary>The size limit of a CIB. It is higher than for other files, because it includes the cluster's status.</summary>
    public const int BytesMax = 16 * 1024 * 1024;

    /// <summary>The stonith resources.</summary>
    public List<PacemakerFenceDevice> FenceDevices { get; } = [];

    /// <summary>The fencing topology.</summary>
    public List<PacemakerFencingLevel> FencingLevels { get; } = [];

    /// <summary>The nodes, if the file lists them.</summary>
    public List<PacemakerNode> Nodes { get; } = [];

    /// <summary>Cluster properties.</summary>
    public List<SourceSetting> Properties { get; } = [];

    /// <summary>All resources, templates and tags in file order, including the stonith resources.</summary>
    public List<PacemakerResource> Resources { get; } = [];

    /// <summary>All constraints.</summary>
    public List<PacemakerConstraint> Constraints { get; } = [];

    /// <summary>The settings of <c>rsc_defaults</c>. The first value of a name applies.</summary>
    public List<SourceSetting> ResourceDefaults { get; } = [];

    /// <summary>The settings of <c>op_defaults</c>. The first value of a name applies.</summary>
    public List<SourceSetting> OperationDefaults { get; } = [];

    /// <summary>The statements that crm printed as raw XML, each with its words. They may define or constrain any resource.</summary>
    public List<(ImportSourceLine Origin, IReadOnlyList<string> Words)> RawStatements { get; } = [];

    /// <summary>The location constraints that ban a resource from a named node. They also appear in <see cref="Constraints"/>.</summary>
    public List<(string Resource, string Node)> BanConstraints { get; } = [];

    /// <summary>The groups and clones, each with the ids of its members and the settings that the members inherit.</summary>
    public List<(string Name, IReadOnlyList<string> Members, IReadOnlyList<SourceSetting> Settings)> Parents { get; } = [];

    /// <summary>The configuration elements that are not imported and are only reported, such as ACLs.</summary>
    public List<ImportSourceLine> UnsupportedItems { get; } = [];

    /// <summary>The alert agents, which are only reported.</summary>
    public List<ImportSourceLine> Alerts { get; } = [];

    /// <summary>The statements that crm does not have. Each may be a garbled resource or constraint.</summary>
    public List<ImportSourceLine> UnknownStatements { get; } = [];

    /// <summary>Returns whether the text comes from Pacemaker or its tools, even if its format cannot be imported.</summary>
    public static bool Recognizes(string text) =>
        IsXml(text) || CrmStatementPattern().IsMatch(RemoveColors(text)) || PcsOutputPattern().IsMatch(text);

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
            new CrmShellReader(parsed, notes).Read(RemoveColors(text));
        return parsed;
    }

    /// <summary>Returns whether a constraint score is -INFINITY, which bans the resource from the node.</summary>
    public static bool IsBanScore(string score) => score.ToLowerInvariant() is "-inf" or "-infinity" or "-1000000";

    /// <summary>Returns whether the text is meant to be a CIB.</summary>
    public static bool IsXml(string text) => text.TrimStart().StartsWith('<');

    private static string RemoveColors(string text) => ColorCodePattern().Replace(text, "");

    // A terminal's codes, also as an editor shows them, and the placeholders that crm prints when it has no terminal description.
    [GeneratedRegex(@"(\e|\^\[)(\[[0-9;]*[mK]|\(B)|\x0f|\$\{(NORMAL|BOLD|BLACK|RED|GREEN|YELLOW|BLUE|MAGENTA|CYAN|WHITE)\}")]
    private static partial Regex ColorCodePattern();

    [GeneratedRegex(@"^[ \t]*(sudo )?(crm )?(configure )?(primitive|property|rsc_template|fencing[_-]topology)\s", RegexOptions.Multiline)]
    private static partial Regex CrmStatementPattern();

    [GeneratedRegex(@"^[ \t]*((sudo )?pcs |Cluster Name:|Stonith Devices:|Resource: \S+ \(class=)", RegexOptions.Multiline)]
    private static partial Regex PcsOutputPattern();
}
