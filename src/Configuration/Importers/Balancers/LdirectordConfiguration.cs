using Membership.Import.Routers;

namespace Membership.Import.Balancers;

/// <summary>The ldirectord.cf of each director. If the files differ, the first takes precedence.</summary>
internal sealed record LdirectordConfiguration(IReadOnlyList<(string File, string Text)> Files) : IImportableConfiguration
{
    public string Name => string.Join(" and ", Files.Select(static each => each.File));

    public IReadOnlyList<string> HostNames => [];

    public ImportedConfiguration? Translate(ImportOptions options, List<ImportNote> notes)
    {
        var hosts = Files.Select(each => new NodeVirtualRouters(each.File, [])
        {
            Services = new LdirectordServiceReader(LdirectordFile.Read(each.File, each.Text, notes), options, notes).Read(),
        });
        return new VirtualRouterConfiguration(Name, "ldirectord has none", [.. hosts]).Translate(options, notes);
    }
}
