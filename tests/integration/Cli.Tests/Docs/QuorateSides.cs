using System.Diagnostics;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Tests.Docs;

/// <summary>Checks for split brain on the simulated hosts of a manual page by querying the quorum state of every running daemon.</summary>
internal static class QuorateSides
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(100);

    /// <summary>Polls until all daemons respond and all quorate ones are in the same view. Fails immediately if two quorate views have no member in common.</summary>
    /// <returns>Whether a partition is quorate.</returns>
    /// <param name="machines">The hosts whose daemons are queried.</param>
    /// <param name="mustAct">Whether to keep polling until a partition is quorate.</param>
    public static async Task<bool> OneAtMostAsync(DocumentMachines machines, bool mustAct)
    {
        for (var started = Stopwatch.GetTimestamp(); ; await Task.Delay(Pace))
        {
            var verdicts = await Task.WhenAll(machines.Sockets.Select(AskAsync));
            var acting = verdicts.OfType<Quorum>().Where(static verdict => verdict.Quorate).ToList();
            var views = acting.Select(static verdict => verdict.View.Id).Distinct().Count();
            if (acting.Any(one => acting.Any(other => !one.View.Members.Intersect(other.View.Members).Any()))) Assert.Fail($"split brain: two partitions are quorate:\n{Told()}");
            if (views <= 1 && (views == 1 || !mustAct) && !verdicts.Contains(null)) return views == 1;
            if (Stopwatch.GetElapsedTime(started) > Limit) Assert.Fail($"the cluster did not settle on a single quorate partition within {Limit}:\n{Told()}");

            string Told() => $"{string.Join('\n', verdicts.Select(static verdict => verdict is null ? "no response" : $"{verdict.View?.Id}: {verdict.Reason}"))}\n{machines.Logs()}";
        }
    }

    private static async Task<Quorum?> AskAsync(string socket)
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
