using System.Runtime.ExceptionServices;
using Membership.Client;
using Membership.V1;
using Membership.Web;

namespace Membership.Page;

/// <summary>The cluster state that one daemon reported for the web page.</summary>
/// <param name="OtherPartitions">
/// The status of one daemon in each other partition, or null if the page reads from a single daemon and so cannot know them.
/// </param>
internal sealed record PageReading(
    GetStatusResponse Status, ResourceTable Resources, V1.Quorum Quorum, IReadOnlyList<GetStatusResponse>? OtherPartitions);

/// <summary>The daemons from which a web page may read: one, or all nodes for <c>mbr demo</c>.</summary>
/// <param name="daemons">A single daemon, or the daemons of the nodes 1, 2 and so on, in that order.</param>
internal sealed class PageDaemonSet(IReadOnlyList<MembershipClient> daemons)
{
    /// <summary>A daemon is alone for a moment after its start. Until this uptime, that does not count as a partition.</summary>
    private const long JoinTimeMs = 5000;

    /// <summary>Adjusts each status before the page shows it.</summary>
    public Action<GetStatusResponse> AdjustStatus { get; init; } = static _ => { };

    /// <summary>Returns the daemon of a node or, if there is no such node, the daemon that <see cref="ReadAsync"/> would prefer.</summary>
    /// <exception cref="MembershipException">No daemon responds.</exception>
    public async Task<MembershipClient> FindAsync(uint? node, CancellationToken cancellationToken)
    {
        if (daemons.Count == 1) return daemons[0];
        return GetDaemon(node >= 1 && node <= daemons.Count ? node.Value : (await ReadAsync(null, null, cancellationToken)).Status.Node);
    }

    /// <summary>Reads the cluster state from the most suitable daemon that responds, which is one with quorum if possible.</summary>
    /// <param name="wanted">The node that the user chose. It is used as long as it responds, even without quorum.</param>
    /// <param name="previous">The node of the previous reading. It is kept if no other is better, because each has its own history.</param>
    /// <exception cref="MembershipException">No daemon responds.</exception>
    public async Task<PageReading> ReadAsync(uint? wanted, uint? previous, CancellationToken cancellationToken)
    {
        ExceptionDispatchInfo? failure = null;
        var statuses = (await Task.WhenAll(daemons.Select(TryGetStatusAsync))).OfType<GetStatusResponse>().ToList();
        var ranked = statuses.OrderBy(PageSnapshot.IsStalled).ThenByDescending(status => status.Node == wanted)
            .ThenByDescending(static status => status.Quorate).ThenByDescending(static status => status.Quorate ? 0 : status.Votes)
            .ThenByDescending(status => status.Node == previous);
        foreach (var status in ranked)
        {
            try
            {
                var daemon = GetDaemon(status.Node);
                AdjustStatus(status);
                return new PageReading(
                    status, await daemon.Resources.ListAsync(cancellationToken), await daemon.GetQuorumAsync(cancellationToken),
                    daemons.Count == 1 ? null : FindOtherPartitions(status, statuses));
            }
            catch (MembershipException error)
            {
                failure = ExceptionDispatchInfo.Capture(error);
            }
        }

        failure?.Throw();
        throw new System.Diagnostics.UnreachableException("every daemon either responds or fails");

        async Task<GetStatusResponse?> TryGetStatusAsync(MembershipClient daemon)
        {
            try
            {
                return await daemon.GetStatusAsync(cancellationToken);
            }
            catch (MembershipException error)
            {
                failure = ExceptionDispatchInfo.Capture(error);
                return null;
            }
        }
    }

    /// <summary>
    /// Removes the note about fault injection, which the demo itself enables, and the commands for a node's host, such as
    /// <c>systemctl start membershipd</c>. In the demo those would act on the user's own host.
    /// </summary>
    public static void RemoveProductionAdvice(GetStatusResponse status)
    {
        foreach (var problem in status.Problems.ToList())
        {
            if (problem.Id.Split(':')[0] == "fault-injection") status.Problems.Remove(problem);
            else if (problem.On.Length > 0) (problem.Command, problem.On) = ("", "");
        }
    }

    private MembershipClient GetDaemon(uint node) => daemons[daemons.Count == 1 ? 0 : (int)node - 1];

    // Overlapping views are not partitions: one of the daemons has not installed the latest view yet.
    private static List<GetStatusResponse> FindOtherPartitions(GetStatusResponse shown, List<GetStatusResponse> statuses)
    {
        var placed = GetMembers(shown).ToHashSet();
        List<GetStatusResponse> others = [];
        foreach (var status in statuses.Where(static status => !PageSnapshot.IsStalled(status) && status.UptimeMs >= JoinTimeMs))
        {
            if (!GetMembers(status).Any() || placed.Overlaps(GetMembers(status))) continue;
            placed.UnionWith(GetMembers(status));
            others.Add(status);
        }

        return others;
    }

    private static IEnumerable<uint> GetMembers(GetStatusResponse status) =>
        status.Nodes.Where(static node => node.State == NodeState.Member).Select(static node => node.Node);
}
