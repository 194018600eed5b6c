using Membership.Client;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.ManualSetup;

/// <summary>Checks for split brain on the lab's hosts by querying the quorum state of every running daemon.</summary>
internal static class SplitBrainCheck
{
    /// <summary>
    /// Polls until all daemons respond and all quorate ones are in the same view. Fails immediately if two quorate views have no member in
    /// common.
    /// </summary>
    /// <returns>Whether a partition is quorate.</returns>
    /// <param name="machines">The hosts whose daemons are queried.</param>
    /// <param name="requireQuorum">Whether to keep polling until a partition is quorate.</param>
    public static async Task<bool> AssertAtMostOneQuorateAsync(DebianLab machines, bool requireQuorum)
    {
        V1.Quorum?[] states = [];
        var views = 0;
        await Eventually.HoldsAsync("a single quorate partition", async () =>
        {
            states = await Task.WhenAll(
                from host in machines.Names
                where machines.Execute(host, "systemctl is-active membershipd").Code == 0
                select QueryQuorumAsync(machines.GetPath(host, "/run/membership/api.sock")));
            var quorateStates = states.OfType<V1.Quorum>().Where(static state => state.Quorate).ToList();
            views = quorateStates.Select(static state => state.View.Id).Distinct().Count();
            if (quorateStates.Any(one => quorateStates.Any(other => !one.View.Members.Intersect(other.View.Members).Any())))
                Assert.Fail($"split brain: two partitions are quorate:\n{FormatDiagnostics()}");
            return views <= 1 && (views == 1 || !requireQuorum) && !states.Contains(null);
        }, FormatDiagnostics);
        return views == 1;

        string FormatDiagnostics() =>
            string.Join('\n', states.Select(static state => state is null ? "no response" : $"{state.View?.Id}: {state.Reason}"));
    }

    private static async Task<V1.Quorum?> QueryQuorumAsync(string socket)
    {
        if (!File.Exists(socket)) return null;
        try
        {
            await using var daemon = MembershipClient.Create(new MembershipClientOptions { Endpoint = socket, Tls = null });
            return await daemon.GetQuorumAsync();
        }
        catch (MembershipException)
        {
            return null;   // The daemon is still starting.
        }
    }
}
