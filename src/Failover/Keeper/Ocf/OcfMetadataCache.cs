using System.Collections.Concurrent;
using Membership.Keeper.Processes;
using Membership.Keeper.Scripts;
using Membership.Keeper.Systemd;
using Membership.Settings.Agents;

namespace Membership.Keeper.Ocf;

/// <summary>Runs the <c>meta-data</c> action of agents, and keeps each valid result until the agent's file changes. Thread-safe.</summary>
/// <param name="directory">The keeper's runtime directory.</param>
internal sealed class OcfMetadataCache(string directory, ChildProcesses children)
{
    private readonly ConcurrentDictionary<string, (DateTime Modified, AgentMetadata Metadata)> _byPath = [];
    private long _queryCount;

    /// <summary>Returns the agent's metadata, or null and the reason as a predicate that follows the agent's name.</summary>
    /// <exception cref="ResourceException">The keeper cannot run any program.</exception>
    public async Task<(AgentMetadata? Metadata, string Problem)> GetAsync(OcfAgent agent, CancellationToken cancellationToken)
    {
        var modified = File.Exists(agent.Path) ? File.GetLastWriteTimeUtc(agent.Path) : default;
        if (_byPath.TryGetValue(agent.Path, out var known) && known.Modified == modified) return (known.Metadata, "");
        using var pipe = new CommandOutputPipe(Path.Combine(directory, $"metadata.{Interlocked.Increment(ref _queryCount)}.answer"));
        var request = new SpawnRequest(
            [.. ScriptService.DiscardStderrWrapper, agent.Path, "meta-data"], "/",
            ProgramEnvironment.Build(agent.Name.CreateEnvironment(OcfAgentName.Root), SystemdService.QueryMarker));
        var (exit, text) = await pipe.RunAndEndGroupAsync(children, request, OcfTimes.MetadataTimeout, cancellationToken);
        cancellationToken.ThrowIfCancellationRequested();
        if (!AgentMetadataParser.TryParse(text, out var metadata, out var problem))
            return (null, exit is null ? $"{problem} and does not exit within {OcfTimes.MetadataTimeout.TotalSeconds} s" : problem);
        _byPath[agent.Path] = (modified, metadata);
        return (metadata, "");
    }
}
