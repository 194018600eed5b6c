namespace Membership.Cli.Import.Corosync;

/// <summary>A parsed corosync.conf, optionally with the Pacemaker configuration of the same cluster.</summary>
/// <param name="Name">The path of the corosync.conf file.</param>
/// <param name="Root">The root section, which contains the whole file.</param>
internal sealed record CorosyncConfiguration(string Name, CorosyncSection Root) : IForeignConfiguration
{
    /// <summary>The Pacemaker configuration from which fence devices are imported, or null if none was specified.</summary>
    public PacemakerFile? Pacemaker { get; init; }

    public IReadOnlyList<string> HostNames => CorosyncImport.HostNames(Root);

    public IEnumerable<string> Agents => Pacemaker?.Devices.Select(static device => device.Type) ?? [];

    public bool NamesAddresses => true;

    public ImportedConfiguration? Translate(ImportChoices choices, List<ImportNote> notes)
    {
        var configuration = CorosyncImport.Run(Root, choices, notes);
        if (configuration is not null && Pacemaker is not null)
            configuration = PacemakerPower.AddTo(configuration, Pacemaker, notes, choices.AgentParameters);
        return notes.Exists(static note => note.IsMistake) ? null : configuration;
    }
}
