using System.Security.Cryptography;
using Membership.Links;

namespace Membership.Replication;

/// <summary>Completes abridged state reports from the full reports of the same exchange.</summary>
/// <remarks>
/// Members that come from the same primary view have the same state, so only the first of them sends it. The result depends only on the
/// delivered reports and is equal to an exchange of full reports (I76). If all members have reported and no state matches a digest, that
/// member sends its report again in full, and the exchange waits for it.
/// </remarks>
internal static class OmittedStates
{
    /// <summary>Fills in each omitted state that another member has sent, and returns the members whose state is still unknown.</summary>
    public static List<NodeId> Restore(SortedDictionary<NodeId, (ulong Incarnation, ReplicationReport Report)> reports)
    {
        List<NodeId> unknown = [.. reports.Keys.Where(node => reports[node].Report.OmittedStateDigest is not null)];
        foreach (var (_, full) in reports.Values.Where(static each => each.Report.OmittedStateDigest is null).ToList())
        {
            if (unknown.Count == 0) break;
            var digest = SHA256.HashData(full.State);
            foreach (var node in unknown.FindAll(node => digest.AsSpan().SequenceEqual(reports[node].Report.OmittedStateDigest)))
            {
                reports[node] = (reports[node].Incarnation, reports[node].Report.WithState(full.State));
                unknown.Remove(node);
            }
        }

        return unknown;
    }
}
