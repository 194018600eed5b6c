using System.ComponentModel;
using System.Diagnostics;
using System.Xml;
using System.Xml.Linq;
using Membership.Settings;

namespace Membership.Import;

/// <summary>
/// Queries the locally installed fence agents for the parameters they accept. The metadata action does not contact any device.
/// </summary>
internal static class InstalledFenceAgents
{
    private static readonly string[] Folders = ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin"];
    private static readonly TimeSpan MetadataTimeout = TimeSpan.FromSeconds(10);
    private static readonly XmlReaderSettings SafeXmlSettings =
        new() { Async = true, DtdProcessing = DtdProcessing.Prohibit, XmlResolver = null, MaxCharactersInDocument = 1024 * 1024 };

    /// <summary>
    /// Returns the parameter names of each known agent that is installed and prints metadata. Parameters of all other agents are imported
    /// without validation.
    /// </summary>
    public static async Task<IReadOnlyDictionary<string, IReadOnlySet<string>>> QueryParametersAsync(
        IEnumerable<string> agents, LocalHostFacts machine, TimeProvider time, CancellationToken cancellationToken)
    {
        var parametersByAgent = new Dictionary<string, IReadOnlySet<string>>(StringComparer.Ordinal);
        foreach (var agent in agents.Distinct().Where(FenceAgents.PowerAgentNames.Contains))
            if (Folders.Select(folder => Path.Combine(folder, agent)).FirstOrDefault(machine.HasFile) is { } program
                && await QueryParametersAsync(program, time, cancellationToken) is { Count: > 0 } parameters)
                parametersByAgent[agent] = parameters;
        return parametersByAgent;
    }

    private static async Task<HashSet<string>?> QueryParametersAsync(string program, TimeProvider time, CancellationToken cancellationToken)
    {
        using var process = new Process();
        process.StartInfo = new ProcessStartInfo(program, ["-o", "metadata"])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        try
        {
            process.Start();
        }
        catch (Win32Exception)
        {
            return null;   // mbr config check reports agents that cannot be run.
        }
        try
        {
            process.StandardInput.Close();
            process.BeginErrorReadLine();
            using var reader = XmlReader.Create(process.StandardOutput, SafeXmlSettings);
            var metadata = await XElement.LoadAsync(reader, LoadOptions.None, cancellationToken)
                .WaitAsync(MetadataTimeout, time, cancellationToken);
            return [.. metadata.Descendants("parameter").Attributes("name").Select(static name => name.Value)];
        }
        catch (Exception error) when (error is XmlException or TimeoutException)
        {
            return null;   // mbr config check reports agents that print no metadata.
        }
        finally
        {
            process.Kill(entireProcessTree: true);
        }
    }
}
