using System.Text.RegularExpressions;
using Membership.Settings;

namespace Membership.Import.Pacemaker.Resources;

/// <summary>Adds up the location constraints to a score for each resource and node, and turns connectivity rules into probes.</summary>
internal sealed partial class LocationTranslator(DraftCatalog catalog, NodeCatalog nodes, PacemakerClusterOptions options)
{
    // By resource and node. A remote node appears under its Pacemaker name.
    private readonly Dictionary<(ResourceDraft Draft, string Node), int> _scores = [];
    private readonly HashSet<(ResourceDraft Draft, string Node)> _exclusiveNodes = [];

    /// <summary>Returns the units that a constraint's <c>rsc-pattern</c> selects, or null if the pattern cannot be evaluated.</summary>
    public List<List<ResourceDraft>>? MatchPattern(string pattern)
    {
        try
        {
            var isInverted = pattern.StartsWith('!');
            var regex = new Regex(isInverted ? pattern[1..] : pattern, RegexOptions.NonBacktracking | RegexOptions.CultureInvariant);
            return pattern.Contains("[[:", StringComparison.Ordinal)
                ? null
                : [.. catalog.TopLevelIds.Where(id => regex.IsMatch(id) != isInverted).SelectMany(catalog.FindUnits)];
        }
        catch (Exception error) when (error is ArgumentException or NotSupportedException)
        {
            return null;
        }
    }

    /// <summary>Applies a location constraint to one primitive or group.</summary>
    public void Apply(PacemakerConstraint constraint, List<ResourceDraft> unit)
    {
        if (constraint.Id.StartsWith("drbd-fence-by-handler", StringComparison.Ordinal))
            unit.ForEach(draft => draft.Fail($"the constraint {constraint.Id} shows that a copy of its data is outdated"));
        else if (constraint.Id.StartsWith("cli-", StringComparison.Ordinal))
            unit[0].ReportPlacement(PlacementCauses.Constraint,
                $"location {constraint.Id} is not imported, because it is left over from a manual move or ban; use mbr resource move",
                ImportNoteSeverity.Decision);
        else if (constraint.Attributes.TryGetValue("node", out var name))
        {
            if (PacemakerValues.ParseScore(constraint.Attributes.GetValueOrDefault("score")) is not { } score)
                unit[0].Fail($"{constraint.Origin.Text} has no valid score");
            else if ((nodes.RemoteNodes.Contains(name) ? name : nodes.Find(name)) is { } node)
                AddScore(constraint, unit, node, score, constraint.Sets is [var set, ..] ? set.Qualifier : "");
            else
                unit[0].Report(ImportNoteSeverity.Information, $"location {constraint.Id} has no effect, because {name} is not a node");
        }
        else
            foreach (var rule in constraint.Rules.Where(rule => AppliesTo(unit[0], rule.Role)))
                ApplyRule(constraint, rule, unit);
    }

    /// <summary>Sets the scores of each draft once all constraints are applied. A node with a negative score is excluded.</summary>
    public void Finish()
    {
        foreach (var draft in catalog.Drafts)
        {
            var isExclusive = nodes.Names.Any(node => _exclusiveNodes.Contains((draft, node)));
            int GetScore(string node) => isExclusive && !_exclusiveNodes.Contains((draft, node)) ? -PacemakerValues.Infinity
                : _scores.GetValueOrDefault((draft, node), options.IsSymmetric ? 0 : -PacemakerValues.Infinity);

            foreach (var node in nodes.Names)
                if (GetScore(node) is >= 0 and var score)
                    draft.Scores[node] = score;
                else if (GetScore(node) + (long)draft.GetMetaScore("resource-stickiness") >= 0
                    && GetScore(node) > -PacemakerValues.Infinity)
                    draft.ReportPlacement(PlacementCauses.Stickiness,
                        $"only excludes {node} for its negative score, although stickiness could have kept the resource there");
            var best = draft.Scores.Values.DefaultIfEmpty(-1).Max();
            if (nodes.RemoteNodes.FirstOrDefault(node => GetScore(node) > best) is { } remote)
                draft.Fail($"it runs on {remote}, a Pacemaker Remote or guest node, and only cluster members run resources");
            else if (draft.Scores.Count == 0)
                draft.Fail("its location constraints allow no node of corosync.conf");
            else if (draft.GetMeta("remote-node") is null && nodes.RemoteNodes.Any(node => GetScore(node) == best))
                draft.ReportPlacement(PlacementCauses.Constraint,
                    "could also run on Pacemaker Remote or guest nodes, which are not imported");
        }
    }

