using System.Diagnostics;
using Grpc.Core;
using Membership.V1;

namespace Membership.Client;

/// <summary>The state of a daemon as a client sees it, from worst to best.</summary>
internal enum DaemonHealth
{
    /// <summary>The daemon is unreachable, is stopping, or does not respond.</summary>
    Silent,

    /// <summary>The daemon responds, but is not known to have quorum.</summary>
    Responsive,

    Quorate,
}

/// <summary>Asks a daemon for its quorum state. Unlike an HTTP/2 ping, that also finds an isolated daemon or a hung ring thread.</summary>
internal static class DaemonProbe
{
    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(3);

    public static async Task<DaemonHealth> ProbeAsync(CallInvoker daemon)
    {
        // An unsampled parent keeps probes out of the traces of the application and of the daemon.
        Activity.Current = null;
        using var unsampled = new Activity("membership probe");
        unsampled.Start();
        try
        {
            using var call = new QuorumService.QuorumServiceClient(daemon)
                .GetQuorumAsync(new GetQuorumRequest(), deadline: DateTime.UtcNow + ResponseTimeout);
            return (await call.ConfigureAwait(false)).Quorum is { Quorate: true } and ({ QuorateUntilNs: 0 } or { QuorateForMs: > 0 })
                ? DaemonHealth.Quorate
                : DaemonHealth.Responsive;
        }
        catch (RpcException refused) when (refused.StatusCode is StatusCode.PermissionDenied or StatusCode.Unimplemented)
        {
            return DaemonHealth.Responsive;
        }
        catch (Exception unreachable) when (CallTermination.IsIndicatedBy(unreachable))
        {
            return DaemonHealth.Silent;
        }
    }
}
