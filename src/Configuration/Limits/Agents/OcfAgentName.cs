using System.Diagnostics.CodeAnalysis;

namespace Membership.Settings.Agents;

/// <summary>The name of an OCF resource agent, such as <c>heartbeat:nginx</c>.</summary>
public sealed record OcfAgentName
{
    private const string ClassPrefix = "ocf:";
    private const int PartLengthMax = 128;

    private OcfAgentName(string provider, string type) => (Provider, Type) = (provider, type);

    /// <summary>The directory of the agents and their libraries on this host: <c>OCF_ROOT</c>, or else /usr/lib/ocf.</summary>
    public static string Root => ChooseRoot(Environment.GetEnvironmentVariable("OCF_ROOT"));

    /// <summary>The agent's directory below <c>resource.d</c>.</summary>
    public string Provider { get; }

    /// <summary>The agent's file name.</summary>
    public string Type { get; }

    /// <summary>How an operator gets the agent onto a node, as a sentence.</summary>
    public string InstallationAdvice => Provider switch
    {
        "heartbeat" => "Check the name with mbr resource agents, or run: apt install resource-agents (on Ubuntu: resource-agents-extra)",
        "pacemaker" => "Check the name with mbr resource agents, or run: apt install --no-install-recommends pacemaker-resource-agents",
        _ => "Check the name with mbr resource agents, or copy the agent to each node.",
    };

    /// <summary>Returns the root directory for a value of <c>OCF_ROOT</c>, which may be unset.</summary>
    public static string ChooseRoot(string? variable) => string.IsNullOrEmpty(variable) ? "/usr/lib/ocf" : Path.GetFullPath(variable);

    /// <summary>Parses <c>PROVIDER:TYPE</c>, or Pacemaker's spelling <c>ocf:PROVIDER:TYPE</c>.</summary>
    public static bool TryParse(string text, [NotNullWhen(true)] out OcfAgentName? name)
    {
        var parts = text.Split(':', 4);
        if (parts.Length == 3 && text.StartsWith(ClassPrefix, StringComparison.Ordinal)) parts = parts[1..];
        name = parts is [var provider, var type] && IsValidPart(provider) && IsValidPart(type) ? new OcfAgentName(provider, type) : null;
        return name is not null;
    }

    /// <summary>Lists the agents that are installed below a root directory, sorted by name.</summary>
    /// <exception cref="UnauthorizedAccessException">A directory cannot be read.</exception>
    public static IReadOnlyList<OcfAgentName> ListInstalled(string root)
    {
        var providers = Path.Combine(root, "resource.d");
        if (!Directory.Exists(providers)) return [];
        return
        [
            .. Directory.EnumerateDirectories(providers)
                .SelectMany(Directory.EnumerateFiles)
                .Select(static path => new OcfAgentName(Path.GetFileName(Path.GetDirectoryName(path)) ?? "", Path.GetFileName(path)))
                .Where(name => IsValidPart(name.Provider) && IsValidPart(name.Type) && name.IsExecutable(root))
                .OrderBy(static name => name.ToString(), StringComparer.OrdinalIgnoreCase),
        ];
    }

    /// <summary>Returns the path of the agent's program.</summary>
    public string GetPath(string root) => Path.Combine(root, "resource.d", Provider, Type);

    /// <summary>Returns the variables that every action of the agent gets, including <c>meta-data</c>.</summary>
    public Dictionary<string, string> CreateEnvironment(string root) => new()
    {
        ["OCF_ROOT"] = root,
        ["OCF_RA_VERSION_MAJOR"] = "1",
        ["OCF_RA_VERSION_MINOR"] = "1",
        ["OCF_RESOURCE_PROVIDER"] = Provider,
        ["OCF_RESOURCE_TYPE"] = Type,
        ["OCF_RESOURCE_INSTANCE"] = Type,
    };

    /// <inheritdoc/>
    public override string ToString() => $"{Provider}:{Type}";

    private bool IsExecutable(string root) =>
        new FileInfo(GetPath(root)) is { Exists: true } file && file.UnixFileMode.HasFlag(UnixFileMode.UserExecute);

    private static bool IsValidPart(string part) =>
        part.Length is > 0 and <= PartLengthMax && char.IsAsciiLetterOrDigit(part[0])
        && part.All(static each => char.IsAsciiLetterOrDigit(each) || each is '-' or '_' or '.' or '+');
}
