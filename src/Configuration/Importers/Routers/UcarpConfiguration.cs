namespace Membership.Import.Routers;

/// <summary>The ucarp instances in the files of each node.</summary>
internal sealed record UcarpConfiguration(string Name, IReadOnlyList<(string File, IReadOnlyList<UcarpSettings> Instances)> Files)
    : IImportableConfiguration
{
    public IReadOnlyList<string> HostNames => [];

    public bool CanCoexist => true;

    public ImportedConfiguration? Translate(ImportOptions options, List<ImportNote> notes) =>
        new VirtualRouterConfiguration(
            Name, VirtualRouterConfiguration.WeakPasswordReason,
            [.. Files.SelectMany(each => UcarpImport.Run(each.File, each.Instances, notes, options))]).Translate(options, notes);
}
