using System.Diagnostics;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Tests.Docs;

/// <summary>Who may act on the machines of a document, by the word of every daemon that runs.</summary>
internal static class QuorateSides
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(100);

    /// <summary>Asks all daemons until each answers and those that may act are in one view. Two views without a common member that both may act are a failure at once.</summary>
    /// <returns>Some side may act.</returns>
    /// <param name="machines">Whose daemons are asked.</param>
    /// <param name="mustAct">Asks until some side may act, too.</param>
    public static async Task<bool> OneAtMostAsync(DocumentMachines machines, bool mustAct)
    {
        for (var started = Stopwatch.GetTimestamp(); ; await Task.Delay(Pace))
        {
            var verdicts = await Task.WhenAll(machines.Sockets.Select(AskAsync));
            var acting = verdicts.OfType<Quorum>().Where(static verdict => verdict.Quorate).ToList();
            var views = acting.Select(static verdict => verdict.View.Id).Distinct().Count();
            if (acting.Any(one => acting.Any(other => !one.View.Members.Intersect(other.View.Members).Any()))) Assert.Fail($"two sides may act:\n{Told()}");
            if (views <= 1 && (views == 1 || !mustAct) && !verdicts.Contains(null)) return views == 1;
            if (Stopwatch.GetElapsedTime(started) > Limit) Assert.Fail($"no single side that may act after {Limit}:\n{Told()}");

            string Told() => $"{string.Join('\n', verdicts.Select(static verdict => verdict is null ? "no answer" : $"{verdict.View?.Id}: {verdict.Reason}"))}\n{machines.Logs()}";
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
            return null;   // it is starting
        }
    }
}
