namespace Membership.Import.Routers;

/// <summary>The keepalived.conf of each node, or one file whose conditional lines distinguish the nodes.</summary>
/// <param name="Files">The name of each file, and its lines with those of included files.</param>
internal sealed record KeepalivedConfiguration(IReadOnlyList<(string File, IReadOnlyList<ImportSourceLine> Lines)> Files)
    : IImportableConfiguration
{
    public string Name => string.Join(" and ", Files.Select(static each => each.File));

    public IReadOnlyList<string> HostNames => [];

    public bool CanCoexist => true;

    public bool UsesConfigIds => true;

    public ImportedConfiguration? Translate(ImportOptions options, List<ImportNote> notes)
    {
        if (Files.SelectMany(static each => TemplatePlaceholderDetector.Find(each.Lines)).ToList() is [_, ..] placeholders)
        {
            notes.AddRange(placeholders);
            return null;
        }
        var ids = options.ConfigIds.Count > 0 ? options.ConfigIds : [.. options.Nodes.Select(static node => node.Name.Split('.')[0])];
        var hosts = new List<NodeVirtualRouters>();
        for (var count = Files.Count; hosts.Count < count;)
        {
            var (file, lines) = Files[Math.Min(hosts.Count, Files.Count - 1)];
            var preprocessor = new KeepalivedPreprocessor(ids.ElementAtOrDefault(hosts.Count) ?? "");
            var host = KeepalivedImport.Run(file, KeepalivedFile.Read(preprocessor.Run(lines, notes), notes), options, notes);
            foreach (var (id, line) in preprocessor.Conditions.Where(condition => !ids.Contains(condition.Key)))
                notes.Add(options.ConfigIds.Count > 0
                    ? ImportNote.At(line, ImportNoteSeverity.Decision, $"@{id}: no node has this id, so the lines for it are not imported")
                    : ImportNote.At(
                        line, ImportNoteSeverity.Mistake,
                        $"@{id}: no node in --nodes has this name; list the id of each node (keepalived -i) with --config-ids"));
            if (preprocessor.DependsOnHost && options.Nodes.ElementAtOrDefault(hosts.Count) is { } node)
            {
                host = host with { File = $"{file} for {node.Name}", CandidateNames = [node.Name] };
                if (Files.Count == 1) count = options.Nodes.Count;
            }
            hosts.Add(host);
        }
        return new VirtualRouterConfiguration(Name, VirtualRouterConfiguration.WeakPasswordReason, hosts).Translate(options, notes);
    }
}
