namespace Membership.Import.Pacemaker.Resources;

/// <summary>The cluster properties and defaults that affect how resources are imported.</summary>
internal sealed class PacemakerClusterOptions(PacemakerFile file)
{
    private static readonly string[] Properties =
    [
        "symmetric-cluster", "placement-strategy", "no-quorum-policy", "maintenance-mode", "stop-all-resources", "is-managed-default",
        "default-resource-stickiness", "default-action-timeout", "stonith-enabled", "fencing-enabled",
    ];

    /// <summary>Whether a resource may run on a node that no location constraint mentions.</summary>
    public bool IsSymmetric => !PacemakerValues.IsFalse(Get("symmetric-cluster"));

    /// <summary>Whether Pacemaker waited for fencing before it recovered a resource.</summary>
    public bool IsFencingEnabled => !PacemakerValues.IsFalse(Get("fencing-enabled") ?? Get("stonith-enabled"));

    /// <summary>Whether Pacemaker took utilization into account.</summary>
    public bool UsesCapacity => Get("placement-strategy") is not (null or "default");

    public bool StopsAllResources => PacemakerValues.IsTrue(Get("stop-all-resources"));

    /// <summary>The meta attributes that apply to a resource without its own. Maintenance of the whole cluster is not inherited.</summary>
    public IEnumerable<(string Name, string Value)> MetaDefaults =>
        file.ResourceDefaults.Where(static each => each.Name is not ("is-managed" or "maintenance"))
            .Select(static each => (each.Name, each.Value))
            .Concat(Get("default-resource-stickiness") is { } stickiness ? [("resource-stickiness", stickiness)] : []);

    /// <summary>The settings that apply to an operation without its own.</summary>
    public IEnumerable<(string Name, string Value)> OperationDefaults =>
        file.OperationDefaults.Select(static each => (each.Name, each.Value))
            .Concat(Get("default-action-timeout") is { } timeout ? [("timeout", timeout)] : []);

    /// <summary>Returns whether a cluster property is imported or reported here.</summary>
    public static bool Reads(string property) => Properties.Contains(PacemakerValues.NormalizeName(property));

    /// <summary>Applies <c>no-quorum-policy</c>, and reports the cluster-wide settings that do not carry over.</summary>
    public ImportedConfiguration ApplyTo(ImportedConfiguration configuration, List<ImportNote> notes)
    {
        var maintenance = file.Properties.Concat(file.ResourceDefaults).Where(static each =>
            PacemakerValues.NormalizeName(each.Name) is var name
            && (name is "maintenance-mode" or "maintenance" ? PacemakerValues.IsTrue(each.Value)
                : name is "is-managed" or "is-managed-default" && PacemakerValues.IsFalse(each.Value)));
        foreach (var setting in maintenance)
            notes.Add(ImportNote.At(setting.Origin, ImportNoteSeverity.Difference,
                $"{setting.Name}: the new cluster is not in maintenance mode. It adopts the resources that run and starts the others"));
        if (Find("no-quorum-policy") is not { Value: not "stop" } policy)
            return configuration;
        var canBeTwoNode = policy.Value == "ignore" && configuration.Nodes is [var first, var second] && first.Votes == second.Votes
            && configuration.QuorumSettings is [("mode", "majority" or "two-node"), ..]
            && configuration.QuorumSettings.All(static each => each.Key is "mode" or "wait_for_all");
        notes.Add(ImportNote.At(policy.Origin, canBeTwoNode ? ImportNoteSeverity.Difference : ImportNoteSeverity.Decision, canBeTwoNode
            ? "property no-quorum-policy: ignore becomes quorum.mode: two-node, in which one node continues alone once both have met"
            : "property no-quorum-policy: not imported; a partition without quorum always stops its resources"));
        return canBeTwoNode
            ? configuration with { QuorumSettings = [("mode", "two-node"), .. configuration.QuorumSettings.Skip(1)] }
            : configuration;
    }

    private string? Get(string name) => Find(name)?.Value;

    private SourceSetting? Find(string name) => file.Properties.Find(each => PacemakerValues.NormalizeName(each.Name) == name);
}
