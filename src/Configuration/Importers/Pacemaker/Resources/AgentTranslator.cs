using System.Net;
using Membership.Settings;
using Membership.Settings.Agents;

namespace Membership.Import.Pacemaker.Resources;

/// <summary>
/// Chooses the type of each resource and translates its parameters. A built-in type is used only if it keeps every parameter; otherwise
/// the resource keeps its agent.
/// </summary>
/// <param name="drafts">All resources of the file.</param>
internal sealed class AgentTranslator(IReadOnlyList<ImportedNode> nodes, IEnumerable<ResourceDraft> drafts, ImportOptions options)
{
    private const int ParameterNameLengthMax = 128;

    /// <summary>The parameters of IPaddr2 that have no effect with their default value, <c>false</c>.</summary>
    private static readonly string[] AddressFlags =
        ["lvs_support", "lvs_ipv6_addrlabel", "unique_clone_address", "flush_routes", "run_arping", "nodad", "noprefixroute"];

    /// <summary>How the names of the agents begin that work only at one cloud provider.</summary>
    private static readonly string[] CloudAgentPrefixes = ["aliyun-", "aws-", "awseip", "awsvip", "azure-", "gcp-", "openstack-"];

    private readonly string? _cloudAgent = drafts.Select(static draft => draft.Definition.Agent)
        .FirstOrDefault(static agent => agent.Class == "ocf"
            && Array.Exists(CloudAgentPrefixes, prefix => agent.Type.StartsWith(prefix, StringComparison.Ordinal)))?.Type;

    private readonly HashSet<IPAddress> _usedAddresses =
        [.. nodes.SelectMany(static node => node.Links).Select(static link => link.Address)];
    private readonly HashSet<string> _usedDevices = [];
    private int _secretCount;

    /// <summary>Sets the draft's type and the settings of that type, or fails the draft.</summary>
    public void Translate(ResourceDraft draft)
    {
        var (agent, parameters) = (draft.Definition.Agent, draft.Definition.Parameters);
        if (parameters.FirstOrDefault(static each => MaskedParameters.IsMasked(each.Key, each.Value)).Key is { } masked)
            draft.Fail($"its parameter {masked} is masked or a placeholder; put the real value in the input file");
        else if (ClusterStorage.IsLockManager(draft))
            ClusterStorage.TranslateLockManager(draft);
        else if (agent.Class != "ocf")
            TranslateService(draft);
        else if (draft.HasRoles)
            TranslateRoles(draft);
        else if (agent is { Provider: "heartbeat", Type: "IPaddr2" or "IPaddr" or "IPv6addr" } && !options.KeepsAgents
            && TryTranslateAddress(draft))
            draft.Type = "ip";
        else if (agent.Type == "Filesystem" && TryTranslateMount(draft))
            draft.Type = "mount";
        else
            TranslateAgent(draft);
        draft.IsStorage |= ImportedStorage.IsDiskProgram(agent.Type);
    }

    private void TranslateRoles(ResourceDraft draft)
    {
        if (ReplicationTranslator.TryTranslate(draft, options.KeepsAgents))
            return;
        TranslateAgent(draft);
        draft.Settings.AddRange([("roles", "true"), ("may_lose_writes", "true")]);
        draft.ReportPlacement(PlacementCauses.Copies,
            "the copy with the agent's highest score is promoted. As in Pacemaker, it may lack acknowledged writes (may_lose_writes)");
    }

    // For the class "service", Pacemaker prefers an init script. Where systemd runs, the script only calls the unit.
    private void TranslateService(ResourceDraft draft)
    {
        var (kind, _, name) = draft.Definition.Agent;
        var script = $"/etc/init.d/{name}";
        var isScript = kind == "lsb" || (kind == "service" && options.Machine.HasFile(script) && !options.Machine.HasSystemdUnit(name));
        draft.Type = isScript ? "script" : "systemd";
        draft.Settings.Add(isScript ? ("script", ImportedConfiguration.Quote(script)) : ("unit", ImportedConfiguration.Quote(name)));
        if (draft.Definition.Parameters.Count > 0)
            draft.Report(ImportNoteSeverity.Information,
                $"parameters that Pacemaker did not pass to the service either: {string.Join(", ", draft.Definition.Parameters.Keys)}");
    }

