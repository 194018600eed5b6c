using Membership.Import.Pacemaker;
using Membership.Import.Pacemaker.Resources;
using Membership.Settings.Agents;

namespace Membership.Import.Corosync;

/// <summary>A parsed corosync.conf, optionally with the Pacemaker configuration of the same cluster.</summary>
/// <param name="Name">The path of the corosync.conf file.</param>
/// <param name="Root">The root section, which contains the whole file.</param>
internal sealed record CorosyncConfiguration(string Name, CorosyncSection Root) : IImportableConfiguration
{
    private const string ProxmoxAdvice =
        "if this is a Proxmox VE cluster, do not stop or replace corosync: /etc/pve becomes read-only without it, and nodes with HA guests "
        + "reset themselves. Run Membership beside it, with the links on a port outside 5405 to 5412: "
        + "docs/migration/from-corosync.md#proxmox-ve";

    /// <summary>The Pacemaker configuration from which fence devices and resources are imported, or null if none was specified.</summary>
    public PacemakerFile? Pacemaker { get; init; }

    public IReadOnlyList<string> HostNames => CorosyncImport.FindHostNames(Root);

    public IEnumerable<string> Agents => Pacemaker?.FenceDevices.Select(static device => device.Type) ?? [];

    public IEnumerable<OcfAgentName> OcfAgents =>
        Pacemaker?.Resources.Select(static resource => resource.Agent.OcfName).OfType<OcfAgentName>() ?? [];

    public bool HasExplicitAddresses => true;

    public ImportedConfiguration? Translate(ImportOptions options, List<ImportNote> notes)
    {
        var configuration = CorosyncImport.Run(Root, options, notes);
        if (MayBeProxmox(options.Machine)) notes.Add(new ImportNote(0, ImportNoteSeverity.Decision, ProxmoxAdvice));
        if (configuration is not null && Pacemaker is not null)
        {
            configuration = PacemakerFencingImport.AddTo(configuration, Pacemaker, notes, options.AgentParameters);
            configuration = PacemakerResourceImport.AddTo(configuration, Pacemaker, options, notes);
        }
        return notes.Exists(static note => note.IsError) ? null : configuration;
    }

    // Proxmox VE always writes both keys, by which a copy of its file is recognized on another host.
    private bool MayBeProxmox(LocalHostFacts machine) =>
        machine.HasFile("/usr/bin/pmxcfs") || (Pacemaker is null && HasKey("config_version") && HasKey("quorum_votes"));

    private bool HasKey(string key) => Root.DescendantsAndSelf().Any(section => section.Entries.Any(entry => entry.Key == key));
}
