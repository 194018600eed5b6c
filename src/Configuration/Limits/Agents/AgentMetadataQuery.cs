using Membership.Linux;
using Membership.Text;

namespace Membership.Settings.Agents;

/// <summary>The result of asking an agent on this host for its metadata.</summary>
/// <param name="IsInstalled">True if the agent is installed on this host.</param>
/// <param name="Metadata">The agent's metadata, or null if it returned nothing usable.</param>
/// <param name="Problem">The reason that there is no metadata, phrased to follow "it". Empty on success.</param>
public sealed record AgentQueryResult(bool IsInstalled, AgentMetadata? Metadata, string Problem);

/// <summary>Runs the metadata action of a fence agent or an OCF agent. The action touches no device and no resource.</summary>
/// <param name="timeout">An agent that takes longer is killed.</param>
public sealed class AgentMetadataQuery(TimeSpan timeout)
{
    private static readonly AgentQueryResult NotInstalled = new(false, null, "is not installed");

    /// <summary>Queries a fence agent, given by its name or its absolute path.</summary>
    public async Task<AgentQueryResult> QueryFenceAgentAsync(string agent) =>
        CapturedProgram.SystemPath.Split(':').Select(folder => Path.Combine(folder, agent)).FirstOrDefault(File.Exists) is { } program
            ? await QueryAsync([program, "-o", "metadata"], [])
            : NotInstalled;

    /// <summary>Queries OCF agents, a few at a time. Returns the results in the same order.</summary>
    /// <param name="agents">The agents, which need not be installed.</param>
    /// <param name="root">The value of <c>OCF_ROOT</c>.</param>
    public async Task<AgentQueryResult[]> QueryOcfAgentsAsync(IReadOnlyList<OcfAgentName> agents, string root)
    {
        var results = new AgentQueryResult[agents.Count];
        await Parallel.ForAsync(0, agents.Count, async (index, _) =>
            results[index] = agents[index].GetPath(root) is var program && File.Exists(program)
                ? await QueryAsync([program, "meta-data"], agents[index].CreateEnvironment(root))
                : NotInstalled);
        return results;
    }

    private async Task<AgentQueryResult> QueryAsync(string[] command, Dictionary<string, string> environment)
    {
        environment.TryAdd("PATH", CapturedProgram.SystemPath);
        environment.TryAdd("LC_ALL", "C.UTF-8");
        environment.TryAdd("PYTHONWARNINGS", "ignore");   // the last line of standard error is quoted as the reason for a failure
        var run = await new CapturedProgram(command, timeout)
        {
            Environment = environment,
            OutputLengthMax = AgentMetadataParser.XmlLengthMax,
        }.RunAsync(CancellationToken.None);
        if (AgentMetadataParser.TryParse(run.Output, out var metadata, out var problem)) return new AgentQueryResult(true, metadata, "");
        return Fail(run.End switch
        {
            ProgramEnd.CannotStart => $"cannot be started: {run.Errors}",
            ProgramEnd.StartTimedOut => $"did not start within {Units.Format(timeout)}",
            ProgramEnd.TimedOut => $"did not respond within {Units.Format(timeout)}",
            _ when problem == AgentMetadataParser.NoMetadata && run.LastError.Length > 0 =>
                $"{problem}, only {Printable.Quote(Printable.Escape(run.LastError, 200))}",
            _ => problem,
        });
    }

    private static AgentQueryResult Fail(string problem) => new(true, null, problem);
}
