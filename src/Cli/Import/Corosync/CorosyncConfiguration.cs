namespace Membership.Cli.Import.Corosync;

/// <summary>A corosync.conf that was read.</summary>
/// <param name="Name">Its path.</param>
/// <param name="Root">What is in it.</param>
internal sealed record CorosyncConfiguration(string Name, CorosyncSection Root) : IForeignConfiguration
{
    /// <summary>What pacemaker says of power devices; null: its file was not named.</summary>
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