    private bool TryTranslateAddress(ResourceDraft draft)
    {
        var parameters = draft.Definition.Parameters
            .Where(static each => each.Value.Length > 0 && !(AddressFlags.Contains(each.Key) && PacemakerValues.IsFalse(each.Value)))
            .ToDictionary();
        var text = parameters.Remove(draft.Definition.Agent.Type == "IPv6addr" ? "ipv6addr" : "ip", out var written) ? written : "";
        var prefix = parameters.Remove("cidr_netmask", out var mask) ? ImportRules.ParsePrefixLength(mask) : 0;
        parameters.Remove("nic", out var nic);
        if (draft.IsClone || prefix is null || ImportedAddressParser.Parse(text) is not { } ip
            || ImportRules.FormatVirtualIp(text, prefix.Value, out _) is not { } address || text.Contains('%', StringComparison.Ordinal)
            || (nic is not null && !ImportRules.IsValidInterfaceName(nic)))
            return false;
        if (IsDefaultBroadcast(ip, prefix.Value, parameters.GetValueOrDefault("broadcast")))
            parameters.Remove("broadcast");
        var label = parameters.GetValueOrDefault("iflabel");
        if (label is not null && AddressLabel.IsValid(label) && !text.Contains(':', StringComparison.Ordinal))
            parameters.Remove("iflabel");
        if (parameters.Count > 0)
        {
            draft.Report(ImportNoteSeverity.Information, $"keeps its agent, because type: ip has no {string.Join(", ", parameters.Keys)}");
            return false;
        }
        if (!_usedAddresses.Add(ip))
            draft.Fail($"{ip} is also the address of a node or of another resource");
        draft.Settings.Add(("address", ImportedConfiguration.Quote(address)));
        if (nic is not null)
            draft.Settings.Add(("interface", ImportedConfiguration.Quote(nic)));
        if (label is not null)
            draft.Settings.Add(("label", ImportedConfiguration.Quote(label)));
        if (_cloudAgent is null)
            return true;
        draft.Settings.Add(("conflict_check", "false"));
        draft.Report(ImportNoteSeverity.Information,
            $"has conflict_check: false, because {_cloudAgent} runs in a cloud, whose network may answer for every address");
        return true;
    }

    private static bool IsDefaultBroadcast(IPAddress address, int prefix, string? broadcast)
    {
        var bytes = address.GetAddressBytes();
        for (var bit = prefix; bit < bytes.Length * 8; bit++)
            bytes[bit / 8] |= (byte)(0x80 >> (bit % 8));
        return bytes.Length == 4 && prefix > 0 && new IPAddress(bytes).ToString() == broadcast;
    }

    private bool TryTranslateMount(ResourceDraft draft)
    {
        var parameters = draft.Definition.Parameters.Where(static each => each.Value.Length > 0).ToDictionary();
        string Take(string name) => parameters.Remove(name, out var value) ? value : "";
        var (device, directory, fstype, mountOptions) = (Take("device"), Take("directory"), Take("fstype"), Take("options"));
        draft.IsStorage = ImportedMount.IsOnDisk(device, fstype, mountOptions);
        if (draft.IsClone && mountOptions.Split(',').Any(ClusterMountOptions.BypassesLockManager))
            draft.Fail("its options bypass the lock manager (DLM)");
        if (draft.IsStorage && draft.IsClone && fstype is not ("gfs2" or "ocfs2")
            && mountOptions.Split(',').LastOrDefault(static each => each is "ro" or "rw") != "ro")
            draft.Fail("it mounts a block device writable on several nodes, which needs a cluster file system");
        var fsck = Take("run_fsck") switch { "" or "auto" => "auto", "force" => "always", "no" => "never", _ => null };
        var forcesUnmount = Take("force_unmount") is var force && (force is "" or "safe" || PacemakerValues.IsTrue(force));
        Take("fast_stop");   // Both settings end the processes that use the mount within stop_timeout.
        if (options.KeepsAgents || draft.Definition.Agent.Provider != "heartbeat" || parameters.Count > 0 || fsck is null || !forcesUnmount
            || (fsck == "always" && (draft.IsClone || !draft.IsStorage)) || OcfParameters.IsSecret("options", mountOptions)
            || ImportedMount.Translate(device, directory, fstype, mountOptions, _usedDevices) is not { } settings)
            return false;
        draft.Settings.AddRange(settings);
        if (fsck != "auto")
            draft.Settings.Add(("fsck", fsck));
        return true;
    }

