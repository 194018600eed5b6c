using Membership.Cli.Problems;
using Membership.Cli.Web;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Demo;

/// <summary>The demo's web page. It reads from all nodes, so it shows both sides of a partition and outlives any one node.</summary>
internal sealed class DemoPage : IAsyncDisposable
{
    /// <summary>A frozen daemon delays each update by this long. The page turns grey after three seconds without an update.</summary>
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(1.5);

    private readonly MembershipClient[] _daemons;

    /// <summary>Starts listening on a free port. The daemons need not run yet.</summary>
    public DemoPage(DemoFolder folder, int nodes)
    {
        _daemons =
        [
            .. Enumerable.Range(1, nodes).Select(node => MembershipClient.Create(
                new MembershipClientOptions { Endpoint = folder.GetSocketPath(node), Tls = null, CallTimeout = CallTimeout })),
        ];
        Server = LocalWebPageServer.StartListening(new PageDaemonSet(_daemons) { AdjustStatus = RemoveProductionAdvice }, 0);
    }

    /// <summary>The HTTP server of the page.</summary>
    public LocalWebPageServer Server { get; }

    /// <summary>
    /// Removes the note about fault injection, which the demo itself enables, and the commands for a node's host, such as
    /// <c>systemctl start membershipd</c>. Here those would act on the user's own host, not on a demo node.
    /// </summary>
    internal static void RemoveProductionAdvice(GetStatusResponse status)
    {
        foreach (var problem in status.Problems.ToList())
        {
            if (ProblemList.GetKind(problem) == "fault-injection") status.Problems.Remove(problem);
            else if (problem.On.Length > 0) (problem.Command, problem.On) = ("", "");
        }
    }

    public async ValueTask DisposeAsync()
    {
        Server.Dispose();
        foreach (var daemon in _daemons) await daemon.DisposeAsync();
    }
}
