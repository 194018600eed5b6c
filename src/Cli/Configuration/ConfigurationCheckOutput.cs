using System.Text.Json;

namespace Membership.Cli.Configuration;

/// <summary>The name and link endpoints of a node in the configuration.</summary>
internal sealed record ConfiguredNode(string Name, IReadOnlyList<string> Links);

/// <summary>An error or warning reported by the daemon's configuration check.</summary>
internal sealed record ConfigurationDiagnostic(string File, int Line, string Path, string Text)
{
    /// <summary>The source location for display: file, line and key path, or only the file if the line is unknown.</summary>
    public string Location => Line > 0 ? $"{File}:{Line}: {Path}" : File;
}

/// <summary>The result of running <c>membershipd --check-config</c> on a configuration file.</summary>
/// <param name="Self">The name of the node that the daemon would run as on this host, or null if no node matches.</param>
internal sealed record ConfigurationCheckOutput(
    string? Self, string KeyFile, string Socket, string Digest, double LinkDownMs, IReadOnlyList<ConfiguredNode> Nodes,
    IReadOnlyList<ConfigurationDiagnostic> Errors, IReadOnlyList<ConfigurationDiagnostic> Warnings)
{
    /// <summary>Runs the daemon's configuration check. If the file has errors, the effective values in the result are empty.</summary>
    public static async Task<ConfigurationCheckOutput> ReadAsync(
        CliHost host, string file, string? node, CancellationToken cancellationToken)
    {
        string[] arguments =
            [$"--check-config={file}", "--effective", "--json", .. node is null ? Array.Empty<string>() : [$"--node={node}"]];
        var output = await DaemonExecutable.ReadAsync(host, arguments, cancellationToken);
        try
        {
            using var document = JsonDocument.Parse(output);
            return Parse(document.RootElement);
        }
        catch (JsonException parseError)
        {
            throw new CliException(ErrorCatalogue.DaemonExecutableFailed, parseError, ("program", DaemonExecutable.Find(host)),
                ("detail", output.Length == 0 ? $"it cannot read {file}" : "its --check-config output is not valid JSON"));
        }
    }

    private static ConfigurationCheckOutput Parse(JsonElement output)
    {
        var hasValues = output.TryGetProperty("effective", out var effective);
        string Text(string name) => hasValues && effective.TryGetProperty(name, out var value) ? value.GetString() ?? "" : "";
        return new ConfigurationCheckOutput(
            output.TryGetProperty("self", out var self) ? self.GetString() : null, Text("key_file"), Text("api.socket"),
            Text("config_digest"),
            hasValues && effective.TryGetProperty("timing.link_down_ms", out var linkDown) ? linkDown.GetDouble() : 0,
            hasValues ? [.. effective.GetProperty("nodes").EnumerateArray().Select(static node => new ConfiguredNode(
                node.GetProperty("name").GetString() ?? "",
                [.. node.GetProperty("links").EnumerateArray().Select(static link => link.GetString() ?? "")]))]
                : [],
            ParseDiagnostics(output, "mistakes"), ParseDiagnostics(output, "warnings"));
    }

    private static List<ConfigurationDiagnostic> ParseDiagnostics(JsonElement output, string name) =>
        [.. output.GetProperty(name).EnumerateArray().Select(static each => new ConfigurationDiagnostic(
            each.GetProperty("file").GetString() ?? "", each.GetProperty("line").GetInt32(), each.GetProperty("path").GetString() ?? "",
            each.GetProperty("text").GetString() ?? ""))];
}
