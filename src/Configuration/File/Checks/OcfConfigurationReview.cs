using Membership.ResourceTypes;
using Membership.Settings;
using Membership.Settings.Agents;

namespace Membership.Configuration;

/// <summary>
/// Checks the <c>ocf</c> resources of a valid file against this host: its agents and its secret files. Only <c>--check-config</c> does
/// this, because whether a daemon starts must not depend on what is installed.
/// </summary>
internal static class OcfConfigurationReview
{
    /// <summary>Returns the result with the findings added.</summary>
    /// <param name="file">The path of the file as the operator gave it.</param>
    /// <param name="root">The value of <c>OCF_ROOT</c>.</param>
    public static async Task<ConfigurationResult> ReviewAsync(ConfigurationResult result, string file, string root)
    {
        if (result.Configuration is not { } configuration
            || !configuration.Resources.Any(static each => each.Capabilities is ResourceDescriptor<OcfSettings>))
            return result;
        var errors = new ConfigurationErrorList(file);
        var entries = OcfResourceEntry.ReadAll(YamlReader.Read(configuration.FileContent, errors));
        OcfAgentName[] agents = [.. entries.Select(static entry => entry.Agent).Distinct()];
        var answers = agents
            .Zip(await new AgentMetadataQuery(OcfTimes.MetadataTimeout).QueryOcfAgentsAsync(agents, root))
            .ToDictionary();
        foreach (var entry in entries.DistinctBy(static entry => entry.Agent)) CheckAgent(errors, entry, answers[entry.Agent]);
        foreach (var entry in entries)
        {
            if (answers[entry.Agent].Metadata is { } metadata) new OcfParameterReview(errors, entry, metadata).Check();
            foreach (var (_, secret, path) in entry.ReadValues("secret_files")) SecretFileReview.Check(errors, secret.Text, secret, path);
        }

        WarnOfWatchdog(errors, configuration, entries, answers);
        return new ConfigurationResult(
            errors.HasNoErrors ? configuration : null, [.. result.Errors, .. errors.Errors], [.. result.Warnings, .. errors.Warnings]);
    }

    // These are only warnings, because the same file is checked on hosts that never run the resource.
    private static void CheckAgent(ConfigurationErrorList errors, OcfResourceEntry entry, AgentQueryResult answer)
    {
        if (answer.Metadata is not null) return;
        errors.AddWarning(
            WarningKind.MissingOnHost, entry.LocationOf("agent"), $"{entry.Path}.agent",
            answer.IsInstalled
                ? $"is {entry.Agent}, whose parameters could not be checked because it {answer.Problem}. "
                  + $"It cannot start on this host. Test it with: mbr resource agents {entry.Agent}"
                : $"is {entry.Agent}, which is not installed on this host. {entry.Agent.InstallationAdvice}");
    }

    /// <summary>Adds one warning for all resources, because most agents advise a stop timeout above the watchdog's.</summary>
    private static void WarnOfWatchdog(
        ConfigurationErrorList errors,
        ClusterConfiguration configuration,
        IReadOnlyList<OcfResourceEntry> entries,
        Dictionary<OcfAgentName, AgentQueryResult> answers)
    {
        var watchdog = TimeSpan.FromSeconds(ConfigurationLimits.WatchdogTimeoutSeconds);
        var slow = (
            from entry in entries
            let spec = configuration.Resources.FirstOrDefault(spec => spec.Name == entry.Name && spec.Exclusive)
            where spec is not null
                && configuration.Nodes.Any(node => node.Watchdog is not null && (spec.Only.Count == 0 || spec.Only.Contains(node.Id)))
            let timeout = entry.Has("stop_timeout") ? spec.StopTimeout : OcfTimes.FromMetadata(answers[entry.Agent].Metadata).StopTimeout
            where timeout > watchdog
            select (Entry: entry, Timeout: timeout)).ToList();
        if (slow is not [var (first, firstTimeout), .. var others]) return;
        errors.AddWarning(
            WarningKind.ShortTiming, first.LocationOf("stop_timeout"), $"{first.Path}.stop_timeout",
            $"is {Units.Format(firstTimeout)}{(first.Has("stop_timeout") ? "" : " by default")}, "
            + $"above the watchdog's timeout (usually {Units.Format(watchdog)}). "
            + (others.Count == 0
                ? ""
                : $"The same applies to {NameListFormatter.Join([.. others.Select(static each => each.Entry.Name)])}. ")
            + "A node that loses quorum is reset if the stop takes longer than the watchdog allows. "
            + $"Accept that, or set stop_timeout: {Units.Format(watchdog)} if the resource stops so quickly.");
    }
}
