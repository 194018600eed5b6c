using System.ComponentModel;
using System.Diagnostics;
using System.Text;

namespace Membership.Daemon.Configuration;

/// <summary>The result of querying a fence agent on this host for its metadata.</summary>
/// <param name="IsInstalled">True if the agent is installed on this host.</param>
/// <param name="Metadata">The agent's metadata, or null if it returned nothing usable.</param>
/// <param name="Problem">The reason that there is no metadata, phrased to follow "it". Empty on success.</param>
internal sealed record FenceAgentQueryResult(bool IsInstalled, FenceAgentMetadata? Metadata, string Problem);

/// <summary>
/// Queries the locally installed fence agents for the parameters that they accept. The query does not contact any fence device.
/// </summary>
internal static class FenceAgentMetadataQuery
{
    /// <summary>How long an agent may take to print its metadata.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    private static readonly string[] SearchPath = ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"];

    /// <summary>Queries every agent that the configuration uses and returns the results by agent name.</summary>
    /// <param name="configuration">The configuration that lists the fence devices.</param>
    /// <param name="timeout">An agent that takes longer is killed.</param>
    public static async Task<IReadOnlyDictionary<string, FenceAgentQueryResult>> QueryAsync(
        ClusterConfiguration configuration, TimeSpan timeout)
    {
        string[] agents =
        [
            .. configuration.Nodes.SelectMany(static node => node.FencingLevels)
                .SelectMany(static level => level)
                .Select(static device => device.Agent)
                .Distinct(),
        ];
        var results = await Task.WhenAll(agents.Select(agent => QueryAsync(agent, timeout)));
        return agents.Zip(results).ToDictionary(static each => each.First, static each => each.Second, StringComparer.Ordinal);
    }

    /// <summary>Queries one agent, and kills it if it runs longer than <paramref name="timeout"/>.</summary>
    public static async Task<FenceAgentQueryResult> QueryAsync(string agent, TimeSpan timeout)
    {
        if (SearchPath.Select(folder => Path.Combine(folder, agent)).FirstOrDefault(File.Exists) is not { } program)
            return new FenceAgentQueryResult(false, null, "is not installed");
        var start = new ProcessStartInfo(program, ["-o", "metadata"])
        {
            UseShellExecute = false,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            WorkingDirectory = "/",
        };
        start.Environment.Clear();
        start.Environment["PATH"] = string.Join(':', SearchPath);
        start.Environment["LC_ALL"] = "C.UTF-8";
        start.Environment["PYTHONWARNINGS"] = "ignore";   // the last line of standard error is quoted as the reason for a failure
        using var limit = new CancellationTokenSource(timeout);
        try
        {
            if (await BackgroundProcessStarter.StartProcessAsync(start, static process => process.Start(), limit.Token) is not { } started)
                return new FenceAgentQueryResult(true, null, $"did not start within {Units.Format(timeout)}");
            using var process = started;
            return await ReadAsync(process, timeout, limit.Token);
        }
        catch (Exception error) when (error is Win32Exception or IOException or AggregateException)   // Kill may throw AggregateException
        {
            return new FenceAgentQueryResult(true, null, $"cannot be started: {error.Message}");
        }
    }

    private static async Task<FenceAgentQueryResult> ReadAsync(Process process, TimeSpan timeout, CancellationToken cancellationToken)
    {
        try
        {
            process.StandardInput.Close();
            var errorOutput = ReadAsync(process.StandardError, cancellationToken);
            var text = await ReadAsync(process.StandardOutput, cancellationToken);
            if (text.Length > FenceAgentMetadata.XmlLengthMax)
                return new FenceAgentQueryResult(true, null, $"prints more than {Units.Format((long)FenceAgentMetadata.XmlLengthMax)}");
            if (FenceAgentMetadata.Parse(text) is { } metadata) return new FenceAgentQueryResult(true, metadata, "");
            var last = (await errorOutput)
                .Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
                .LastOrDefault("");
            return new FenceAgentQueryResult(
                true, null,
                last.Length == 0 ? "prints no metadata" : $"prints no metadata, only {Printable.Quote(Printable.Escape(last, 200))}");
        }
        catch (OperationCanceledException)
        {
            return new FenceAgentQueryResult(true, null, $"did not respond within {Units.Format(timeout)}");
        }
        finally
        {
            BackgroundProcessStarter.KillProcessTree(process);   // also kills an agent that is still printing, and its children
        }
    }

    /// <summary>Reads to the end of the stream, but stops as soon as the metadata length limit is exceeded.</summary>
    private static async Task<string> ReadAsync(StreamReader from, CancellationToken cancellationToken)
    {
        var text = new StringBuilder();
        var buffer = new char[4096];
        for (int count; text.Length <= FenceAgentMetadata.XmlLengthMax && (count = await from.ReadAsync(buffer, cancellationToken)) > 0;)
            text.Append(buffer, 0, count);
        return text.ToString();
    }
}