    private void ApplyRule(PacemakerConstraint constraint, PacemakerRule rule, List<ResourceDraft> unit)
    {
        var attributes = RuleEvaluator.ListExpressions(rule).Select(static each => each.Attribute)
            .Concat(PacemakerValues.ParseScore(rule.Score) is null ? [rule.Score] : []).Distinct().ToList();
        var transient = attributes.FindAll(attribute => !nodes.IsPermanent(attribute));
        if (!RuleEvaluator.CanEvaluate(rule))
            unit[0].ReportPlacement(PlacementCauses.Constraint,
                $"a rule of location {constraint.Id} is not imported, because it tests the date or something other than a node attribute",
                ImportNoteSeverity.Decision);
        else if (transient.Count > 0)
            ApplyTransientRule(constraint, rule, unit, transient);
        else
        {
            foreach (var node in nodes.Names)
                if (RuleEvaluator.GetScore(rule, nodes.GetAttributes(node)) is { } score)
                {
                    AddScore(constraint, unit, node, score, rule.Role.Length > 0 || constraint.Sets is not [var set, ..]
                        ? rule.Role
                        : set.Qualifier);
                    if (score < 0 || !options.IsSymmetric)
                        unit.ForEach(draft => draft.RestrictingAttributes.UnionWith(attributes));
                }
            foreach (var node in nodes.RemoteNodes)
                if (RuleEvaluator.GetScore(rule, new Dictionary<string, string> { ["#uname"] = node, ["#kind"] = "remote" }) is { } score)
                    AddScore(constraint, unit, node, score, role: "");
        }
    }

    private void ApplyTransientRule(PacemakerConstraint constraint, PacemakerRule rule, List<ResourceDraft> unit, List<string> attributes)
    {
        var (draft, names) = (unit[0], string.Join(", ", attributes));
        var source = catalog.Drafts.FirstOrDefault(each => attributes.Contains(GetPublishedAttribute(each.Definition)));
        var hosts = source?.Definition is { Agent.Type: "ping" or "pingd" } ping && attributes.Count == 1 && !draft.IsClone
            ? ping.Parameters.GetValueOrDefault("host_list", "").Split(' ', StringSplitOptions.RemoveEmptyEntries)
            : [];
        if (!options.IsSymmetric && PacemakerValues.ParseScore(rule.Score) is null or >= 0)
            draft.Fail($"location {constraint.Id} chooses its nodes by {names}, which is set at run time");
        else if (hosts.Length > 0 && hosts.All(HostPattern().IsMatch)
            && draft.Probes.Count + hosts.Length <= ConfigurationLimits.HealthCommandsMax)
        {
            draft.Probes.AddRange(hosts.Select(static host => $"/usr/bin/ping -c 1 -W 1 {host}"));
            draft.ReportPlacement(PlacementCauses.Attribute,
                $"the rule on {names} becomes probes. The resource runs where most hosts answer, and keeps running if none does");
        }
        // Agents with roles publish the state of their data in such attributes, and the rule may keep clients away from stale data.
        else if (source is null && catalog.Drafts.FirstOrDefault(static each => each.HasRoles) is { } promotable)
            draft.Fail($"location {constraint.Id} tests {names}, which a promotable clone such as {promotable.Name} may set");
        else
            draft.ReportPlacement(PlacementCauses.Attribute,
                $"a rule of location {constraint.Id} is not imported, because {names} is set at run time; use probes or with_copy",
                ImportNoteSeverity.Decision);
    }

    private static string GetPublishedAttribute(PacemakerResource resource) =>
        resource.Agent.Type switch
        {
            "ping" or "pingd" => resource.Parameters.GetValueOrDefault("name", "pingd"),
            "ethmonitor" =>
                resource.Parameters.GetValueOrDefault("name", $"ethmonitor-{resource.Parameters.GetValueOrDefault("interface")}"),
            "attribute" or "diskd" => resource.Parameters.GetValueOrDefault("name", ""),
            _ => "",
        };

    private static bool AppliesTo(ResourceDraft draft, string role) =>
        !PacemakerValues.IsAboutRoles(role) || (draft.HasRoles && PacemakerValues.IsPromoted(role));

    // A group's score counts once, for its first member, but a ban applies to all members.
    private void AddScore(PacemakerConstraint constraint, List<ResourceDraft> unit, string node, int score, string role)
    {
        foreach (var draft in unit.Where(draft => !draft.HasRoles || AppliesTo(draft, role)))
        {
            if (draft.HasRoles && score < 0 && PacemakerValues.IsPromoted(role))
                draft.Fail($"{constraint.Origin.Text} keeps the copy on {node} from being promoted, and every copy can become the primary");
            var share = draft == unit[0] || score == -PacemakerValues.Infinity ? score : 0;
            _scores[(draft, node)] = PacemakerValues.AddScores(_scores.GetValueOrDefault((draft, node)), share);
            if (constraint.Attributes.GetValueOrDefault("resource-discovery") == "exclusive")
                _exclusiveNodes.Add((draft, node));
        }
    }

    [GeneratedRegex(@"^[A-Za-z0-9][A-Za-z0-9.:_-]{0,252}\z")]
    private static partial Regex HostPattern();
}
