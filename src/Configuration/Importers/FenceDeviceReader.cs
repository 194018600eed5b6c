using System.Text.RegularExpressions;
using Membership.Settings;

namespace Membership.Import;

/// <summary>
/// Reads the settings of one fence device. Each setting is translated, passed on to the agent, or reported as not imported.
/// </summary>
/// <param name="report">Receives the notes about the device. Notes never quote a value that may be a secret.</param>
internal sealed partial class FenceDeviceReader(
    ImportSourceLine origin, string type, SourceSettings settings, Action<ImportNoteSeverity, string> report)
{
    /// <summary>
    /// The fence agents for a single host's BMC (management controller), where the device address alone identifies the host.
    /// </summary>
    private static readonly string[] BmcAgents =
    [
        "fence_ipmilan", "fence_ipmilanplus", "fence_idrac", "fence_imm", "fence_ilo", "fence_ilo2", "fence_ilo3", "fence_ilo4",
        "fence_ilo5", "fence_ilo_ssh", "fence_ilo3_ssh", "fence_ilo4_ssh", "fence_ilo5_ssh", "fence_ilo_mp", "fence_alom", "fence_amt",
        "fence_amt_ws", "fence_drac", "fence_drac5", "fence_redfish", "fence_rsa", "fence_rsb",
    ];

    /// <summary>
    /// Parameters that are not passed to the agent: Pacemaker's own, those that the daemon rejects, and the reserved keys of a device entry
    /// in membership.yaml.
    /// </summary>
    private static readonly string[] ReservedParameters =
    [
        "priority", "provides", "requires", "action", "option", "method", "help", "version", "delay", "password", "passwd",
        "agent", "secret_file", "secret_files", "off_within", "as_fallback", "after", "cuts",
    ];

    private static readonly char[] ListSeparators = [' ', '\t', ',', ';'];
    private static readonly char[] MapSeparators = [' ', '\t', ';'];

    /// <summary>The cluster-wide <c>stonith-timeout</c>, or null if it is not set.</summary>
    public TimeSpan? ClusterStonithTimeout { get; init; }

    /// <summary>Whether the original cluster is configured to leave fenced nodes powered off.</summary>
    public bool ClusterLeavesNodesOff { get; init; }

    /// <summary>The parameters that the installed agent accepts, or null if they are unknown.</summary>
    public IReadOnlySet<string>? AgentParameters { get; init; }

    /// <summary>Returns whether the device address alone identifies the host, so that the agent ignores the plug parameter.</summary>
    public static bool IgnoresPlug(string agent, IEnumerable<(string Key, string Value)> parameters) =>
        BmcAgents.Contains(agent) && agent != "fence_drac5"   // In a blade chassis, fence_drac5 uses the plug to select the blade.
        && !parameters.Any(static each => each.Key == "port_as_ip" && each.Value.ToLowerInvariant() is "1" or "yes" or "on" or "true");

    /// <summary>Translates the settings into a device definition. The result is valid only if no error was reported.</summary>
    /// <param name="agent">The fence agent that corresponds to the device's type.</param>
    public FenceDeviceDefinition Read(string agent)
    {
        var definition = new FenceDeviceDefinition(origin, agent)
        {
            Targets = ConsumeTargets(),
            PowerOffTimeout = FenceTimeouts.ConsumePowerOffTimeout(agent, settings, ClusterStonithTimeout, report),
            Delay = FenceTimeouts.ConsumeDelay(settings, report),
            StaysOffAfterFencing = settings.ConsumeAll(IsPowerOff).Count > 0 || ClusterLeavesNodesOff,
        };
        var hostArgument = settings.Consume("pcmk_host_argument");
        var password = settings.Consume("password", "passwd", "ilo_password");
        var parameters = StonithPlugins.HasReplacement(type)
            ? StonithPlugins.ConsumeAgentParameters(settings, report)
            : ConsumeParameters();
        if (password is not null)
            parameters.Add(("password", password));
        definition = WithPlug(definition, parameters, hostArgument);
        CheckValues(definition);
        ReportConflictsAndUnused();
        return definition;
    }

    private static bool IsPassedToAgent(string name) =>
        ParameterNamePattern().IsMatch(name) && !name.StartsWith("pcmk_", StringComparison.Ordinal)
        && !ReservedParameters.Contains(FenceAgents.NormalizeParameterName(name)) && FenceAgents.DescribeFalseOffRisk(name) is null;

    private static bool IsPowerOff(SourceSetting setting) =>
        setting is { Name: "pcmk_reboot_action" or "action", Value: "off" or "poweroff" };

    private List<(string Node, string? Plug)> ConsumeTargets()
    {
        var targets = new List<(string Node, string? Plug)>();
        foreach (var pair in settings.Consume("pcmk_host_map")?.Split(MapSeparators, StringSplitOptions.RemoveEmptyEntries) ?? [])
            if (pair.Split([':', '='], 2) is [{ Length: > 0 } node, { Length: > 0 } plug] && !MalformedPlugPattern().IsMatch(plug))
                targets.Add((node, plug));
            else
                report(
                    ImportNoteSeverity.Mistake,
                    $"pcmk_host_map has the invalid entry {pair}; use NODE:PLUG;NODE:PLUG, without spaces in a plug");
        List<string?> lists = [settings.Consume("pcmk_host_list")];
        if (StonithPlugins.HasReplacement(type) && settings.Consume("hostname", "hostlist") is { } pluginHosts and not "AUTO")
            lists.Add(pluginHosts);
        var listed = lists.SelectMany(static list => list?.Split(ListSeparators, StringSplitOptions.RemoveEmptyEntries) ?? []);
        targets.AddRange(listed.Select(static node => (node, (string?)null)));
        settings.ConsumeAll(each => each is { Name: "pcmk_host_check", Value: "static-list" } && targets.Count > 0);
        return targets;
    }

    private List<(string Key, string Value)> ConsumeParameters()
    {
        // Fence agents treat dashes as underscores, but their metadata lists only one spelling.
        string PreferredSpelling(string name) =>
            AgentParameters is { } known && !known.Contains(name) && known.Contains(FenceAgents.NormalizeParameterName(name))
                ? FenceAgents.NormalizeParameterName(name)
                : name;

        var parameters = new List<(string Key, string Value)>();
        var unknown = new List<string>();
        foreach (var duplicates in settings.ConsumeAll(static each => IsPassedToAgent(each.Name))
            .GroupBy(static each => FenceAgents.NormalizeParameterName(each.Name)))
        {
            var name = PreferredSpelling(duplicates.First().Name);
            if (duplicates.Any(each => each.Value != duplicates.First().Value))
                report(ImportNoteSeverity.Mistake, $"{name} is set to different values; keep one");
            // Always keep the plug parameter. Without it, the device would appear to serve every node.
            if (AgentParameters?.Contains(name) == false && name is not ("plug" or "port" or "uuid" or "domain"))
                unknown.Add(name);
            else
                parameters.Add((name, duplicates.First().Value));
        }
        if (unknown.Count > 0)
            report(ImportNoteSeverity.Decision,
                $"parameters not imported because the locally installed {type} does not support them: {string.Join(", ", unknown)}");
        return parameters;
    }

    // Pacemaker sets the host argument to the target's plug, unless the device sets it to anything but "dynamic".
    private FenceDeviceDefinition WithPlug(
        FenceDeviceDefinition definition, List<(string Key, string Value)> parameters, string? hostArgument)
    {
        var isNone = string.Equals(hostArgument, "none", StringComparison.OrdinalIgnoreCase);
        var custom = isNone || hostArgument is "plug" or "port" ? null : hostArgument;
        if (custom is not null && !IsPassedToAgent(custom))
            report(ImportNoteSeverity.Mistake, "pcmk_host_argument does not name a parameter that selects a host; correct it");
        string[] names = custom is not null
            ? [custom]
            : ["plug", "port", definition.Agent is "fence_xvm" or "fence_virt" ? "domain" : "uuid"];
        parameters.RemoveAll(each => names.Contains(each.Key) && each.Value.Equals("dynamic", StringComparison.OrdinalIgnoreCase));
        definition = definition with { Parameters = parameters };
        var isMapped = definition.Targets.Any(static target => target.Plug is not null);
        var plugs = parameters.Where(each => names.Contains(each.Key)).Select(static each => each.Value).Distinct().ToList();
        var isBmc = custom is null
            && (IgnoresPlug(definition.Agent, parameters) || (definition.Agent == "fence_drac5" && !isMapped && plugs.Count == 0));
        if (isBmc || (isNone && plugs.Count == 0))
        {
            if (isMapped)
                report(ImportNoteSeverity.Information, "the plugs in pcmk_host_map are ignored: the device controls a single host");
            return definition;
        }
        if (plugs.Count == 0)
            return definition with { PlugParameter = custom ?? "plug" };
        if (plugs.Count > 1 || definition.Targets.Any(target => target.Plug is not null && target.Plug != plugs[0]))
            report(ImportNoteSeverity.Mistake,
                $"the fixed plug {plugs[0]} conflicts with a plug in pcmk_host_map or in another parameter; keep only the correct one");
        return definition with { FixedPlug = plugs[0] };
    }

    private void CheckValues(FenceDeviceDefinition definition)
    {
        var plugs = definition.Targets.Select(static target => (Key: "the host list or map", Value: target.Plug ?? target.Node));
        foreach (var (key, value) in definition.Parameters.Concat(plugs))
            if (value.Any(char.IsControl))
                report(ImportNoteSeverity.Mistake, $"{key} contains a line break or another control character; remove the character");
            else if (TemplatePlaceholderDetector.IsMaskedOrPlaceholder(value, FenceDeviceBuilder.IsSecret(key, value)))
                report(ImportNoteSeverity.Mistake, $"{key} is masked or a placeholder; put the real value in the input file. "
                    + "crm configure show masks passwords, but cibadmin --query does not");
    }

    private void ReportConflictsAndUnused()
    {
        foreach (var names in settings.Conflicts)
            report(ImportNoteSeverity.Mistake, $"{names} is set to different values; keep one");
        if (settings.Unused.Count > 0)
            report(ImportNoteSeverity.Difference,
                $"settings that are not imported: {string.Join(", ", settings.Unused.Select(static each => each.Name).Distinct())}");
    }

    [GeneratedRegex(@"^[A-Za-z][A-Za-z0-9_-]{0,63}\z")]
    private static partial Regex ParameterNamePattern();

    // Matches a comma used instead of a semicolon (n1:1,n2:2), or a backslash, which escapes a separator.
    [GeneratedRegex(@",[^,:=]*[:=]|\\")]
    private static partial Regex MalformedPlugPattern();
}