    private void TranslateAgent(ResourceDraft draft)
    {
        var agent = draft.Definition.Agent;
        draft.Type = "ocf";
        draft.Settings.Add(("agent", ImportedConfiguration.Quote($"{agent.Provider}:{agent.Type}")));
        List<(string Key, string Value)> plain = [], secret = [];
        List<string> forShell = [];
        foreach (var (name, value) in draft.Definition.Parameters)
        {
            var isSecret = value is not ("" or "true" or "false") && OcfParameters.IsSecret(name, value);
            if (!OcfParameters.IsValidName(name) || name.Length > ParameterNameLengthMax || name == "OCF_CHECK_LEVEL")
                draft.Fail("one of its parameters has an invalid or reserved name");
            else if (isSecret ? value.Any(char.IsControl) : value.Contains('\0', StringComparison.Ordinal))
                draft.Fail($"its parameter {name} contains a control character");
            if (isSecret)
                draft.Secrets.Add(new ImportedSecret($"resource-{++_secretCount}.secret", value));
            var written = isSecret ? Path.Combine(options.SecretDirectory, draft.Secrets[^1].File) : value;
            (isSecret ? secret : plain).Add((name, ImportedConfiguration.Quote(written)));
            if (OcfParameters.FindShellCharacter(value) is not null)
                forShell.Add(name);
        }
        if (plain.Count > 0)
            draft.Settings.Add(("parameters", ImportedConfiguration.FormatMap(plain)));
        if (secret.Count > 0)
            draft.Settings.Add(("secret_files", ImportedConfiguration.FormatMap(secret)));
        if (secret.Count > 0 && options.SecretDirectory != ImportOptions.DefaultSecretDirectory)
            draft.Report(ImportNoteSeverity.Decision, "secret_files has absolute paths; change them if you install the files elsewhere");
        if (forShell.Count > 0)
        {
            draft.Settings.Add(("shell_parameters", ImportedConfiguration.FormatList(forShell)));
            draft.Report(ImportNoteSeverity.Information,
                $"shell_parameters allows the shell metacharacters in {string.Join(", ", forShell)}, which the agent may interpret");
        }
        if (OcfParameters.NeedsTrustStop($"{agent.Provider}:{agent.Type}"))
        {
            draft.Settings.Add(("trust_stop", "true"));
            draft.Report(ImportNoteSeverity.Information, "has trust_stop: true, because the agent reports \"running\" after its stop");
        }

        RelaxValidation(draft);
    }

    // Pacemaker passes any parameter to an agent, and some agents read more than they declare. So none is removed.
    private void RelaxValidation(ResourceDraft draft)
    {
        // Pacemaker does not run validate-all before a start. Adoption does not either, so only the first failover would fail.
        if (draft.Definition.Agent.OcfName?.ToString() == "heartbeat:nginx" && !draft.Definition.Parameters.ContainsKey("status10url"))
        {
            draft.Settings.Add(("validate", "false"));
            draft.Report(ImportNoteSeverity.Information, "has validate: false, because the agent rejects its own default for status10url");
            return;
        }

        if (draft.Definition.Agent.OcfName is not { } agent || options.OcfAgents?.GetValueOrDefault(agent) is not { } metadata
            || InstalledOcfAgents.FindMismatches(metadata, draft.Definition.Parameters) is not [_, ..] names)
            return;
        draft.Settings.Add(("validate", "false"));
        draft.Report(ImportNoteSeverity.Decision,
            $"has validate: false, because the installed {agent} does not declare, requires or expects another value for "
            + $"{string.Join(", ", names)}; correct that and delete the key");
    }
}
