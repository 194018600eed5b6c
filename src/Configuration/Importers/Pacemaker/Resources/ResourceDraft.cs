namespace Membership.Import.Pacemaker.Resources;

/// <summary>The partial translation of one Pacemaker primitive. Each step of the import fills in its part.</summary>
/// <param name="definition">The primitive, with the settings that it inherits.</param>
internal sealed class ResourceDraft(PacemakerResource definition)
{
    public PacemakerResource Definition => definition;

    public string Name => definition.Id;

    /// <summary>Whether the primitive is part of a clone without roles.</summary>
    public bool IsClone { get; init; }

    /// <summary>Whether the primitive is a promotable clone. Its placement is then that of the primary.</summary>
    public bool HasRoles { get; init; }

    /// <summary>The DRBD resource or the data directory of replicated data, which no other resource may use.</summary>
    public string? Data { get; set; }

    /// <summary>Why the resource is not imported, as a clause that follows "because". Null if it is imported.</summary>
    public string? Failure { get; private set; }

    /// <summary>Why the resource is written as a comment, as a clause that follows "because". Null if it is active.</summary>
    public string? DisabledReason { get; set; }

    /// <summary>The resource type in the new configuration.</summary>
    public string Type { get; set; } = "";

    /// <summary>The keys and YAML-formatted values, in output order.</summary>
    public List<(string Key, string Value)> Settings { get; } = [];

    public List<ImportedSecret> Secrets { get; } = [];

    /// <summary>Whether two running instances could destroy data.</summary>
    public bool IsStorage { get; set; }

    /// <summary>The location score of each node on which the resource may run, by node name.</summary>
    public Dictionary<string, int> Scores { get; } = [];

    /// <summary>The node attributes on which the rules that exclude nodes depend.</summary>
    public HashSet<string> RestrictingAttributes { get; } = [];

    public List<string> Probes { get; } = [];

    /// <summary>The resources on whose node this one must run.</summary>
    public List<ResourceDraft> ColocatedWith { get; } = [];

    /// <summary>The resources that must start first.</summary>
    public List<ResourceDraft> StartsAfter { get; } = [];

    /// <summary>The resources whose node this one must avoid. If there are too few nodes, they run and this one does not.</summary>
    public List<ResourceDraft> Avoids { get; } = [];

    /// <summary>The resources without which this one cannot run.</summary>
    public IEnumerable<ResourceDraft> Prerequisites => ColocatedWith.Union(StartsAfter);

    /// <summary>The notes about the resource. They are shown only if it is imported.</summary>
    public List<ImportNote> Notes { get; } = [];

    /// <summary>Leaves the resource out. The first reason is kept.</summary>
    public void Fail(string reason) => Failure ??= reason;

    /// <summary>Adds a note that begins with the resource's name.</summary>
    public void Report(ImportNoteSeverity kind, string text) => Notes.Add(ImportNote.At(definition.Origin, kind, $"{Name}: {text}"));

    /// <summary>Adds a note about why the resource may run on another node than under Pacemaker.</summary>
    public void ReportPlacement(string cause, string text, ImportNoteSeverity kind = ImportNoteSeverity.Difference)
    {
        Report(kind, text);
        Notes[^1] = Notes[^1] with { Placement = new PlacementDifference(cause, [Name], []) };
    }

    public string? GetMeta(string name) => definition.Meta.GetValueOrDefault(name);

    /// <summary>Returns a meta attribute that is a score, or 0 if it is not set.</summary>
    public int GetMetaScore(string name) => PacemakerValues.ParseScore(GetMeta(name)) ?? 0;
}
