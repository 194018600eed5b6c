using System.ComponentModel;
using System.Diagnostics;
using System.Text;
using Membership.Text;

namespace Membership.Settings.Agents;

/// <summary>The result of asking an agent on this host for its metadata.</summary>
/// <param name="IsInstalled">True if the agent is installed on this host.</param>
/// <param name="Metadata">The agent's metadata, or null if it returned nothing usable.</param>
/// <param name="Problem">The reason that there is no metadata, phrased to follow "it". Empty on success.</param>
public sealed record AgentQueryResult(bool IsInstalled, AgentMetadata? Metadata, string Problem);

/// <summary>Runs the metadata action of a fence agent or an OCF agent. The action touches no device and no resource.</summary>
/// <param name="timeout">An agent that takes longer is killed.</param>
/// <param name="start">Starts a process. Returns null if it gave up.</param>
public sealed class AgentMetadataQuery(TimeSpan timeout, Func<ProcessStartInfo, CancellationToken, Task<Process?>> start)
{
    private static readonly string[] SearchPath = ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"];
    private static readonly AgentQueryResult NotInstalled = new(false, null, "is not installed");

    /// <summary>Queries a fence agent, given by its name or its absolute path.</summary>
    public async Task<AgentQueryResult> QueryFenceAgentAsync(string agent) =>
        SearchPath.Select(folder => Path.Combine(folder, agent)).FirstOrDefault(File.Exists) is { } program
            ? await QueryAsync(new ProcessStartInfo(program, ["-o", "metadata"]), [])
            : NotInstalled;

    /// <summary>Queries OCF agents, a few at a time. Returns the results in the same order.</summary>
    /// <param name="agents">The agents, which need not be installed.</param>
    /// <param name="root">The value of <c>OCF_ROOT</c>.</param>
    public async Task<AgentQueryResult[]> QueryOcfAgentsAsync(IReadOnlyList<OcfAgentName> agents, string root)
    {
        var results = new AgentQueryResult[agents.Count];
        await Parallel.ForAsync(0, agents.Count, async (index, _) =>
            results[index] = agents[index].GetPath(root) is var program && File.Exists(program)
                ? await QueryAsync(new ProcessStartInfo(program, ["meta-data"]), agents[index].CreateEnvironment(root))
                : NotInstalled);
        return results;
    }

    private async Task<AgentQueryResult> QueryAsync(ProcessStartInfo program, Dictionary<string, string> environment)
    {
        program.RedirectStandardInput = program.RedirectStandardOutput = program.RedirectStandardError = true;
        program.WorkingDirectory = "/";
        program.Environment.Clear();
        program.Environment["PATH"] = string.Join(':', SearchPath);
        program.Environment["LC_ALL"] = "C.UTF-8";
        program.Environment["PYTHONWARNINGS"] = "ignore";   // the last line of standard error is quoted as the reason for a failure
        foreach (var (name, value) in environment) program.Environment[name] = value;
        using var limit = new CancellationTokenSource(timeout);
        try
        {
            using var process = await start(program, limit.Token);
            return process is null ? Fail($"did not start within {Units.Format(timeout)}") : await ReadAsync(process, limit.Token);
        }
        catch (Exception error) when (error is Win32Exception or IOException or AggregateException)   // Kill may throw AggregateException
        {
            return Fail($"cannot be started: {error.Message}");
        }
    }

    private async Task<AgentQueryResult> ReadAsync(Process process, CancellationToken cancellationToken)
    {
        try
        {
            process.StandardInput.Close();
            var errorOutput = ReadAsync(process.StandardError, cancellationToken);
            var text = await ReadAsync(process.StandardOutput, cancellationToken);
            if (AgentMetadataParser.TryParse(text, out var metadata, out var problem)) return new AgentQueryResult(true, metadata, "");
            if (problem != AgentMetadataParser.NoMetadata) return Fail(problem);
            var last = (await errorOutput)
                .Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
                .LastOrDefault("");
            return Fail(last.Length == 0 ? problem : $"{problem}, only {Printable.Quote(Printable.Escape(last, 200))}");
        }
        catch (OperationCanceledException)
        {
            return Fail($"did not respond within {Units.Format(timeout)}");
        }
        finally
        {
            process.Kill(entireProcessTree: true);   // also kills an agent that is still printing, and its children
        }
    }

    /// <summary>Reads to the end of the stream, but stops as soon as the metadata length limit is exceeded.</summary>
    private static async Task<string> ReadAsync(StreamReader from, CancellationToken cancellationToken)
    {
        var text = new StringBuilder();
        var buffer = new char[4096];
        for (int count; text.Length <= AgentMetadataParser.XmlLengthMax && (count = await from.ReadAsync(buffer, cancellationToken)) > 0;)
            text.Append(buffer, 0, count);
        return text.ToString();
    }

    private static AgentQueryResult Fail(string problem) => new(true, null, problem);
}
