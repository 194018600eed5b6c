using System.Net;
using Membership.Failover;
using Membership.ResourceTypes;
using Membership.Settings.Agents;
using Membership.Settings.Drbd;

namespace Membership.Configuration;

/// <summary>Finds the hazards that only this host can tell, from its agents' metadata and from DRBD's files.</summary>
public static class HostHazards
{
    /// <summary>A resource that has a hazard if the host says so.</summary>
    /// <param name="Subject">The OCF agent, or the name of the DRBD resource.</param>
    public readonly record struct Candidate(string Resource, HazardKind Kind, string Subject);

    /// <summary>Returns what <see cref="FindAsync"/> has to check. Runs no program.</summary>
    public static IEnumerable<Candidate> ListCandidates(IEnumerable<ResourceSpec> resources) => resources
        .Where(static spec => spec.CopyOf is not null).DistinctBy(static spec => spec.CopyOf).Select(ToCandidate).OfType<Candidate>();

    /// <summary>Runs the programs that the candidates need. One that does not answer shows no hazard.</summary>
    /// <param name="ocfRoot">The value of <c>OCF_ROOT</c>.</param>
    public static async Task<IReadOnlyList<DataHazard>> FindAsync(IReadOnlyList<Candidate> candidates, string ocfRoot)
    {
        var byKind = candidates.ToLookup(static each => each.Kind);
        var missingRoles = await FindMissingRolesAsync(byKind[HazardKind.NoRoles], ocfRoot);
        return [.. missingRoles, .. await FindSkippedFlushesAsync(byKind[HazardKind.NoFlushes])];
    }

    private static Candidate? ToCandidate(ResourceSpec copy) =>
        copy.FindSettings<DrbdSettings>() is { Resource: { } name } ? new Candidate(copy.ConfiguredName, HazardKind.NoFlushes, name)
        : copy.FindSettings<OcfSettings>() is { Roles: false, Agent: { } agent }
            ? new Candidate(copy.ConfiguredName, HazardKind.NoRoles, agent)
        : null;

    private static async Task<List<DataHazard>> FindMissingRolesAsync(IEnumerable<Candidate> clones, string ocfRoot)
    {
        List<DataHazard> hazards = [];
        foreach (var same in clones.GroupBy(static each => each.Subject))
        {
            if (!OcfAgentName.TryParse(same.Key, out var agent)) continue;
            var answers = await new AgentMetadataQuery(OcfTimes.MetadataTimeout).QueryOcfAgentsAsync([agent], ocfRoot);
            if (answers[0].Metadata?.HasAction("promote") != true) continue;
            hazards.AddRange(same.Select(static clone => new DataHazard(
                clone.Resource, clone.Kind, clone.Subject,
                $"runs copies of {clone.Subject}, which has roles. No copy is promoted, so each may write as if it were the only one",
                "Add roles: true, or delete copies.")));
        }

        return hazards;
    }

    private static async Task<List<DataHazard>> FindSkippedFlushesAsync(IEnumerable<Candidate> devices)
    {
        var (hazards, dump) = (new List<DataHazard>(), (string?)null);
        foreach (var (resource, kind, name) in devices)
        {
            dump ??= (await ReplicationReview.DumpAsync()).Output;
            if (DrbdResourceFile.Parse(dump, name)?.ListSkippedFlushes(Dns.GetHostName()) is not { Count: > 0 } flushes) continue;
            hazards.Add(new DataHazard(
                resource, kind, name,
                "is on a disk whose volatile write cache DRBD does not flush, so a power cut can destroy its file system",
                $"Change its DRBD settings: {string.Join(" ", flushes.Select(static option => option.Line))}"));
        }

        return hazards;
    }
}
