namespace Membership.Daemon.Configuration;

/// <content>What a fence agent of this machine says against the parameters in the file.</content>
internal sealed partial class ConfigurationReader
{
    /// <summary>What agents are asked for, and what follows where one does not know it.</summary>
    private static readonly (string Action, string Otherwise)[] NeededActions =
        [("off", "cannot switch a machine off"), ("status", "cannot say whether the machine is off, so that nobody could rely on it")];

    /// <summary>Parameters that locate a program which the agent always runs, and its Debian package.</summary>
    private static readonly (string Parameter, string Package)[] HelperPrograms =
        [("ipmitool_path", "ipmitool"), ("snmpwalk_path", "snmp"), ("amttool_path", "amtterm"), ("powerman_path", "powerman")];

    // A missing or broken program is reported once, however many nodes use it.
    private readonly HashSet<string> _reportedPrograms = new(StringComparer.Ordinal);

    private void CheckAgent(MapBinder map, FenceDevice device)
    {
        var agent = device.Agent;
        if (_agents?.GetValueOrDefault(agent) is not { } answer) return;
        var shown = Printable.Value(agent);
        if (answer.Metadata is not { } metadata)
        {
            if (!_reportedPrograms.Add(agent)) return;
            // The file is the same on all machines, and is checked on others too: one that lacks an agent does not make it wrong.
            map.Warn("agent", !answer.IsThere
                ? $"is {shown}, which this machine does not have. {(agent[0] == '/' ? "Copy it to each node." : $"On each node: apt install {FenceAgents.PackageOf(agent)}")}"
                : $"is {shown}, whose parameters are not checked: here it {answer.Problem}. Try it: {Printable.Text(agent)} -o metadata");
            return;
        }

        foreach (var (action, otherwise) in NeededActions)
        {
            if (!metadata.Actions.Contains(action)) map.Add("agent", $"is {shown}, which {otherwise}. Name another agent.");
        }
        CheckParameterNames(map, device, metadata);
        CheckRequiredParameters(map, device, metadata);
        CheckHelperPrograms(map, device, metadata);
    }

    private static void CheckParameterNames(MapBinder map, FenceDevice device, AgentMetadata metadata)
    {
        var shown = Printable.Value(device.Agent);
        string[] known = [.. metadata.Parameters.Select(static parameter => parameter.Name).Except(RefusedParameters.Keys), .. DeviceWords];
        foreach (var name in device.Parameters.Keys.Where(name => metadata.Find(name) is null && FenceAgents.FalseOffCase(name) is null))
        {
            map.Add(name, name == SecretFilesKey
                ? "is not a map. Write for example secret_files: { community: snmp.secret }."
                : $"is no parameter of {shown}. {Remedy(name)}");
        }
        foreach (var name in device.SecretFiles.Keys.Where(name => metadata.Find(name) is null))
            map.Add(SecretFilesKey, $"names {Printable.Value(name)}, which is no parameter of {shown}. {Remedy(name)}");
        if (device.SecretFile is not null && metadata.Find(device.SecretFileParameter) is null)
        {
            map.Add("secret_file", $"has the password for {shown}, which takes none. "
                + "Delete it, or name the parameter that it is for: secret_files: { PARAMETER: FILE }.");
        }

        string Remedy(string name) => NearestKey.Of(name, known) is { } nearest
            ? $"Did you mean {nearest}?"
            : $"Its parameters: {Printable.Text(device.Agent)} -o metadata";
    }

    private static void CheckRequiredParameters(MapBinder map, FenceDevice device, AgentMetadata metadata)
    {
        var needed = metadata.Parameters.Where(static parameter => parameter is { IsRequired: true, Default: "", Name: not "action" });
        foreach (var (name, _, former, _) in needed)
        {
            // With port_as_ip the plug is the address.
            if (device.Provides(name) || device.Provides(former) || (name == "ip" && device.Provides("port_as_ip"))) continue;
            var key = name == FenceAgents.MainSecret(device.Agent) ? "secret_file" : name;
            map.Require(key, $"{Printable.Value(device.Agent)} does nothing without it.");
        }
    }

    private void CheckHelperPrograms(MapBinder map, FenceDevice device, AgentMetadata metadata)
    {
        foreach (var (parameter, package) in HelperPrograms)
        {
            var program = metadata.Find(parameter) is { } declared ? device.ValueOf(parameter) ?? declared.Default : "";
            if (!program.StartsWith('/') || File.Exists(program) || !_reportedPrograms.Add(program)) continue;
            map.Warn("agent", $"is {Printable.Value(device.Agent)}, which needs {Printable.Value(program)}. "
                + $"That program is not installed here. On each node: apt install {package}");
        }
    }
}
