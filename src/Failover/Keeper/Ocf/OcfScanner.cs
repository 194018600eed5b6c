using Membership.Keeper.Ocf.Shims;
using Membership.Keeper.Processes;
using Membership.Keeper.Scans;
using Membership.KeeperContract;

namespace Membership.Keeper.Ocf;

/// <summary>Probes the OCF resources that the keeper does not hold. Runs one scan at a time.</summary>
internal sealed class OcfScanner(
    OcfNodeState node, OcfMetadataCache metadata, ShimServer shims, ProbeWarnings warnings, ChildProcesses children, TimeProvider time)
{
    private readonly ScanScheduler _scheduler = new(time);

    /// <summary>Returns the state of each resource, by name, and leaves a warning about each one whose state is unknown.</summary>
    public Task<IReadOnlyDictionary<string, ScannedState>> ScanAsync(IReadOnlyList<KeeperCommand.AddScanTarget> targets) =>
        _scheduler.ScanAsync([.. targets.Select(static target => (target.Name, target.Settings))], QueryAsync);

    private async Task<ScannedState> QueryAsync(string name, string settings, TimeSpan remaining, int index)
    {
        try
        {
            return await ProbeAsync(name, OcfSettingsRules.Parse(settings), remaining, index);
        }
        catch (ResourceException e)
        {
            return warnings.Add(name, e.Message);
        }
    }

    /// <exception cref="ResourceException">The agent gives no definite answer.</exception>
    private async Task<ScannedState> ProbeAsync(string name, OcfSettings settings, TimeSpan remaining, int index)
    {
        var marker = $"{ShimServer.ProbeVariable}={name}@{node.Directory}";
        var agent = new OcfAgent(name, settings, marker, node);
        if (!agent.MayBeInstalled) return ScannedState.Inactive;
        shims.Start();
        var timeout = settings.ResolveTimes(
            settings.CheckTimeoutMs is null ? (await metadata.GetAsync(agent, CancellationToken.None)).Metadata : null).CheckTimeout;
        var action = OcfAction.Probe(timeout < remaining ? timeout : remaining);
        var secretError = agent.ReadSecrets();
        using var pipe = new CommandOutputPipe(Path.Combine(node.Directory, $"look.{index}.answer"));
        shims.Register(marker, new ShimCaller(name, agent, static () => false, IsProbe: true));
        try
        {
            var (exit, text) = await pipe.RunAndEndGroupAsync(children, agent.CreateRequest(action), action.Timeout);
            // The first line of a flood may begin in the middle of a secret.
            foreach (var line in text.Split('\n').Skip(pipe.WasTruncated ? 1 : 0)) agent.Output.ReadLine(line);
            var result = new OcfResult(action, exit, agent.Output.Explanation);
            if (result.Code == OcfExitCode.NotRunning) node.TrustedStops.Remove(name);
            if (settings.TrustStop && result.IsRunning && node.TrustedStops.Contains(name)) return ScannedState.Inactive;
            if (result.IsRunning || result.Code == OcfExitCode.FailedPromoted) return ScannedState.Active;
            return result.Code is OcfExitCode.NotRunning or OcfExitCode.NotInstalled
                ? ScannedState.Inactive
                : throw new ResourceException($"agent {agent.Name}: {result}{(secretError is null ? "" : $"; {secretError}")}");
        }
        finally
        {
            shims.Unregister(marker);
        }
    }
}
