namespace Membership.Import.Pacemaker.Resources;

/// <summary>
/// Adds Pacemaker's resources, constraints and node attributes to a configuration. The result is a pure function of the inputs.
/// </summary>
/// <remarks>
/// A resource that cannot keep its meaning is left out with the reason, together with everything that depends on it. The others are
/// still imported.
/// </remarks>
internal sealed class PacemakerResourceImport
{
    /// <summary>The limits beyond which nothing is translated, because the work grows faster than the input.</summary>
    private const int ElementsMax = 5000;

    private const int ConstraintsMax = 20_000;

    private readonly PacemakerFile _file;
    private readonly List<ImportNote> _notes;
    private readonly PacemakerClusterOptions _cluster;
    private readonly DraftCatalog _catalog;

    private PacemakerResourceImport(PacemakerFile file, List<ImportNote> notes)
    {
        (_file, _notes) = (file, notes);
        _cluster = new PacemakerClusterOptions(file);
        _catalog = new DraftCatalog(file, _cluster);
    }

    /// <summary>Returns the configuration with the resources added. The result must not be used if an error was reported.</summary>
    public static ImportedConfiguration AddTo(
        ImportedConfiguration configuration, PacemakerFile file, ImportOptions options, List<ImportNote> notes)
    {
        foreach (var statement in file.UnknownStatements)
            notes.Add(ImportNote.Omit(statement, statement.Text, "the statement is unknown", PacemakerFile.ExportHint));
        if (file.Resources.Count <= ElementsMax && file.Constraints.Count <= ConstraintsMax)
            return new PacemakerResourceImport(file, notes).Translate(configuration, options);
        notes.Add(ImportNote.At(new ImportSourceLine(file.Name, 0, ""), ImportNoteSeverity.Mistake,
            $"no resource is imported, because the file has more than {ElementsMax} resources or {ConstraintsMax} constraints"));
        return configuration;
    }

    private ImportedConfiguration Translate(ImportedConfiguration configuration, ImportOptions options)
    {
        configuration = _cluster.ApplyTo(configuration, _notes);
        var nodes = new NodeCatalog(configuration, _file, _cluster.UsesCapacity, _notes);
        var agents = new AgentTranslator(configuration.Nodes, _catalog.Drafts, options);
        foreach (var draft in _catalog.Drafts)
        {
            if (UnsupportedResources.FindReason(draft) is { } reason)
                draft.Fail(reason);
            if (draft.Failure is not null)
                continue;
            agents.Translate(draft);
            OperationTranslator.Translate(draft, _cluster);
            MetaAttributeTranslator.Translate(draft, _cluster);
        }
        ApplyConstraints(nodes);
        FailMentionsInRawXml();
        ClusterStorage.RequireLockManager(_catalog.Drafts);
        foreach (var draft in _catalog.Drafts)
            CapacityTranslator.AddNeeds(draft, nodes, _cluster);

        var forest = DependencyResolver.Resolve(_catalog.Drafts);
        var imported = new PlacementTranslator(forest, nodes).Translate();
        if (_cluster.UsesCapacity)
            CapacityTranslator.ReportShortages(imported, nodes);
        foreach (var tree in forest.Trees)
            ExclusivityTranslator.Translate(tree, _cluster, configuration.QuorumSettings.Contains(("mode", "two-node")));
        ReportFailures();
        if (imported.Count == 0 && _catalog.Drafts.Any(static draft => draft.Failure is not null))
            _notes.Add(ImportNote.At(new ImportSourceLine(_file.Name, 0, ""), ImportNoteSeverity.Mistake,
                "nothing to import, because every resource is left out for the reasons above; "
                + "to import only the nodes and fence devices, delete the resources from a copy of the file"));
        DraftNotes.Collect(imported, forest, _notes);
        return configuration with
        {
            Nodes = [.. configuration.Nodes.Select(nodes.WithAttributes)],
            Resources = imported.ConvertAll(static draft => new ImportedResource(draft.Name, draft.Type)
            {
                Settings = draft.Settings,
                Secrets = draft.Secrets,
                IsDisabled = draft.DisabledReason is not null,
                SourceLines = [draft.Definition.Origin],
            }),
        };
    }

    private void ApplyConstraints(NodeCatalog nodes)
    {
        var (locations, relations) = (new LocationTranslator(_catalog, nodes, _cluster), new RelationTranslator(_catalog));
        foreach (var constraint in _file.Constraints)
        {
            List<string> ids = [.. constraint.Sets.SelectMany(static set => set.Resources).Distinct()];
            var hasPattern = constraint.Attributes.TryGetValue("rsc-pattern", out var pattern);
            var units = pattern is null ? [.. ids.SelectMany(_catalog.FindUnits)] : locations.MatchPattern(pattern);
            var defect = constraint.Defect
                ?? (units is null ? "has a pattern that cannot be evaluated"
                    : ids.Find(id => !_catalog.Contains(id)) is { } missing ? $"names {missing}, which is not in the file"
                    : ids.Count == 0 && !hasPattern ? "names no resource"
                    : null);
            if (defect is not null)
            {
                Report(constraint, ImportNoteSeverity.Decision, $"not imported, because it {defect}");
                foreach (var draft in units?.SelectMany(static unit => unit) ?? _catalog.Drafts)
                    draft.Fail($"{constraint.Origin.Text} {defect}");
                continue;
            }
            if (ids.Exists(id => _catalog.FindUnits(id).Count == 0))
                Report(constraint, ImportNoteSeverity.Information, "not needed for fence devices, which any node can use");
            if (constraint.Kind == PacemakerConstraintKind.Colocation)
                relations.ApplyColocation(constraint);
            else if (constraint.Kind == PacemakerConstraintKind.Order)
                relations.ApplyOrder(constraint);
            else
                foreach (var unit in units ?? [])
                    if (constraint.Kind == PacemakerConstraintKind.Location)
                        locations.Apply(constraint, unit);
                    else
                        unit.ForEach(draft => draft.Fail("it needs a ticket, without which it could run at two sites at once"));
        }
        locations.Finish();
    }

    private void FailMentionsInRawXml()
    {
        foreach (var (origin, words) in _file.RawStatements)
            foreach (var id in words.SelectMany(static word => word.Split('=', '/', '>')).Distinct())
                foreach (var draft in _catalog.FindUnits(id).SelectMany(static unit => unit))
                    draft.Fail($"line {origin.Number} names it in syntax that only the XML import reads; {PacemakerFile.ExportHint}");
    }

    private void ReportFailures()
    {
        foreach (var draft in _catalog.Drafts)
        {
            if (draft.Failure is null)
                continue;
            _notes.Add(ImportNote.Omit(draft.Definition.Origin, draft.Name, draft.Failure));
            foreach (var other in draft.ColocatedWith.Union(draft.Avoids).Where(static other => other is { Failure: null, IsClone: false }))
                other.ReportPlacement(PlacementCauses.Omitted,
                    $"is placed without regard to {draft.Name}, which is not imported", ImportNoteSeverity.Decision);
        }
    }

    private void Report(PacemakerConstraint constraint, ImportNoteSeverity kind, string text) =>
        _notes.Add(ImportNote.At(constraint.Origin, kind, $"{constraint.Origin.Text}: {text}"));
}
