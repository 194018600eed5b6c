using Membership.Settings;

namespace Membership.Configuration;

/// <content>Validates fence device parameters against the metadata of the locally installed fence agents.</content>
public sealed partial class ConfigurationReader
{
    /// <summary>The actions that a fence agent must support, each with the consequence if it does not.</summary>
    private static readonly (string Action, string Otherwise)[] RequiredFenceAgentActions =
        [("off", "cannot power off a node"), ("status", "cannot report whether a node is off, so fencing cannot be verified")];

    /// <summary>Parameters that locate a program which the agent always runs, and its Debian package.</summary>
    private static readonly (string Parameter, string Package)[] FenceAgentHelperPrograms =
        [("ipmitool_path", "ipmitool"), ("snmpwalk_path", "snmp"), ("amttool_path", "amtterm"), ("powerman_path", "powerman")];

    // A missing or broken program is reported once, however many nodes use it.
    private readonly HashSet<string> _reportedHelperPrograms = new(StringComparer.Ordinal);

    private void CheckFenceAgent(YamlMapBinder map, FenceDevice device)
    {
        var agent = device.Agent;
        if (_fenceAgentResults?.GetValueOrDefault(agent) is not { } queryResult) return;
        var shown = Printable.Quote(agent);
        if (queryResult.Metadata is not { } metadata)
        {
            if (!_reportedHelperPrograms.Add(agent)) return;
            // This is only a warning. The same file is checked on many hosts, and a missing agent on one of them does not make the file
            // invalid.
            map.AddWarning(WarningKind.MissingOnHost, "agent", !queryResult.IsInstalled
                ? $"is {shown}, which is not installed on this host. "
                  + $"{(agent[0] == '/' ? "Copy it to each node." : $"On each node, run: apt install {FenceAgents.GetPackageName(agent)}")}"
                : $"is {shown}, whose parameters could not be checked because it {queryResult.Problem}. "
                  + $"Test it with: {Printable.Escape(agent)} -o metadata");
            return;
        }

        foreach (var (action, consequence) in RequiredFenceAgentActions)
        {
            if (!metadata.Actions.Contains(action)) map.AddError("agent", $"is {shown}, which {consequence}. Use another agent.");
        }
        CheckParameterNames(map, device, metadata);
        CheckRequiredParameters(map, device, metadata);
        CheckHelperPrograms(map, device, metadata);
    }

    private static void CheckParameterNames(YamlMapBinder map, FenceDevice device, FenceAgentMetadata metadata)
    {
        var shown = Printable.Quote(device.Agent);
        string[] known =
            [.. metadata.Parameters.Select(static parameter => parameter.Name).Except(ForbiddenAgentParameters.Keys), .. FenceDeviceKeys];
        foreach (var name in device.Parameters.Keys.Where(
            name => metadata.FindParameter(name) is null && FenceAgents.DescribeFalseOffRisk(name) is null))
        {
            map.AddError(name, name == SecretFilesKey
                ? "must be a map. Example: secret_files: { community: snmp.secret }."
                : $"is not a parameter of {shown}. {Remedy(name)}");
        }
        foreach (var name in device.SecretFiles.Keys.Where(name => metadata.FindParameter(name) is null))
            map.AddError(SecretFilesKey, $"lists {Printable.Quote(name)}, which is not a parameter of {shown}. {Remedy(name)}");
        if (device.SecretFile is not null && metadata.FindParameter(device.SecretFileParameter) is null)
        {
            map.AddError("secret_file", $"supplies a password, but {shown} has no password parameter. "
                + "Delete the line, or specify the parameter that the secret is for: secret_files: { PARAMETER: FILE }.");
        }

        string Remedy(string name) => SpellingSuggester.FindClosest(name, known) is { } nearest
            ? $"Did you mean {nearest}?"
            : $"List its parameters with: {Printable.Escape(device.Agent)} -o metadata";
    }

    private static void CheckRequiredParameters(YamlMapBinder map, FenceDevice device, FenceAgentMetadata metadata)
    {
        var needed = metadata.Parameters.Where(static parameter => parameter is { IsRequired: true, Default: "", Name: not "action" });
        foreach (var (name, _, former, _) in needed)
        {
            // With port_as_ip, the agent takes the address from the plug parameter.
            if (device.ProvidesParameter(name) || device.ProvidesParameter(former)
                || (FenceAgents.IsSameParameter(name, "ip") && device.ProvidesParameter("port_as_ip")))
                continue;
            var key = name == FenceAgents.GetMainSecretParameter(device.Agent) ? "secret_file" : name;
            map.Require(key, $"{Printable.Quote(device.Agent)} requires this parameter.");
        }
    }

    private void CheckHelperPrograms(YamlMapBinder map, FenceDevice device, FenceAgentMetadata metadata)
    {
        foreach (var (parameter, package) in FenceAgentHelperPrograms)
        {
            var program = metadata.FindParameter(parameter) is { } declared ? device.GetParameter(parameter) ?? declared.Default : "";
            if (!program.StartsWith('/') || File.Exists(program) || !_reportedHelperPrograms.Add(program)) continue;
            map.AddWarning(
                WarningKind.MissingOnHost, "agent",
                $"is {Printable.Quote(device.Agent)}, which needs {Printable.Quote(program)}. "
                + $"That program is not installed on this host. On each node, run: apt install {package}");
        }
    }
}
