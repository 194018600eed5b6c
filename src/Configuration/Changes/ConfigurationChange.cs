using Google.Protobuf;

namespace Membership.Changes;

/// <summary>The installed configuration file from which an edit starts.</summary>
/// <param name="HighestNodeId">The highest node id that the cluster remembers.</param>
public sealed record EditBase(string File, ulong Version, string Text, uint HighestNodeId)
{
    public Editing.YamlEditor Edit() => new(File, Text);
}

/// <summary>A configuration file that is proposed as the next version.</summary>
/// <param name="File">The content, byte for byte.</param>
/// <param name="BaseVersion">The version from which the edit began.</param>
public sealed record ConfigurationChange(ByteString File, ulong BaseVersion)
{
    /// <summary>Creates the change from an edited text.</summary>
    public ConfigurationChange(string text, EditBase start)
        : this(ByteString.CopyFromUtf8(text), start.Version)
    {
    }

    /// <summary>The content of secret files. The daemon takes any other from its configuration directory.</summary>
    public IReadOnlyDictionary<string, byte[]> Secrets { get; init; } = new Dictionary<string, byte[]>();

    /// <summary>Identifies a stamped draft, so that its next edit is not taken for an outdated copy. Empty for other changes.</summary>
    public string DraftId { get; init; } = "";

    /// <summary>The words of the <c>mbr</c> command that has made the edit, such as <c>resource set</c>, or empty.</summary>
    public string Command { get; init; } = "";

    /// <summary>Findings about the change's files, which the preview shows.</summary>
    public IReadOnlyList<string> Warnings { get; init; } = [];

    /// <summary>The resource that the operator has named. The wait covers it even if no start or stop is predicted.</summary>
    public string? NamedResource { get; init; }

    /// <summary>The change removes <see cref="NamedResource"/>.</summary>
    public bool RemovesNamedResource { get; init; }

    /// <summary>Replaces files that were edited by hand.</summary>
    public bool MayOverwrite { get; init; }

    /// <summary>Commits the change even if it leaves a running resource no node.</summary>
    public bool IsForced { get; init; }

    /// <summary>The preview refuses the change if it has <see cref="ChangePreview.Weakenings"/>.</summary>
    public bool MustNotWeaken { get; init; }

    /// <summary>Returns true for <see cref="NamedResource"/> and for its copies.</summary>
    public bool Names(V1.ResourceStatus resource) => resource.Name == NamedResource || resource.CopyOf == NamedResource;
}
