using Membership.Import.Pacemaker;
using Membership.Import.Pacemaker.Resources;
using Membership.Settings.Agents;

namespace Membership.Import.Corosync;

/// <summary>A parsed corosync.conf, optionally with the Pacemaker configuration of the same cluster.</summary>
/// <param name="Name">The path of the corosync.conf file.</param>
/// <param name="Root">The root section, which contains the whole file.</param>
internal sealed record CorosyncConfiguration(string Name, CorosyncSection Root) : IImportableConfiguration
{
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
        if (configuration is not null && Pacemaker is not null)
        {
            configuration = PacemakerFencingImport.AddTo(configuration, Pacemaker, notes, options.AgentParameters);
            configuration = PacemakerResourceImport.AddTo(configuration, Pacemaker, options, notes);
        }
        return notes.Exists(static note => note.IsError) ? null : configuration;
    }
}
