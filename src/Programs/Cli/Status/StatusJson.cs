using System.Text.Json.Serialization.Metadata;
using Membership.Cli.Problems;
using Membership.Cli.Resources;
using Membership.V1;

namespace Membership.Cli.Status;

/// <summary>The output of <c>mbr status</c>.</summary>
/// <param name="View">Null before the daemon's first view.</param>
internal sealed record StatusJson(
    string Cluster, string State, LocalNodeJson Node, CurrentViewJson? View, QuorumSummaryJson Quorum, IEnumerable<NodeJson> Nodes,
    IEnumerable<ResourceSummaryJson> Resources, IEnumerable<string> SectionDiffers, IEnumerable<string> KeeperMissing,
    IEnumerable<ProblemJson> Problems, string NextFailure, string RingState, string ConfigurationWaits, string WitnessTrouble,
    string UpgradeWaits, string Profile, bool FaultInjection, long TNs, IReadOnlyDictionary<string, long> Counters,
    IReadOnlyDictionary<string, long> Dropped, IEnumerable<string> DownServices) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => StatusJsonContext.Default.StatusJson;

    public static StatusJson From(GetStatusResponse status, ResourceTable table, string socket)
    {
        var names = new ResourceFormatter(table);
        return new(
            status.Cluster, KebabCaseEnumNames.Format(status.State, socket),
            new LocalNodeJson(status.Node, status.NodeName, status.Boot, status.Version, status.UptimeMs),
            status.View is { } view ? CurrentViewJson.From(view, status.ViewSinceMs) : null,
            new QuorumSummaryJson(status.Quorate, status.Votes, status.VotesNeeded, status.VotesExpected, status.QuorumReason),
            status.Nodes.Select(node => NodeJson.From(node, socket)),
            table.Resources.Select(resource => ResourceSummaryJson.From(resource, names)),
            table.Nodes.Where(static node => node.SectionDiffers).Select(static node => node.Name),
            table.Nodes.Where(static node => node.KeeperMissing).Select(static node => node.Name),
            Problems: ProblemList.FromStatus(status).All.Select(ProblemJson.From), status.NextFailure, status.RingState,
            status.ConfigurationWaits, status.WitnessTrouble, status.UpgradeWaits, status.Profile, status.FaultInjection, status.TNs,
            JsonText.SortByKey(status.Counters), JsonText.SortByKey(status.Dropped), status.DownServices);
    }
}

/// <summary>The node whose daemon was queried.</summary>
internal sealed record LocalNodeJson(uint Id, string Name, string Boot, string Version, long UptimeMs);

/// <summary>The current view, with the ids of its members.</summary>
internal sealed record CurrentViewJson(ulong Number, string RingId, IEnumerable<uint> Members, long SinceMs, ulong Revision)
{
    public static CurrentViewJson From(View view, long sinceMs) =>
        new(view.Number, RingId: view.Id, view.Members.Select(static member => member.Node), sinceMs, view.Revision);
}

/// <summary>Whether a partition has quorum, with its votes and the reason.</summary>
internal sealed record QuorumSummaryJson(bool Quorate, ulong Votes, ulong Needed, ulong Expected, string Reason);
